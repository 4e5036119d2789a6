"""The manager gives machines to people in turn."""

from collections.abc import Callable

from flamenco_p2p import clock
from flamenco_p2p.farm.decisions import ChangeAccess
from flamenco_p2p.farm.ids import JobId, NodeId, WorkerId, format_id
from flamenco_p2p.farm.job_decisions import AssignTask
from flamenco_p2p.farm.lock import AdmittedMachine
from flamenco_p2p.rules.lock import locking
from tests.unit.manager.small_farm import SmallFarm, Task

LARGE = [Task()] * 20
SCENE = b'{"blendfile": "/shots/7.blend"}'


async def renders(farm: SmallFarm, worker: WorkerId, meanwhile: Callable[[], None]) -> JobId:
    task = await farm.gets(worker)
    assert task is not None
    meanwhile()
    await farm.completes(worker, task)
    return task.job


async def jobs_of_new_workers(farm: SmallFarm, number: int) -> list[JobId | None]:
    tasks = [await farm.gets(await farm.worker(f"worker {no}")) for no in range(number)]
    return [task and task.job for task in tasks]


async def test_people_get_as_many_machines_however_many_jobs_they_have(farm: SmallFarm) -> None:
    ana, *_ = [await farm.job(*LARGE, submitter=f"ana@desk-{no}") for no in range(3)]
    ben = await farm.job(*LARGE, submitter="ben@desk")
    assert await jobs_of_new_workers(farm, 4) == [ana, ben, ana, ben]


async def test_one_setting_serves_the_oldest_job_first(farm: SmallFarm) -> None:
    await farm.set(fair_shares=False)
    ana = await farm.job(*LARGE, submitter="ana")
    await farm.job(Task(), submitter="ben")
    assert await jobs_of_new_workers(farm, 3) == [ana] * 3


async def test_agreed_shares_apply_to_waiting_jobs(farm: SmallFarm) -> None:
    await farm.job(*LARGE, submitter="ana")
    fern = await farm.job(*LARGE, submitter="ana", metadata={"project": "Fern"})
    await farm.set(agreed_shares="Fern 80")
    await farm.manager.fair_queue.check()
    assert (await jobs_of_new_workers(farm, 5)).count(fern) == 4


async def test_a_machine_stays_with_its_file_for_some_minutes(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    ana = await farm.job(*LARGE, submitter="ana", settings=SCENE)
    ben = await farm.job(*LARGE, submitter="ben", settings=SCENE)
    worker = await farm.worker()
    order = [await renders(farm, worker, lambda: wait(280)) for _ in range(7)]
    assert order == [ana, ana, ben, ben, ben, ben, ana]


async def test_a_small_job_goes_before_large_ones(farm: SmallFarm) -> None:
    await farm.job(*LARGE, submitter="ana")
    small = await farm.job(Task(), Task(), submitter="ana")
    urgent = await farm.job(Task(steps=20), priority=51)
    assert await jobs_of_new_workers(farm, 3) == [urgent, small, small]


async def test_why_names_all_frames_that_a_machine_renders_at_once(farm: SmallFarm) -> None:
    job, anna = await farm.job(Task(), Task()), await farm.worker()
    for no in (1, 2):
        id_ = clock.fresh_attempt_id()
        await farm.replica.propose(
            AssignTask(job=job, task=no, worker=anna, attempt=id_, at_once=2)
        )
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert reason.workers[0].sentence == "It is working on “task 1”, “task 2”."


async def test_why_calls_no_machine_free_that_has_failed_all_ready_frames(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task(), Task())
    await farm.gets(await farm.worker("anna"))
    bert = await farm.worker("bert")
    for _ in range(2):
        await farm.fails(bert, await farm.gets(bert))
    _, reasons = await farm.manager.job_reports.why_job(job)
    assert "about to" not in " ".join(one.sentence for one in reasons)


async def test_a_restarted_manager_knows_who_has_had_the_farm(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    await farm.job(*LARGE, submitter="ana")
    await renders(farm, await farm.worker(), lambda: wait(200))
    ben = await farm.job(*LARGE, submitter="ben")
    await farm.management.reload()
    assert await jobs_of_new_workers(farm, 1) == [ben]


async def test_why_says_with_whom_a_job_takes_turns(farm: SmallFarm) -> None:
    ben = await farm.job(*LARGE, submitter="ben")
    ana, later = [await farm.job(*LARGE, submitter="ana") for _ in range(2)]
    assert await jobs_of_new_workers(farm, 3) == [ben, ana, ben]
    _, (_, of_ben) = await farm.manager.job_reports.why_job(ben)
    assert (of_ben.sentence.partition(". ")[2], of_ben.remedy) == (
        "The farm is shared with ana.",
        "",
    )
    _, (of_later,) = await farm.manager.job_reports.why_job(later)
    assert of_later.sentence.endswith("was submitted earlier. The farm is shared with ben.")


async def outside_worker(farm: SmallFarm) -> WorkerId:
    node = NodeId(b"h" * 16)
    home = AdmittedMachine(node=format_id(node), name="home", outside=True)
    await farm.replica.propose(ChangeAccess(rows=locking("one", {b"h" * 32: home})))
    return await farm.worker("home", node=node)


async def test_only_a_machine_outside_gets_the_longest_tasks_first(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    home, near = await outside_worker(farm), await farm.worker("near")
    short, untried, long = [await farm.job(*LARGE) for _ in range(3)]
    assert await renders(farm, near, lambda: wait(2)) == short
    farm.manager.ready_tasks.held_back = frozenset([short, untried])
    assert await renders(farm, near, lambda: wait(300)) == long
    farm.manager.ready_tasks.held_back = frozenset([])
    jobs_for = farm.manager.fair_queue.jobs_for
    assert [job.id for job in jobs_for(home)] == [long, untried, short]
    assert [job.id for job in jobs_for(near)] == [short, untried, long]
    assert await renders(farm, home, lambda: None) == long


async def test_long_tasks_count_less_than_priority_and_shares(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    home, near = await outside_worker(farm), await farm.worker("near")
    long = await farm.job(*LARGE, submitter="ana")
    ben = await farm.job(*LARGE, submitter="ben")
    assert await renders(farm, near, lambda: wait(3000)) == long
    urgent = await farm.job(*LARGE, submitter="ana", priority=60)
    assert [job.id for job in farm.manager.fair_queue.jobs_for(home)] == [urgent, ben, long]
