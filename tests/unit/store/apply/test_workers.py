"""How decisions about workers change the farm."""

import pytest

from flamenco_p2p.common.errors import Conflict, Unfitting, Unknown
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.events import TagChanged, WorkerChanged
from flamenco_p2p.farm.ids import NodeId, TagId, WorkerId
from flamenco_p2p.farm.statuses import WorkerStatus as W
from flamenco_p2p.farm.workers import InstalledBlender, SleepSchedule, StatusRequest, Tag
from tests.unit.store.in_memory_farm import FarmOnPaper

GPU, NIGHT = TagId(b"gpu-" * 4), TagId(b"nigh" * 4)


def open_request(farm: FarmOnPaper, worker: WorkerId) -> StatusRequest | None:
    """Return the open request to a worker."""
    return farm.worker_record(worker).requested


def test_a_registered_worker_has_no_status_until_it_signs_on(farm: FarmOnPaper) -> None:
    anna = farm.registered_worker("blender", "ffmpeg")
    record = farm.worker_record(anna)
    assert (record.status, record.task_types) == (W.NEW, ("blender", "ffmpeg"))
    assert farm.events == [WorkerChanged(worker=record)]


def test_registering_twice_changes_nothing(farm: FarmOnPaper) -> None:
    anna = farm.worker()
    before = farm.dump(without=("meta",))
    farm.decide(
        d.RegisterWorker(
            worker=anna, name="other", secret_digest=b"other", platform="", address="",
            task_types=(),
        )
    )  # fmt: skip
    assert farm.dump(without=("meta",)) == before


def test_a_worker_that_signs_on_reports_its_capabilities(farm: FarmOnPaper) -> None:
    anna = farm.registered_worker()
    blenders = (InstalledBlender(major=4, minor=2, patch=1), InstalledBlender(major=5, minor=0))
    farm.decide(
        d.SignOnWorker(
            worker=anna, name="anna", address="::1", software="3.9", task_types=("misc",),
            can_restart=True, blenders=blenders, node=NodeId(b"node"),
        )
    )  # fmt: skip
    farm.reopen()
    record = farm.worker_record(anna)
    assert (record.name, record.address, record.software) == ("anna", "::1", "3.9")
    assert (record.status, record.task_types, record.blenders) == (W.STARTING, ("misc",), blenders)
    assert (record.can_restart, record.node, record.secret_digest) == (True, b"node", b"secret")


def test_a_request_stays_open_until_the_worker_has_fulfilled_it(farm: FarmOnPaper) -> None:
    anna = farm.worker()
    farm.decide(d.SignOffWorker(worker=anna, activity=""))
    farm.request_status(anna, W.ASLEEP, is_lazy=True)
    farm.sign_on(anna)
    assert open_request(farm, anna) == StatusRequest(status=W.ASLEEP, is_lazy=True)
    farm.reports(anna, W.ASLEEP)
    assert open_request(farm, anna) is None


def test_requesting_the_present_status_withdraws_an_earlier_request(farm: FarmOnPaper) -> None:
    anna = farm.worker()
    farm.request_status(anna, W.ASLEEP)
    farm.request_status(anna, W.AWAKE)
    assert open_request(farm, anna) is None


def test_a_worker_that_signs_off_returns_with_the_same_status(farm: FarmOnPaper) -> None:
    anna = farm.worker()
    farm.request_status(anna, W.OFFLINE)
    farm.decide(d.SignOffWorker(worker=anna, activity=""))
    assert farm.worker_record(anna).status is W.OFFLINE
    assert open_request(farm, anna) == StatusRequest(status=W.AWAKE)


@pytest.mark.parametrize(("requested", "left"), [(W.ASLEEP, W.ASLEEP), (W.OFFLINE, None)])
def test_a_silent_worker_gets_the_request_when_it_is_back(
    farm: FarmOnPaper, requested: W, left: W | None
) -> None:
    anna = farm.worker()
    farm.request_status(anna, requested)
    farm.reports(anna, W.ERROR)
    assert open_request(farm, anna) == (None if left is None else StatusRequest(status=left))


@pytest.mark.parametrize("status", [s for s in W if s is not W.AWAKE])
def test_a_worker_that_is_no_longer_awake_loses_its_task(farm: FarmOnPaper, status: W) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.reports(anna, status)
    assert farm.held() == {}
    assert farm.statuses(job) == ["queued"]
    assert farm.query("SELECT outcome FROM attempts") == [("handed-back",)]
    assert farm.query("SELECT * FROM failures") == []


def test_a_worker_that_signs_off_or_is_deleted_loses_its_task(farm: FarmOnPaper) -> None:
    anna, bert, job = farm.worker(), farm.worker(), farm.job(((), ()))
    farm.assign(job, 1, anna)
    farm.assign(job, 2, bert)
    farm.decide(d.SignOffWorker(worker=anna, activity="left"))
    farm.decide(d.RemoveWorker(worker=bert))
    assert farm.held() == {}
    assert farm.statuses(job) == ["queued", "queued"]


def test_a_worker_that_crashed_and_returned_still_has_its_task(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.sign_on(anna)
    assert farm.holder(job, 1) == anna
    farm.reports(anna, W.AWAKE)
    assert farm.holder(job, 1) == anna


def test_a_worker_that_returns_asleep_loses_the_task_it_crashed_with(
    farm: FarmOnPaper,
) -> None:
    anna, job = farm.worker(), farm.job()
    farm.assign(job, 1, anna)
    farm.request_status(anna, W.ASLEEP)
    farm.sign_on(anna)
    farm.reports(anna, W.ASLEEP)
    assert farm.held() == {}
    assert farm.statuses(job) == ["queued"]


def test_only_a_worker_that_can_restart_can_be_asked_to(farm: FarmOnPaper) -> None:
    anna = farm.registered_worker()
    farm.sign_on(anna, can_restart=False)
    request = d.RequestWorkerStatus(worker=anna, status=W.RESTART, is_lazy=False)
    refusal = farm.refusal_of(request)
    assert isinstance(refusal, Unfitting)
    # Members of all versions store this refusal, and must store the same words.
    assert refusal.problem == "This worker cannot restart by itself."
    assert refusal.remedy
    farm.sign_on(anna, can_restart=True)
    farm.decide(request)


def test_a_deleted_worker_is_unknown_but_its_row_stays(farm: FarmOnPaper) -> None:
    anna = farm.worker()
    farm.decide(d.RemoveWorker(worker=anna))
    assert farm.worker_record(anna).deleted_ms is not None
    for decision in (
        d.RemoveWorker(worker=anna),
        d.SetWorkerStatus(worker=anna, status=W.AWAKE),
        d.SignOffWorker(worker=anna, activity=""),
        d.RequestWorkerStatus(worker=anna, status=W.ASLEEP, is_lazy=False),
        d.SignOnWorker(
            worker=anna, name="", address="", software="", task_types=(), can_restart=False
        ),
    ):
        assert isinstance(farm.refusal_of(decision), Unknown)


def test_handing_back_without_a_task_is_no_error(farm: FarmOnPaper) -> None:
    farm.decide(jd.HandBackTasks(worker=farm.worker(), activity=""))
    assert farm.events == []


def test_an_event_has_the_previous_status_of_a_worker_only_if_it_changed(
    farm: FarmOnPaper,
) -> None:
    anna = farm.worker()
    (event,) = farm.events
    assert isinstance(event, WorkerChanged)
    assert (event.previous, event.worker.status) == (W.STARTING, W.AWAKE)
    farm.reports(anna, W.AWAKE)
    (event,) = farm.events
    assert isinstance(event, WorkerChanged)
    assert event.previous is None


def save(farm: FarmOnPaper, tag: TagId, name: str, description: str = "") -> None:
    """Create or rename a tag."""
    farm.decide(d.SaveTag(tag=tag, name=name, description=description))


def test_a_tag_can_be_renamed_and_names_are_unique(farm: FarmOnPaper) -> None:
    save(farm, GPU, "gpu", "has one")
    save(farm, NIGHT, "night")
    assert isinstance(farm.refusal_of(d.SaveTag(tag=NIGHT, name="gpu", description="")), Conflict)
    save(farm, GPU, "graphics")
    save(farm, NIGHT, "gpu")
    assert farm.events[-1] == TagChanged(tag=Tag(id=NIGHT, name="gpu"))


def test_the_name_of_a_deleted_tag_is_free_and_the_tag_never_returns(farm: FarmOnPaper) -> None:
    save(farm, GPU, "gpu")
    farm.decide(d.RemoveTag(tag=GPU))
    assert farm.events[-1] == TagChanged(tag=Tag(id=GPU, name="gpu"), removed=True)
    save(farm, NIGHT, "gpu")
    assert isinstance(farm.refusal_of(d.RemoveTag(tag=GPU)), Unknown)
    assert isinstance(farm.refusal_of(d.SaveTag(tag=GPU, name="x", description="")), Conflict)


def test_a_worker_has_the_existing_tags_that_were_set_last(farm: FarmOnPaper) -> None:
    anna = farm.worker()
    save(farm, GPU, "gpu")
    farm.decide(d.SetWorkerTags(worker=anna, tags=(GPU, NIGHT)))
    farm.reopen()
    assert farm.worker_record(anna).tags == {GPU}
    farm.decide(d.SetWorkerTags(worker=anna, tags=()))
    assert farm.worker_record(anna).tags == frozenset()


def test_a_worker_keeps_its_deleted_tags_when_its_tags_are_replaced(farm: FarmOnPaper) -> None:
    anna, bert = farm.worker(), farm.worker()
    save(farm, GPU, "gpu")
    save(farm, NIGHT, "night")
    farm.decide(d.SetWorkerTags(worker=anna, tags=(GPU, NIGHT)))
    farm.decide(d.RemoveTag(tag=GPU))
    farm.decide(d.SetWorkerTags(worker=anna, tags=()))
    farm.decide(d.SetWorkerTags(worker=bert, tags=(GPU, NIGHT)))
    assert farm.worker_record(anna).tags == {GPU}
    assert farm.worker_record(bert).tags == {NIGHT}


def test_a_sleep_schedule_is_stored_with_the_time_of_its_setting(farm: FarmOnPaper) -> None:
    anna = farm.worker()
    schedule = SleepSchedule(is_active=True, days=(0, 6), start=22 * 60, end=6 * 60)
    farm.decide(d.SetSleepSchedule(worker=anna, schedule=schedule))
    farm.reopen()
    record = farm.worker_record(anna)
    assert (record.sleep, record.sleep_set_ms) == (schedule, record.updated_ms)
    farm.decide(d.SetSleepSchedule(worker=anna, schedule=None))
    assert farm.worker_record(anna).sleep is None
