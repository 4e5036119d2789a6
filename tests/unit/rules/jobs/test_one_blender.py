"""All frames of a job come from one Blender: the one that most machines have."""

from collections.abc import Collection, Sequence
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from flamenco_p2p.farm.devices import DeviceNeed, Drawing, GraphicsCard, RenderDevices
from flamenco_p2p.farm.ids import TagId, WorkerId
from flamenco_p2p.farm.job_decisions import ChooseBlender
from flamenco_p2p.farm.jobs import ChosenBlender, Job, Tally
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import InstalledBlender, Worker
from flamenco_p2p.rules.jobs.blender_needs import later_choice
from flamenco_p2p.rules.jobs.one_blender import (
    can_go_on,
    is_settled,
    next_choice,
    other_series,
    version_remark,
)
from flamenco_p2p.store.schema import CHOSEN, SERIES
from tests.support.sweeps import FEWER_EXAMPLES
from tests.unit.rules.jobs.test_scheduling import job as usual_job
from tests.unit.rules.jobs.test_scheduling import worker as usual_worker

DENOISER = "OPENIMAGEDENOISE"
WITHOUT_DENOISER = RenderDevices(eevee=Drawing.CPU, missing_features=(DENOISER,))
COMPLETE = RenderDevices(eevee=Drawing.CPU)


def job(
    file: str = "3.4", chosen: str = "", device: DeviceNeed | None = None, **changes: Any
) -> Job:
    """Return a job. `chosen`: a series with its epoch, such as "5.0@1"; then "+" if complete."""
    choice = None
    if chosen:
        major, minor, epoch = map(int, chosen.removesuffix("+").replace("@", ".").split("."))
        choice = ChosenBlender(epoch=epoch, major=major, minor=minor, complete=chosen.endswith("+"))
    made = usual_job(need=SERIES.read(f"{file}+"), **changes).with_choice(choice)
    spec = structs.replace(made.spec, device=device or DeviceNeed())
    return structs.replace(made, spec=spec)


def machine(*series: str, devices: RenderDevices | None = None, **changes: Any) -> Worker:
    """Return a worker with these Blenders."""
    found = []
    for one in series:
        major, minor = map(int, one.split("."))
        blender = InstalledBlender(major=major, minor=minor)
        found.append(blender if devices is None else structs.replace(blender, devices=devices))
    return structs.replace(usual_worker(*found), **changes)


def choice(
    job: Job, workers: Sequence[Worker], in_use: Collection[WorkerId] = frozenset()
) -> str | None:
    """Return what is chosen as stored; "!" stands for a job that begins anew."""
    found = next_choice(job, workers, in_use)
    if found is None:
        return None
    chosen = found.blender
    complete = "+" if chosen.complete else ""
    return f"{chosen.series}@{chosen.epoch}{complete}{'!' if found.why_again else ''}"


@pytest.mark.parametrize(
    ("farm", "chosen"),
    [
        pytest.param([["4.5"], *[["5.0"]] * 7], "5.0@1", id="most machines have it"),
        pytest.param([["3.4", "5.0"]], "3.4@1", id="as many have the file's own"),
        pytest.param([["4.5", "5.0"], ["4.2", "4.5"]], "4.5@1", id="both have it"),
        pytest.param([["3.3"], ["3.3"], ["4.2"]], "4.2@1", id="older ones cannot open it"),
        pytest.param([["3.3"], []], None, id="nobody can, as far as is known"),
    ],
)
def test_the_first_frame_decides_for_the_series_that_most_machines_have(
    farm: list[list[str]], chosen: str | None
) -> None:
    assert choice(job(), [machine(*series) for series in farm]) == chosen


def test_only_machines_that_are_on_and_may_render_the_job_count() -> None:
    here = machine("3.4")
    others = [
        machine("5.0", status=WorkerStatus.OFFLINE),
        machine("5.0", status=WorkerStatus.ERROR),
        machine("5.0", platform="windows"),
        machine("5.0", task_types=("misc",)),
        machine("5.0", devices=WITHOUT_DENOISER),
    ]
    need = DeviceNeed(platform="linux", features=(DENOISER,))
    assert choice(job(device=need), [here, *others, *others]) == "3.4@1"
    tagged = machine("4.2", tags=frozenset({TagId(b"gpu")}))
    assert choice(job(tag=TagId(b"gpu")), [here, here, tagged]) == "4.2@1"


def test_a_machine_that_nobody_uses_can_begin() -> None:
    free, also = machine("4.5"), machine("4.2", "5.0")
    used = [machine("5.0", id=WorkerId(bytes([number]))) for number in range(3)]
    ids = {one.id for one in used}
    assert choice(job(), [free, *used]) == "5.0@1"
    assert choice(job(), [free, *used], ids) == "4.5@1"
    assert choice(job(), [free, free, also, *used], ids) == "5.0@1"  # others join later
    assert choice(job(chosen="5.0@1"), [free, *used], ids) == "4.5@2"
    assert choice(job(chosen="5.0@1", tally=BEGUN), [free, *used], ids) is None


def test_a_blender_that_can_use_the_graphics_card_comes_first() -> None:
    card = RenderDevices(cards=(GraphicsCard(type="CUDA", name="Card"),))
    both = structs.replace(
        machine(),
        blenders=(
            InstalledBlender(major=3, minor=4, devices=RenderDevices()),
            InstalledBlender(major=5, minor=0, devices=card),
        ),
    )
    assert choice(job(device=DeviceNeed(gpu=True, cpu_allowed=True)), [both]) == "5.0@1"
    assert choice(job(), [both]) == "3.4@1"


@pytest.mark.parametrize(
    ("farm", "chosen", "who_renders"),
    [
        ([WITHOUT_DENOISER], "3.4@1", [True]),
        ([WITHOUT_DENOISER, COMPLETE], "3.4@1+", [False, True]),
        ([WITHOUT_DENOISER, None], "3.4@1", [True, True]),  # the second one has not told yet
    ],
)
def test_all_frames_have_the_pictures_of_secondary_scenes_or_none(
    farm: list[RenderDevices | None], chosen: str, who_renders: list[bool]
) -> None:
    workers = [machine("3.4", devices=devices) for devices in farm]
    need = DeviceNeed(secondary=(DENOISER,))
    assert choice(job(device=need), workers) == chosen
    begun = job(chosen=chosen, device=need)
    assert [can_go_on(begun, [worker]) for worker in workers] == who_renders


NEW, OLD = machine("5.0"), machine("4.5")
OFF = structs.replace(OLD, status=WorkerStatus.OFFLINE)
BEGUN = Tally(total=9, ready=5, done=4)


@pytest.mark.parametrize(
    ("the_job", "farm", "chosen"),
    [
        pytest.param(job(chosen="4.5@1"), [OLD, NEW, NEW], None, id="it stays"),
        pytest.param(job(chosen="4.5@1"), [OFF, NEW], "5.0@2", id="off before the first frame"),
        pytest.param(job(chosen="4.5@1", tally=BEGUN), [OFF, NEW], None, id="off: it waits"),
        pytest.param(job(chosen="4.5@1", tally=BEGUN), [NEW], None, id="gone: it waits"),
        pytest.param(
            job(chosen="4.5@1", tally=BEGUN, epoch=2, requeued=2), [NEW], "5.0@2",
            id="gone and requeued: another one renders the rest",
        ),
        pytest.param(
            job(chosen="4.5@1", tally=BEGUN, epoch=2, requeued=2), [OFF, NEW], "4.5@2",
            id="requeued for a failed frame",
        ),
        pytest.param(
            job(chosen="4.5@1", epoch=2, requeued=2), [OLD, NEW, NEW], "5.0@2",
            id="requeued as a whole",
        ),
        pytest.param(
            job(chosen="4.5@1", tally=BEGUN, device=DeviceNeed(unfit=("4.5",))), [OLD, NEW],
            "5.0@2!", id="it lacks something",
        ),
        pytest.param(
            job(chosen="4.5@1", tally=BEGUN, device=DeviceNeed(features=(DENOISER,))),
            [machine("4.5", devices=WITHOUT_DENOISER), NEW], None, id="a better build is gone",
        ),
    ],
)  # fmt: skip
def test_another_blender_is_chosen_only_if_the_job_cannot_go_on(
    the_job: Job, farm: list[Worker], chosen: str | None
) -> None:
    assert choice(the_job, farm) == chosen


def test_a_file_of_an_unknown_version_is_left_to_each_machine() -> None:
    assert is_settled(usual_job())
    assert next_choice(usual_job(), [OLD, NEW]) is None


VERSIONS = st.sampled_from(["3.3", "3.4", "4.5", "5.0", "5.1"])
FARMS = st.lists(
    st.builds(
        lambda series, status, number: machine(
            *series, status=status, id=WorkerId(bytes([number]))
        ),
        st.lists(VERSIONS, max_size=3, unique=True),
        st.sampled_from([WorkerStatus.AWAKE, WorkerStatus.OFFLINE]),
        st.integers(0, 255),
    ),
    max_size=6,
)


@given(FARMS, st.sampled_from(["", "3.4@1", "5.0@1"]), st.integers(0, 3), st.integers(1, 2))
def test_after_a_choice_no_other_one_follows(
    farm: list[Worker], chosen: str, done: int, requeued: int
) -> None:
    the_job = job(
        chosen=chosen, epoch=requeued, requeued=requeued, tally=Tally(total=9, ready=3, done=done)
    )
    made = next_choice(the_job, farm)
    if made is None:
        return
    assert isinstance(made, ChooseBlender)
    need = the_job.spec.blender
    assert need is not None
    assert need.chosen is None or made.blender.epoch > need.chosen.epoch
    after = structs.replace(
        the_job,
        spec=structs.replace(the_job.spec, blender=structs.replace(need, chosen=made.blender)),
        epoch=max(the_job.epoch, made.blender.epoch),
    )
    assert is_settled(after)
    assert next_choice(after, farm) is None


CHOICES = st.none() | st.builds(
    ChosenBlender, epoch=st.integers(0, 3), major=st.integers(4, 5), minor=st.integers(0, 2),
    complete=st.booleans(),
)  # fmt: skip


@FEWER_EXAMPLES
@given(CHOICES, CHOICES, CHOICES)
def test_branches_of_history_agree_on_one_blender(one: Any, other: Any, third: Any) -> None:
    joined = later_choice(one, other)
    assert joined == later_choice(other, one)
    assert later_choice(joined, third) == later_choice(one, later_choice(other, third))
    assert later_choice(joined, one) == joined


@given(CHOICES)
def test_a_choice_is_read_as_it_was_stored(chosen: ChosenBlender | None) -> None:
    assert CHOSEN.read(CHOSEN.stored(chosen)) == chosen


@pytest.mark.parametrize(
    ("other", "why"),
    [
        (machine("4.2"), "no machine has 3.4"),
        (machine("3.4", devices=WITHOUT_DENOISER), "the farm's 3.4 lacks OpenImageDenoise"),
        (machine("3.4", devices=COMPLETE), "more machines could render with it"),
    ],
)
def test_people_learn_why_a_much_newer_blender_renders_their_file(other: Worker, why: str) -> None:
    newer = job(chosen="5.0@1", device=DeviceNeed(features=(DENOISER,)))
    remark = version_remark(newer, [machine("5.0"), other])
    assert remark.startswith(f"Blender 5.0 was chosen for this file of Blender 3.4, as {why}. ")
    assert version_remark(job(chosen="3.6@1"), []) == version_remark(job(), []) == ""


@pytest.mark.parametrize(
    ("on", "off", "other"),
    [
        pytest.param(["5.3"], [], "5.3", id="the farm was upgraded"),
        pytest.param(["5.3", "5.3"], ["5.2"], "5.3", id="one old laptop is left"),
        pytest.param([], ["5.3"], "5.3", id="all machines are off"),
        pytest.param(["5.2", "5.3"], [], "", id="it would be chosen again"),
        pytest.param(["5.3"], ["5.2"], "", id="its machine is only off"),
        pytest.param(["5.2"], ["5.3", "5.3"], "", id="it would be chosen today"),
    ],
)
def test_a_job_would_get_another_series_only_if_its_own_has_lost_for_good(
    on: list[str], off: list[str], other: str
) -> None:
    workers = [*map(machine, on), *(machine(one, status=WorkerStatus.OFFLINE) for one in off)]
    assert other_series(job("5.2", "5.2@1"), workers) == other
