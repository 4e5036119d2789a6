"""The queue asks for the fewest machines that finish it in time."""

from typing import Any

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.features.provider.rules import Demand, Waiting, demand_of
from flamenco_p2p.rules.jobs.estimates import StepEstimate
from flamenco_p2p.rules.queue.forecast import Remaining
from flamenco_p2p.rules.queue.order import QueuedJob


def job(
    tasks: int, task_s: float | None, running_s: tuple[float, ...] = (), **entry: Any
) -> Waiting:
    step_time = None if task_s is None else StepEstimate(task_s, task_s, task_s)
    queued = QueuedJob(0, JobId(b"j"), 50, "ana", **entry)
    return Waiting(
        Remaining(queued, tasks, tasks, step_time, running_s),
        tasks - len(running_s),
        len(running_s),
    )


def demand(*jobs: Waiting, within_s: float = 900, room: int = 1000) -> Demand:
    working = sum(one.machines for one in jobs)
    return demand_of(jobs, working=working, finish_within_s=within_s, room=room, limits={"nas": 4})


def test_it_says_how_many_why_and_for_how_long() -> None:
    assert demand(job(200, 90, (0, 0))) == Demand(
        18, "198 tasks wait; 2 machines would need about 2 hours 30 minutes.", 900
    )


def test_fewer_machines_are_needed_for_longer() -> None:
    limited = demand(job(200, 90, (0, 0)), room=3)
    assert (limited.machines, limited.duration_s) == (3, 3600)


def test_a_queue_that_ends_in_time_needs_none() -> None:
    assert demand(job(200, 5, (0, 0))).machines == 0


def test_no_machine_is_requested_without_a_task_for_it() -> None:
    assert demand(job(3, 7200, (0,))).machines == 2
    assert demand(job(30, 1), within_s=0).machines == 30


def test_the_limits_of_jobs_hold() -> None:
    assert demand(job(200, 900, (0,), max_machines=3)).machines == 2
    assert demand(job(200, 900, limits=("nas",)), job(200, 900, limits=("nas",))).machines == 4


def test_an_unmeasured_job_grows_with_the_time_of_its_first_task() -> None:
    assert demand(job(90, None)).machines == 1
    assert demand(job(90, None, (100,))) == Demand(
        9, "89 tasks wait; 1 machine would need at least 2 hours 30 minutes.", 900
    )
