"""When two separated parts of a farm get different requests, the later ones win after the merge.

Every kind of request is combined with every other one about the same thing. The decisions come from
the real manager and are merged as in a cluster. The result must equal that of a third part, which
gets both requests in order.
"""

import asyncio
import itertools
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, cast

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.decisions import Applied
from flamenco_p2p.farm.ids import RequestId, TagId, TaskKey
from flamenco_p2p.farm.jobs import JobEdit
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.farm.statuses import JobStatus as J
from flamenco_p2p.farm.statuses import TaskStatus as T
from flamenco_p2p.farm.statuses import WorkerStatus as W
from flamenco_p2p.farm.workers import SleepSchedule, StatusRequest
from flamenco_p2p.manager.context import ManagerContext
from flamenco_p2p.manager.jobs.control import JobControl
from flamenco_p2p.manager.live_state import LiveState, WakeUps
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.manager.workers.sessions import WorkerAdministration
from flamenco_p2p.manager.workers.sleep_scheduler import SleepScheduler
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.files import FileReads
from tests.unit.store.branches import Branch, replicated_rows
from tests.unit.store.in_memory_farm import FarmOnPaper

TAG: Final = TagId(b"tag-of-the-test!")


Request = Callable[["Part", Any], Awaitable[None]]


class Part:
    """A part of a farm, and people who make requests there."""

    def __init__(self, farm: Branch) -> None:
        self.farm = farm
        self._reads = reads = FarmReads(farm.path)
        self.live_state = LiveState(reads, WakeUps(), lambda: False)
        self.settings = Settings(self, reads, platform="linux", own_storage="/jobs")
        self._bus = EventBus()
        context = ManagerContext(
            proposer=self, reads=reads, files=FileReads(reads), live_state=self.live_state,
            settings=self.settings, nodes=list, wake_ups=WakeUps(), bus=self._bus,
            logs=cast("Any", None),
        )  # fmt: skip
        self.job_control = JobControl(context)
        self.workers = WorkerAdministration(context, SleepScheduler(context))
        self._bus.subscribe(self.live_state.on_event)
        self._bus.subscribe(self.settings.on_event)

    async def accept_requests(self, requests: Sequence[tuple[Request, Any]]) -> list[bool]:
        """Make all these requests; return which of them were accepted."""
        await self.live_state.load(0)
        await self.settings.load()
        accepted = []
        for request, about in requests:
            try:
                await request(self, about)
            except Refused:
                accepted.append(False)
            else:
                accepted.append(True)
        await self._reads.close()
        return accepted

    async def propose(
        self, decision: d.AnyDecision, *, request: RequestId | None = None
    ) -> Applied:
        """As in `Proposer`."""
        outcome = await asyncio.to_thread(
            self.farm.try_decision, decision, request=request, asker=Requester("ana", "anna")
        )
        self._bus.publish(self.farm.events)
        if outcome.refusal is not None:
            raise outcome.refusal
        return Applied(outcome.index, outcome.assignment)


def job_status(status: J) -> Request:
    return lambda part, job: part.job_control.set_job_status(
        job, status, "", clock.fresh_request_id()
    )


def task_status(status: T) -> Request:
    return lambda part, job: part.job_control.set_task_status(
        TaskKey(job, 1), status, "", clock.fresh_request_id()
    )


def priority(number: int) -> Request:
    return lambda part, job: part.job_control.edit(
        job, JobEdit(priority=number), clock.fresh_request_id()
    )


def job_tag(tag: TagId | None) -> Request:
    return lambda part, job: part.job_control.set_tag(job, tag, "", clock.fresh_request_id())


def binned(*, yes: bool) -> Request:
    return lambda part, job: part.job_control.set_deleted(
        job, clock.fresh_request_id(), deleted=yes
    )


def worker_status(status: W) -> Request:
    return lambda part, worker: part.workers.request_status(
        worker, StatusRequest(status=status), clock.fresh_request_id()
    )


def worker_tags(*tags: TagId) -> Request:
    return lambda part, worker: part.workers.set_tags(worker, tags, clock.fresh_request_id())


def schedule(start: int | None) -> Request:
    """The schedule is switched off: an active one would follow this machine's clock."""
    return lambda part, worker: part.workers.set_schedule(
        worker, SleepSchedule(is_active=False, start=start), clock.fresh_request_id()
    )


def variable(value: str | None) -> Request:
    """Each subject is a variable: other settings are stored the same way, under other keys."""
    values = None if value is None else {"values": [{"platform": "all", "value": value}]}
    return lambda part, name: part.settings.change(
        {f"variables.{name}": values}, clock.fresh_request_id()
    )


def tag_name(name: str) -> Request:
    return lambda part, tag: part.workers.update_tag(
        tag, f"{name} {tag[-4:].hex()}", None, clock.fresh_request_id()
    )


JOB_REQUESTS: Final[Mapping[str, Request]] = {
    **{f"job {status}": job_status(status) for status in (
        J.QUEUED, J.PAUSED, J.CANCELED, J.FAILED, J.REQUEUEING)},
    **{f"task {status}": task_status(status) for status in (
        T.QUEUED, T.CANCELED, T.FAILED, T.COMPLETED)},
    "binned": binned(yes=True),
    "restored": binned(yes=False),
}  # fmt: skip
KINDS: Final[Mapping[str, Mapping[str, Request]]] = {
    "jobs": JOB_REQUESTS,
    "priorities": {"50": priority(50), "90": priority(90)},
    "job tags": {"none": job_tag(None), "one": job_tag(TAG)},
    "workers": {str(s): worker_status(s) for s in (W.AWAKE, W.ASLEEP, W.OFFLINE)},
    "worker tags": {"none": worker_tags(), "one": worker_tags(TAG)},
    "schedules": {"none": schedule(None), "night": schedule(22 * 60)},
    "variables": {"none": variable(None), "one": variable("a"), "another": variable("b")},
    "tags": {"one": tag_name("one"), "another": tag_name("another")},
}


LEFT: Final = {
    (f"task {ended}", f"job {wanted}")
    for ended, wanted in [
        (T.CANCELED, J.REQUEUEING), (T.FAILED, J.REQUEUEING), (T.FAILED, J.QUEUED),
    ]
}  # fmt: skip
"""The job continues, but a task that the other part had ended stays ended: a requeue affects only
tasks that had failed or were canceled in the part that got the request.
"""


def subject(trunk: FarmOnPaper, kind: str, number: int) -> Any:
    """Create something that requests can be about."""
    if kind in ("jobs", "priorities", "job tags"):
        return trunk.job(((), ()))
    if kind == "variables":
        return f"v{number}"
    if kind == "tags":
        tag = TagId(trunk.fresh())
        trunk.decide(d.SaveTag(tag=tag, name=f"tag {number}", description=""))
        return tag
    return trunk.worker()


def state(part: FarmOnPaper, kind: str, about: Any) -> object:
    """Return what people see of a subject."""
    if kind in ("jobs", "priorities", "job tags"):
        job = part.job_record(about)
        seen = job.status, job.priority, job.spec.worker_tag, job.deleted_ms is not None
        return seen, part.statuses(about)
    if kind == "variables":
        rows = part.query("SELECT value FROM settings WHERE key = ?", f"variables.{about}")
        return rows[0][0] if rows else None
    if kind == "tags":
        return part.query("SELECT name FROM worker_tags WHERE tag_id = ?", about)
    worker = part.worker_record(about)
    return worker.status, worker.requested, worker.tags, worker.sleep


def test_the_later_of_any_two_requests_wins(tmp_path: Path) -> None:
    trunk = FarmOnPaper(tmp_path / "farm.db")
    trunk.decide(d.SaveTag(tag=TAG, name="fast", description=""))
    pairs = [
        (kind, names, subject(trunk, kind, number))
        for kind, requests in KINDS.items()
        for number, names in enumerate(itertools.product(requests, repeat=2))
        if names not in LEFT
    ]
    first = [(KINDS[kind][names[0]], about) for kind, names, about in pairs]
    second = [(KINDS[kind][names[1]], about) for kind, names, about in pairs]
    anna, bert, whole = (Branch(trunk, number) for number in (1, 2, 3))
    assert all(asyncio.run(Part(anna).accept_requests(first)))
    bert.advance_clock_to(anna)
    assert all(asyncio.run(Part(bert).accept_requests(second)))
    accepted = asyncio.run(Part(whole).accept_requests([*first, *second]))[len(first) :]
    one = Branch(anna, 4).join(bert, len(trunk.log))
    other = Branch(bert, 5).join(anna, len(trunk.log))
    assert replicated_rows(one) == replicated_rows(other)
    wrong = [
        f"{kind}, {names}: {state(one, kind, about)} instead of {state(whole, kind, about)}"
        for (kind, names, about), may in zip(pairs, accepted, strict=True)
        if may and state(one, kind, about) != state(whole, kind, about)
    ]
    for farm in (trunk, anna, bert, whole, one, other):
        farm.close()
    assert not wrong, "\n".join(wrong)


def test_automatic_decisions_do_not_override_peoples_requests(tmp_path: Path) -> None:
    trunk = FarmOnPaper(tmp_path / "farm.db")
    reviewed, urgent, canceled = (trunk.job(priority=50) for _ in range(3))
    anna, bert = Branch(trunk, 1), Branch(trunk, 2)
    anna.want(reviewed, DesiredState.ACTIVE)
    anna.want(canceled, DesiredState.CANCELED)
    anna.decide(jd.SetPriority(job=urgent, priority=90))
    bert.advance_clock_to(anna)
    activity = "by itself"
    pause = jd.SetDesiredState(
        job=reviewed, desired=DesiredState.PAUSED, activity=activity, by_itself=True
    )
    resume = jd.SetDesiredState(
        job=canceled, desired=DesiredState.ACTIVE, activity=activity, by_itself=True
    )
    for decision in (pause, resume, jd.SetPriority(job=urgent, priority=10, by_itself=True)):
        bert.decide(decision)
    assert bert.job_status(reviewed) is J.PAUSED
    for farm in (Branch(anna, 3).join(bert, 0), Branch(bert, 4).join(anna, 0)):
        assert [farm.job_status(job) for job in (reviewed, canceled)] == [J.QUEUED, J.CANCELED]
        assert farm.job_record(urgent).priority == 90
        farm.close()
    for farm in (trunk, anna, bert):
        farm.close()
