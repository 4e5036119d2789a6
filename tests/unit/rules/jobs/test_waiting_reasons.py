"""Reasons why jobs and tasks wait."""

import re
from typing import Any

import pytest
from msgspec import structs
from msgspec.structs import replace

from flamenco_p2p.api.pages.documents import MANUAL
from flamenco_p2p.common.notices import said
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.devices import DeviceNeed, Drawing, GraphicsCard, RenderDevices
from flamenco_p2p.farm.ids import JobId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import Code, Reason, WorkerCode
from flamenco_p2p.farm.jobs import BlenderNeed, Job, JobSpec, Tally, Task
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskState, TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import (
    InstalledBlender,
    MachinePresence,
    MachineState,
    StatusRequest,
    Worker,
)
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.rules.jobs.scheduling import allowed_task_types
from flamenco_p2p.rules.jobs.waiting_facts import (
    Dependency,
    FarmContext,
    JobWork,
    TaskFacts,
    WakeTime,
)
from flamenco_p2p.rules.jobs.waiting_reasons import job_waiting_reasons, task_waiting_reasons
from flamenco_p2p.rules.jobs.worker_eligibility import worker_eligibility

THIS, OTHER = JobId(b"j" * 13 + bytes(3)), JobId(b"o" * 13 + bytes(3))
GPU = TagId(b"t" * 16)


def job(status: JobStatus = JobStatus.QUEUED, **more: Any) -> Job:
    spec = JobSpec(
        name="shot7", type="render", priority=50, settings=b"{}", metadata={},
        submitter_platform="linux",
        **{key: more.pop(key) for key in ("worker_tag", "blender", "device") if key in more},
    )  # fmt: skip
    usual: dict[str, Any] = {"tally": Tally(total=5, ready=5), "activity": ""}
    return Job(
        id=THIS, spec=spec, status=status, priority=50, desired=DesiredState.ACTIVE, created_ms=0,
        updated_ms=0, steps_total=5, steps_done=0, epoch=1, requeued=1, complete=True,
        **(usual | more),
    )  # fmt: skip


def task(status: TaskStatus = TaskStatus.QUEUED, **more: Any) -> TaskFacts:
    facts = {key: more.pop(key) for key in tuple(more) if key in TaskFacts.__struct_fields__}
    usual: dict[str, Any] = {"activity": ""}
    made = Task(
        key=TaskKey(THIS, 3), name="frame 3", type="blender", priority=50, status=status,
        state=TaskState.WAITING, epoch=1, steps_total=1, steps_done=0, created_ms=0, updated_ms=0,
        **(usual | more),
    )  # fmt: skip
    return TaskFacts(task=made, **facts)


def worker(name: str = "anna", **more: Any) -> Worker:
    usual: dict[str, Any] = {
        "task_types": ("blender", "misc"), "status": WorkerStatus.AWAKE, "requested": None,
    }  # fmt: skip
    return Worker(
        id=WorkerId(name.encode().ljust(16, b".")), name=name, secret_digest=b"", platform="linux",
        address="", software="", can_restart=False, updated_ms=0, **(usual | more),
    )  # fmt: skip


def blenders(*versions: tuple[int, int]) -> tuple[InstalledBlender, ...]:
    return tuple(InstalledBlender(major=major, minor=minor) for major, minor in versions)


def why(
    context: FarmContext, the_job: Job | None = None, types: tuple[str, ...] = ("blender",)
) -> Reason:
    (reason,) = job_waiting_reasons(the_job or job(), types, context)
    return reason


def worker_with(devices: RenderDevices) -> Worker:
    return worker(blenders=(InstalledBlender(major=4, minor=2, devices=devices),))


ANNA, BERTA = worker(), worker("berta")
DEBIAN = worker_with(RenderDevices(missing_features=("WEBP",)))
WITHOUT_CARD = worker_with(RenderDevices(eevee=Drawing.IMPOSSIBLE, eevee_problem="No driver."))
SMALL_CARD = worker_with(
    RenderDevices(cards=(GraphicsCard(type="OPTIX", name="RTX 3070", memory_mib=8 << 10),))
)
FREE = FarmContext(workers=(ANNA,))


# --- the job as a whole


@pytest.mark.parametrize(
    ("the_job", "code"),
    [
        (job(JobStatus.COMPLETED), Code.COMPLETED),
        (job(JobStatus.FAILED, error=said("3 of 5 tasks have failed")), Code.FAILED),
        (job(JobStatus.CANCELED), Code.CANCELED),
        (job(JobStatus.PAUSED), Code.PAUSED),
        (job(JobStatus.PAUSE_REQUESTED), Code.PAUSING),
        (job(delete_requested_ms=1), Code.DELETING),
    ],
)
def test_the_jobs_own_status_is_the_only_reason(the_job: Job, code: Code) -> None:
    reason = why(FREE, the_job)
    assert reason.code is code
    assert str(the_job.error or "") in reason.sentence
    assert task_waiting_reasons(the_job, task(), FREE) == (reason,)


def test_a_pause_may_not_have_reached_a_silent_machine() -> None:
    box = worker("box", node=b"n" * 16)
    silent = {box.id: MachinePresence(MachineState.NOT_RESPONDING, "not responding")}
    there = FarmContext(workers=(ANNA, box))
    pausing = job(JobStatus.PAUSE_REQUESTED, tally=Tally(total=5, active=1))
    assert "box" not in why(replace(there, presence=silent), job(JobStatus.PAUSED)).sentence
    assert "box" not in why(there, pausing).sentence
    assert "box may not know of the pause" in why(replace(there, presence=silent), pausing).sentence


def test_a_new_manager_holds_back_older_jobs() -> None:
    assert why(replace(FREE, held_back=True)).code is Code.HELD_BACK


def test_a_running_job_names_its_workers_and_waiting_tasks() -> None:
    context = FarmContext(
        workers=(ANNA, BERTA),
        work={ANNA.id: JobWork(THIS, ("frame 1",)), BERTA.id: JobWork(OTHER, ("x",))},
    )
    the_job = job(JobStatus.ACTIVE, tally=Tally(total=5, active=1, done=2))
    running, rest = job_waiting_reasons(the_job, (), context)
    assert (running.code, rest.code) == (Code.RUNNING, Code.DEPENDENCIES)
    assert [(one.name, one.code) for one in running.workers] == [("anna", WorkerCode.RUNNING)]
    assert "2 later steps must wait" in rest.sentence


# --- who could do it


def test_a_farm_without_workers_says_how_to_add_one() -> None:
    reason = why(FarmContext(workers=()))
    assert reason.code is Code.NO_WORKERS
    assert "flamenco-p2p" in reason.remedy


def test_a_job_starts_soon_if_a_worker_is_free() -> None:
    reason = why(FarmContext(workers=(BERTA, ANNA), work={BERTA.id: JobWork(OTHER, ("x",))}))
    assert reason.code is Code.SOON
    assert [one.name for one in reason.workers] == [
        "anna",
        "berta",
    ]  # the most suitable worker comes first


def test_test_frames_can_be_approved_while_other_frames_still_finish() -> None:
    tested = job(JobStatus.PAUSE_REQUESTED, cause=Cause.TEST_FRAMES)
    assert job_state(tested, 1) == "to approve"
    assert "render the rest" in why(FREE, tested).remedy


def test_a_job_for_machines_in_use_says_who_needs_them_and_what_helps() -> None:
    reason = why(FarmContext(workers=(ANNA,), in_use={ANNA.id: "in use"}))
    assert reason.code is Code.IN_USE
    assert "anna" in reason.sentence
    assert "flamenco-p2p use" in reason.remedy
    assert [one.sentence for one in reason.workers] == ["It is in use."]


def test_a_job_is_not_promised_to_a_machine_that_never_renders() -> None:
    never = MachinePresence(MachineState.UNAVAILABLE, "set to never render")
    gone = MachinePresence(MachineState.NOT_RESPONDING, "not responding")
    presence = {ANNA.id: never, BERTA.id: gone}
    context = FarmContext(workers=(ANNA, BERTA), presence=presence, in_use={ANNA.id: never.text})
    reason = why(context)
    assert reason.sentence.endswith("anna is set to never render, berta is not responding.")
    assert reason.remedy.startswith("To let a machine render")


def test_a_running_task_waits_while_somebody_uses_its_machine() -> None:
    context = FarmContext(
        workers=(ANNA,),
        work={ANNA.id: JobWork(THIS, ("frame 1",))},
        in_use={ANNA.id: "in use"},
    )
    the_job = job(JobStatus.ACTIVE, tally=Tally(total=1, active=1))
    (reason,) = job_waiting_reasons(the_job, (), context)
    assert reason.sentence == "It waits on anna (in use)."
    assert reason.workers[0].sentence == "“frame 1” waits there: it is in use."


def test_a_job_that_renders_does_not_say_that_all_machines_are_busy() -> None:
    tasks = {ANNA.id: JobWork(THIS, ("x",)), BERTA.id: JobWork(OTHER, ("y",))}
    context = FarmContext(workers=(ANNA, BERTA), work=tasks)
    the_job = job(JobStatus.ACTIVE, tally=Tally(total=5, active=1, ready=4))
    assert [one.sentence for one in job_waiting_reasons(the_job, ("blender",), context)] == [
        "It runs on anna.",
        "The other machines that can render this job work on other jobs.",
    ]


def test_busy_workers_are_reported_with_the_jobs_ahead() -> None:
    context = FarmContext(
        workers=(ANNA,),
        work={ANNA.id: JobWork(OTHER, ("x",))},
        jobs_ahead=1,
        tasks_ahead=7,
    )
    reason = why(context)
    assert reason.code is Code.BUSY
    assert "queue: 1 job." in reason.sentence
    assert "higher priority" in reason.remedy
    (of_task,) = task_waiting_reasons(job(), task(ahead_in_job=2), context)
    assert "Ahead of it in this job: 2 tasks" in of_task.sentence


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"status": WorkerStatus.ASLEEP}, WorkerCode.ASLEEP),
        ({"status": WorkerStatus.OFFLINE}, WorkerCode.OFFLINE),
        ({"status": WorkerStatus.NEW}, WorkerCode.OFFLINE),
        ({"status": WorkerStatus.ERROR}, WorkerCode.OFFLINE),
        ({"requested": StatusRequest(status=WorkerStatus.ASLEEP)}, WorkerCode.LEAVING),
    ],
)
def test_the_remedy_names_suitable_workers_that_are_not_awake(
    changes: dict[str, Any], code: WorkerCode
) -> None:
    fitting = worker("carla", **changes)
    reason = why(FarmContext(workers=(fitting, worker("dora", task_types=("misc",)))))
    assert reason.code is Code.NOT_AWAKE
    assert "carla" in reason.remedy
    assert "dora" not in reason.remedy
    assert [one.code for one in reason.workers] == [code, WorkerCode.TYPE]


def test_the_remedy_names_only_the_sleeping_workers_that_a_schedule_wakes() -> None:
    carla, dora = (worker(name, status=WorkerStatus.ASLEEP) for name in ("carla", "dora"))
    reason = why(FarmContext(workers=(carla, dora), wakes={dora.id: WakeTime(1, "20:00")}))
    assert reason.remedy.endswith("Otherwise a schedule wakes dora at 20:00.")


def test_a_job_that_waits_for_a_machine_in_use_says_when_another_one_wakes() -> None:
    carla, dora = worker("carla"), worker("dora", status=WorkerStatus.ASLEEP)
    wakes = {dora.id: WakeTime(1, "20:00")}
    reason = why(FarmContext(workers=(carla, dora), in_use={carla.id: "in use"}, wakes=wakes))
    assert reason.sentence.endswith("carla is in use, dora is asleep until 20:00.")


@pytest.mark.parametrize(
    ("the_worker", "the_job", "code", "words"),
    [
        (worker(task_types=("misc",)), job(), Code.NO_TYPE, "can render frames"),
        (ANNA, job(worker_tag=GPU), Code.NO_TAG, "the tag “gpu”"),
        (
            worker(blenders=blenders((3, 4), (4, 2))),
            job(blender=BlenderNeed(major=5, minor=0)),
            Code.NO_BLENDER,
            "Blender 5.0 or newer",
        ),
        (
            worker(blenders=blenders((5, 0))),
            job(blender=BlenderNeed(major=4, minor=2, newer_allowed=False)),
            Code.NO_BLENDER,
            "Blender 4.2.",
        ),
        (WITHOUT_CARD, job(device=DeviceNeed(gpu=True)), Code.NO_DEVICE, "set to GPU Compute"),
        (
            SMALL_CARD,
            job(device=DeviceNeed(gpu=True, larger_than_mib=8 << 10)),
            Code.NO_DEVICE,
            "more than 8 GB",
        ),
        (WITHOUT_CARD, job(device=DeviceNeed(eevee=True)), Code.NO_DEVICE, "EEVEE"),
        (ANNA, job(device=DeviceNeed(platform="windows")), Code.NO_DEVICE, "only run on Windows"),
        (
            worker_with(RenderDevices(memory_mib=8 << 10)),
            job(device=DeviceNeed(memory_over_mib=16 << 10)),
            Code.NO_MEMORY,
            "more than 16 GB of memory",
        ),
        (
            worker_with(RenderDevices(missing_features=("OPENIMAGEDENOISE",))),
            job(device=DeviceNeed(gpu=True, features=("OPENIMAGEDENOISE",))),
            Code.NO_DEVICE,
            "uses OpenImageDenoise, and no machine has a Blender with it.",
        ),
    ],
)
def test_the_reason_names_what_all_workers_lack(
    the_worker: Worker, the_job: Job, code: Code, words: str
) -> None:
    reason = why(FarmContext(workers=(the_worker,), tags={GPU: "gpu"}), the_job)
    assert reason.code is code
    assert words in reason.sentence
    assert reason.remedy


def test_the_reason_lists_a_workers_blenders() -> None:
    has = worker(blenders=blenders((4, 2), (3, 4)))
    reason = why(FarmContext(workers=(has,)), job(blender=BlenderNeed(major=5, minor=0)))
    assert reason.workers[0].sentence == "It only has Blender 3.4, 4.2."


@pytest.mark.parametrize(
    ("the_worker", "need", "says"),
    [
        ("WITHOUT_CARD", DeviceNeed(gpu=True), "It has no graphics card that Cycles can use."),
        ("SMALL_CARD", DeviceNeed(gpu=True, larger_than_mib=8 << 10), "graphics card: RTX 3070."),
        ("WITHOUT_CARD", DeviceNeed(eevee=True), "No driver."),
        ("DEBIAN", DeviceNeed(features=("CYCLES", "WEBP")), "Its Blender lacks WebP."),
    ],
)
def test_the_reason_says_what_a_machine_lacks(the_worker: str, need: DeviceNeed, says: str) -> None:
    reason = why(FarmContext(workers=(globals()[the_worker],)), job(device=need))
    assert reason.workers[0].code is WorkerCode.DEVICE
    assert reason.workers[0].sentence.endswith(says)


def test_a_deleted_tag_is_marked_as_deleted() -> None:
    assert "(deleted)" in why(FREE, job(worker_tag=GPU)).sentence


def test_a_worker_tries_a_task_again_that_it_failed_unless_it_is_blocked() -> None:
    context = FarmContext(workers=(ANNA,), blocked=frozenset({(ANNA.id, "blender")}))
    assert why(context).code is Code.ALL_BLOCKED
    assert why(context, types=("misc",)).code is Code.SOON
    (reason,) = task_waiting_reasons(job(), task(failed_by=frozenset({ANNA.id})), FREE)
    assert reason.code is Code.SOON


def test_a_worker_on_trial_leaves_tasks_to_the_others() -> None:
    trouble = {ANNA.id: "It failed 3 tasks that others completed."}
    bert = worker("bert")
    context = FarmContext(workers=(ANNA, bert), trouble=trouble)
    assert "bert is free" in why(context).sentence
    busy = FarmContext(
        workers=(ANNA, bert), trouble=trouble, work={bert.id: JobWork(THIS, ("one",))}
    )
    assert [one.code for one in why(busy).workers if one.id == ANNA.id] == [WorkerCode.PROBATION]
    alone = why(FarmContext(workers=(ANNA,), trouble=trouble))
    assert alone.sentence.startswith("Only anna could render this job")


def test_a_job_with_a_few_failed_tasks_has_ended() -> None:
    failed = job(JobStatus.FAILED, tally=Tally(total=5, done=3, failed=2), activity="old")
    reason = why(FREE, failed)
    assert reason.sentence == "The job has ended: 3 of 5 tasks, 2 failed."


def test_the_reason_is_the_obstacle_of_the_most_suitable_worker() -> None:
    workers = (
        worker("anna", task_types=("misc",)),
        worker("berta", tags=frozenset({GPU}), blenders=blenders((3, 4))),
        worker("carla"),
    )
    the_job = job(worker_tag=GPU, blender=BlenderNeed(major=5, minor=0))
    reason = why(FarmContext(workers=workers, tags={GPU: "gpu"}), the_job)
    assert reason.code is Code.NO_BLENDER
    assert [one.name for one in reason.workers] == ["berta", "carla", "anna"]


@pytest.mark.parametrize("tags", [frozenset(), frozenset({GPU})])
@pytest.mark.parametrize("types", [("misc",), ("blender",)])
@pytest.mark.parametrize("version", [(3, 4), (5, 0)])
@pytest.mark.parametrize("wanted", ["blender", "misc"])
def test_permanent_obstacles_agree_with_the_scheduler(
    tags: frozenset[TagId], types: tuple[str, ...], version: tuple[int, int], wanted: str
) -> None:
    the_worker = worker(tags=tags, task_types=types, blenders=blenders(version))
    the_job = job(worker_tag=GPU, blender=BlenderNeed(major=4, minor=2))
    found = worker_eligibility(
        the_job, wanted, frozenset(), FarmContext(workers=(the_worker,)), the_worker
    )
    assert (found.code is WorkerCode.FREE) == (wanted in allowed_task_types(the_job, the_worker))


def test_each_type_of_ready_tasks_has_its_own_reason() -> None:
    only_misc = FarmContext(workers=(worker(task_types=("misc",)),))
    codes = [reason.code for reason in job_waiting_reasons(job(), ("blender", "misc"), only_misc)]
    assert codes == [Code.NO_TYPE, Code.SOON]


# --- single tasks


def test_a_waiting_task_names_its_dependencies() -> None:
    before = (Dependency(no=1, name="frame 1", status=TaskStatus.ACTIVE),)
    (reason,) = task_waiting_reasons(job(), task(unmet_dependencies=1, dependencies=before), FREE)
    assert reason.code is Code.DEPENDENCIES
    assert reason.sentence == "It waits for 1 task: “frame 1” (active)."
    (of_many,) = task_waiting_reasons(
        job(), task(unmet_dependencies=100, dependencies=before), FREE
    )
    assert "100 tasks such as “frame 1” (active)" in of_many.sentence


def test_a_waiting_task_names_its_failed_dependencies() -> None:
    before = (
        Dependency(no=1, name="frame 1", status=TaskStatus.QUEUED),
        Dependency(no=2, name="frame 2", status=TaskStatus.FAILED),
    )
    (reason,) = task_waiting_reasons(
        job(JobStatus.ACTIVE), task(unmet_dependencies=2, dependencies=before), FREE
    )
    assert reason.code is Code.DEPENDENCY_FAILED
    assert "cannot start without “frame 2” (failed)" in reason.sentence
    assert "Requeue" in reason.remedy


@pytest.mark.parametrize(
    ("status", "code"),
    [
        (TaskStatus.COMPLETED, Code.COMPLETED),
        (TaskStatus.FAILED, Code.FAILED),
        (TaskStatus.CANCELED, Code.CANCELED),
    ],
)
def test_a_task_that_has_ended_does_not_wait(status: TaskStatus, code: Code) -> None:
    (reason,) = task_waiting_reasons(job(JobStatus.ACTIVE), task(status), FREE)
    assert reason.code is code


def test_a_job_is_not_said_to_be_canceled_if_only_some_of_its_frames_were():
    ended = job(JobStatus.CANCELED)
    assert why(FREE, ended).sentence.startswith("Parts of the job were canceled")
    whole = structs.replace(ended, desired=DesiredState.CANCELED)
    assert why(FREE, whole).sentence == "The job was canceled."


def test_a_task_canceled_with_its_job_reports_the_jobs_status() -> None:
    (reason,) = task_waiting_reasons(job(JobStatus.FAILED), task(TaskStatus.CANCELED), FREE)
    assert reason.sentence.startswith("The job has failed.")


def test_a_running_task_names_its_worker() -> None:
    (reason,) = task_waiting_reasons(job(), task(TaskStatus.ACTIVE, worker=ANNA.id), FREE)
    assert (reason.code, reason.workers[0].id) == (Code.RUNNING, ANNA.id)
    (away,) = task_waiting_reasons(job(), task(TaskStatus.ACTIVE, worker=BERTA.id), FREE)
    assert "cannot be reached" in away.sentence


def test_the_manual_lists_all_codes() -> None:
    text = (MANUAL / "api.md").read_text("utf-8").partition("## Waiting codes")[2]
    for codes, table in zip((Code, WorkerCode), text.split("| Code |")[1:], strict=True):
        cells = " ".join(re.findall(r"^\| (`[^|]+)", table, re.MULTILINE))
        assert set(re.findall(r"`(.+?)`", cells)) == set(codes)


def test_a_machine_without_a_network_promises_no_wake_call() -> None:
    gone = worker("carla", status=WorkerStatus.ERROR)
    context = FarmContext(workers=(gone,), wakeable=frozenset({gone.id}), is_disconnected=True)
    assert why(context).remedy.startswith("Connect this machine to the network again.")


def test_a_sleeping_machine_is_not_called_busy() -> None:
    anna, bert = worker("anna"), worker("bert", status=WorkerStatus.ASLEEP)
    other = {anna.id: JobWork(JobId(b"O" * 16), ("render-1",))}
    reason = why(FarmContext(workers=(anna, bert), work=other))
    assert reason.sentence.startswith("All available machines that can")
