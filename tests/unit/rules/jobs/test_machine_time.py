"""How much of a job's machine time was rendering, and what would help."""

import pytest

from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.job_reports import MachineTime, RenderingReport, TimeUse
from flamenco_p2p.rules.jobs.estimates import rendering_report, split_phases

DESKS = {WorkerId(f"{number}".encode()): f"desk-{number}" for number in (1, 2, 3)}


def report(
    seconds: dict[TimeUse, float], starts: int = 3, *, is_running: bool = False, **failures: int
) -> RenderingReport | None:
    """Return the report on a job on three machines. `failures`: such as `desk_2=3`."""
    time = MachineTime(
        job=JobId(b"job"),
        name="shot",
        workers=dict.fromkeys(DESKS, 100.0),
        uses=seconds,
        starts=starts,
        failures={
            worker: failures[name.replace("-", "_")]
            for worker, name in DESKS.items()
            if name.replace("-", "_") in failures
        },
    )
    return rendering_report(time, lambda worker: DESKS[worker], is_running=is_running)


def advice(use: TimeUse, starts: int = 3, **failures: int) -> str:
    """Return the advice if a third of the time was needed for something."""
    found = report({TimeUse.RENDERING: 400, use: 200}, starts, **failures)
    assert found is not None
    assert found.summary == "67 % of it rendering"
    return found.advice


def test_the_share_leaves_out_running_attempts_and_says_so() -> None:
    found = report({TimeUse.RENDERING: 80, TimeUse.STARTING: 20}, is_running=True)
    assert found.summary == "80 % of its finished part rendering"


def test_a_job_that_mostly_renders_needs_no_advice() -> None:
    assert report({TimeUse.RENDERING: 870, TimeUse.STARTING: 130}) == RenderingReport(
        0.87, "87 % of it rendering", ""
    )


@pytest.mark.parametrize(
    "seconds",
    [
        {},
        {TimeUse.OTHER_TASKS: 500.0},
        {TimeUse.UNKNOWN: 500.0},
        {TimeUse.RENDERING: 500.0, TimeUse.UNKNOWN: 20.0},
    ],
)
def test_an_unknown_share_is_not_guessed(seconds: dict[TimeUse, float]) -> None:
    assert report(seconds) is None


def test_a_short_task_without_times_does_not_make_the_share_unknown() -> None:
    assert report({TimeUse.RENDERING: 500, TimeUse.UNKNOWN: 0.2}) is not None


@pytest.mark.parametrize(
    ("use", "start"),
    [
        (TimeUse.REOPENING, "33 % went into opening the file again for each chunk of frames"),
        (TimeUse.COPYING, "33 % went into copying the job's files to the machines. A faster"),
        (TimeUse.SAVING, "33 % went into saving frames. A faster disk"),
        (TimeUse.OTHER_TASKS, "33 % went into steps that do not render"),
        (TimeUse.REPEATED, "33 % went into frames that were rendered again later."),
        (TimeUse.INTERRUPTED, "33 % went into attempts that were stopped"),
    ],
)
def test_the_largest_other_use_is_named(use: TimeUse, start: str) -> None:
    assert advice(use).startswith(start)


def test_blender_that_starts_anew_for_most_tasks_differs_from_one_start_per_machine() -> None:
    assert "50 times. To do so less often, submit" in advice(TimeUse.STARTING, 50)
    assert "when it begins the job" in advice(TimeUse.STARTING, 3)


@pytest.mark.parametrize(
    ("failures", "expected"),
    [
        ({"desk_2": 1}, "a failed attempt on desk-2."),
        ({"desk_2": 4}, "4 failed attempts on desk-2."),
        ({"desk_1": 1, "desk_2": 3}, "4 failed attempts, 3 of them on desk-2."),
        ({"desk_1": 2, "desk_2": 2}, "4 failed attempts."),
    ],
)
def test_failures_name_the_machine_with_most_of_them(
    failures: dict[str, int], expected: str
) -> None:
    assert f"went into {expected} The job's errors" in advice(TimeUse.FAILED, **failures)


@pytest.mark.parametrize(
    "seconds",
    [
        {TimeUse.RENDERING: 10.0, TimeUse.STARTING: 20.0},  # less than a minute
        {TimeUse.RENDERING: 5000.0, TimeUse.REST: 5000.0, TimeUse.STARTING: 100.0},
    ],
)
def test_small_losses_are_not_worth_advice(seconds: dict[TimeUse, float]) -> None:
    found = report(seconds)
    assert found is not None
    assert found.advice == ""


def test_phases_are_taken_out_of_the_time_of_tasks_that_render() -> None:
    uses = {TimeUse.REST: 10, TimeUse.FAILED: 3}
    phases = {TimeUse.SAVING: 1, TimeUse.RENDERING: 7}
    assert split_phases(uses, phases) == {
        TimeUse.RENDERING: 7,
        TimeUse.SAVING: 1,
        TimeUse.REST: 2,
        TimeUse.FAILED: 3,
    }


def test_phases_that_overlap_other_tasks_never_exceed_the_time() -> None:
    phases = {TimeUse.SAVING: 4, TimeUse.RENDERING: 9}
    split = split_phases({TimeUse.REST: 10}, phases)
    assert split[TimeUse.RENDERING] == 9
    assert sum(split.values()) == 10


@pytest.mark.parametrize(("rendered", "lost"), [(100, 0), (10, 6)])
def test_starts_after_interruptions_are_no_reason_for_larger_chunks(
    rendered: int, lost: int
) -> None:
    time = MachineTime(
        job=JobId(b"job"), name="shot", workers=dict.fromkeys(DESKS, 100.0),
        uses={TimeUse.RENDERING: 400, TimeUse.STARTING: 200}, starts=9,
        rendered=rendered, lost=lost,
    )  # fmt: skip
    found = rendering_report(time, str)
    assert found is not None
    assert "9 times. It starts again after an interruption" in found.advice
