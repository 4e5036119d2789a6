"""No failure makes the farm request machines twice, or keep those that have left."""

import re
import secrets
from pathlib import Path

import pytest
from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.decisions import ChangeAccess, ForgetRequests
from flamenco_p2p.farm.hooks import Hook
from flamenco_p2p.farm.ids import NodeId, TagId, WorkerId, format_id
from flamenco_p2p.manager.workers.machines import TEMPORARY_SILENCE_MS
from flamenco_p2p.rules.lock import locking
from flamenco_p2p.store.reads.journal import Journal, JournalQuery
from flamenco_p2p.wire.provider import FailedCall, MachineRequest
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once, small_farm

ANNA = NodeView(id=NodeId(b"a" * 16), name="anna", online=True)
CLOUD = NodeView(id=NodeId(b"c" * 16), name="cloud", online=True, temporary=True)
START_MS = 600_000
MINUTE_MS = 60_000
HOURS = "provider.hours_per_day"


@pytest.fixture(autouse=True)
def no_patience(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("flamenco_p2p.features.provider.manager.PATIENCE_S", 0.0)


async def set_provider(farm: SmallFarm, node: NodeView = ANNA) -> None:
    farm.nodes.append(node)
    hook = Hook(address="http://127.0.0.1:1/", node=format_id(node.id))
    await farm.manager.provider.save(hook, clock.fresh_request_id())
    limits = {"max_machines": 3, "finish_within": "0s", "cooling_time": "0s"}
    await farm.set(**{f"provider.{key}": value for key, value in limits.items()})


async def with_work(farm: SmallFarm) -> SmallFarm:
    await set_provider(farm)
    await farm.job(*[Task()] * 20)
    return farm


async def claim(farm: SmallFarm, after_ms: int = 0) -> MachineRequest | None:
    await farm.manager.provider.check(clock.now_ms() + after_ms)
    return await farm.manager.provider.claim(format_id(ANNA.id))


async def asked(farm: SmallFarm, after_ms: int = 0) -> int:
    return 0 if (request := await claim(farm, after_ms)) is None else request.machines


async def temporary(farm: SmallFarm, *, works: bool = True) -> WorkerId:
    farm.nodes.append(node := replace(CLOUD, id=NodeId(secrets.token_bytes(16))))
    worker = await farm.worker("cloud", node=node.id, is_temporary=True)
    if works:
        await farm.completes(worker, await farm.gets(worker))  # type: ignore[arg-type]
        await farm.gets(worker)
    return worker


def falls_silent(farm: SmallFarm, worker: WorkerId) -> None:
    node = farm.manager.live_state.workers[worker].node
    farm.nodes[:] = [one for one in farm.nodes if one.id != node]
    farm.management.presence.look(clock.now_ms())


async def leaves(farm: SmallFarm, worker: WorkerId) -> None:
    falls_silent(farm, worker)
    await farm.manager.worker_sessions.sign_off(worker, clock.fresh_request_id())
    await farm.manager.machines.remove_temporary_workers(clock.now_ms())


async def test_a_request_is_given_out_once_and_only_to_its_machine(farm: SmallFarm) -> None:
    await with_work(farm)
    await farm.manager.provider.check(clock.now_ms())
    assert await farm.manager.provider.claim(format_id(CLOUD.id)) is None
    assert sorted(await all_at_once(asked(farm), asked(farm), asked(farm))) == [0, 0, 3]


async def test_the_next_manager_waits_for_the_requested_machines(tmp_path: Path) -> None:
    async with small_farm(tmp_path) as farm:
        assert await asked(await with_work(farm)) == 3
    async with small_farm(tmp_path) as farm:
        farm.nodes.append(ANNA)
        assert await asked(farm) == 0
        assert "Waiting for 3 machines" in (await farm.manager.provider.status()).summary


async def test_a_provisional_farm_requests_nothing(tmp_path: Path) -> None:
    async with small_farm(tmp_path, is_provisional=lambda: True) as farm:
        assert await asked(await with_work(farm)) == 0


async def test_only_the_machines_that_are_missing_follow(farm: SmallFarm) -> None:
    assert await asked(await with_work(farm)) == 3
    await temporary(farm)
    assert await asked(farm) == 0
    assert await asked(farm, START_MS) == 2
    await temporary(farm)
    last = await temporary(farm)
    assert await asked(farm) == 0
    assert "limit of 3 machines" in (await farm.manager.provider.status()).summary
    await leaves(farm, last)
    assert await asked(farm) == 1


async def test_the_cooling_time_lies_between_requests(farm: SmallFarm) -> None:
    await with_work(farm)
    await farm.set(**{"provider.cooling_time": "1h", "provider.max_machines": 1})
    assert await asked(farm) == 1
    await temporary(farm)
    assert await asked(farm) == 0
    assert "limit of 1 machine" in (await farm.manager.provider.status()).summary
    await farm.set(**{"provider.max_machines": 2})
    assert await asked(farm) == 0
    await farm.set(**{"provider.cooling_time": "0s"})
    assert await asked(farm) == 1


@pytest.mark.parametrize(("started_none", "follow"), [(False, 0), (True, 3)])
async def test_after_a_failed_call_machines_may_come_unless_it_denies_that(
    farm: SmallFarm, *, started_none: bool, follow: int
) -> None:
    request = await claim(await with_work(farm))
    assert request is not None
    call = FailedCall(trouble="It broke.", started_none=started_none)
    await farm.manager.provider.record_failure(request.id, call)
    assert (await farm.manager.provider.status()).requests[0].outcome.startswith("It broke.")
    assert await asked(farm) == follow


async def test_requests_that_bring_no_work_shrink_and_stop_until_a_person_resumes(
    farm: SmallFarm,
) -> None:
    await with_work(farm)
    assert [await asked(farm, START_MS + 1000) for _ in range(5)] == [3, 1, 1, 0, 0]
    assert "No machine joined in time" in (await farm.manager.provider.status()).trouble
    await farm.manager.provider.resume()
    assert await asked(farm) == 3


async def test_machines_that_cannot_work_are_a_failure(farm: SmallFarm) -> None:
    assert await asked(await with_work(farm)) == 3
    idle = [await temporary(farm, works=False) for _ in range(3)]
    assert await asked(farm) == 0
    for worker in idle:
        await leaves(farm, worker)
    assert await asked(farm) == 1
    assert "3 of 3 joined, but none finished" in (await farm.manager.provider.status()).trouble


async def ends_in_its_first_task(farm: SmallFarm) -> None:
    await farm.gets(worker := await temporary(farm, works=False))
    await farm.manager.provider.check(clock.now_ms() + 2 * MINUTE_MS)
    await leaves(farm, worker)


async def stops_in_the_journal(farm: SmallFarm) -> int:
    return len(await Journal(farm.reads).lines(JournalQuery(search="stopped requesting")))


async def test_machines_that_finish_nothing_stop_the_requests_whoever_manages(
    tmp_path: Path,
) -> None:
    async with small_farm(tmp_path) as farm:
        await set_provider(farm)
        job = await farm.job(Task())
        for _ in range(3):
            assert await asked(farm) == 1
            await ends_in_its_first_task(farm)
        assert await farm.manager.provider.claim(format_id(ANNA.id)) is None
    async with small_farm(tmp_path) as farm:
        farm.nodes.append(ANNA)
        assert [await asked(farm), await asked(farm)] == [0, 0]
        trouble = (await farm.manager.provider.status()).trouble
        assert re.search("3 times in a row.* without finishing.*provider resume", trouble)
        assert trouble in (await farm.manager.job_reports.why_job(job))[1][0].remedy
        assert await stops_in_the_journal(farm) == 1
        await farm.manager.provider.resume()
        assert await asked(farm) == 1


async def test_machines_that_die_without_warning_stop_the_requests(farm: SmallFarm) -> None:
    await set_provider(farm)
    await farm.set(**{"provider.max_machines": 10})
    job = await farm.job(Task())
    for _ in range(3):
        assert await asked(farm) == 1
        await farm.gets(worker := await temporary(farm, works=False))
        falls_silent(farm, worker)
        assert await asked(farm, 2 * MINUTE_MS) == 0
        await farm.manager.worker_sessions.fail_silent_workers(clock.now_ms() + 5 * MINUTE_MS)
    assert await farm.manager.provider.claim(format_id(ANNA.id)) is None
    assert await asked(farm) == 0
    remedy = (await farm.manager.job_reports.why_job(job))[1][0].remedy
    assert "without finishing" in remedy
    assert "Wake" not in remedy


async def test_a_lost_task_counts_although_the_next_machine_has_it_at_once(farm: SmallFarm) -> None:
    await set_provider(farm)
    await farm.job(Task())
    for _ in range(4):
        await ends_in_its_first_task(farm)
    assert await stops_in_the_journal(farm) == 1


async def test_a_wave_counts_once_and_a_first_result_lifts_the_stop(farm: SmallFarm) -> None:
    await with_work(farm)
    for waves in (1, 2, 3):
        workers = [await temporary(farm, works=False) for _ in range(3)]
        await all_at_once(*map(farm.gets, workers))
        await farm.manager.provider.check(clock.now_ms())
        for worker in workers:
            await leaves(farm, worker)
            await farm.manager.provider.check(clock.now_ms())
        assert (await farm.manager.provider.ledger()).is_stopped == (waves == 3)
    await temporary(farm)
    assert await asked(farm) == 2


async def test_a_person_ends_the_wait_after_a_call_that_succeeded(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_ms = clock.now_ms()
    monkeypatch.setattr(clock, "now_ms", lambda: now_ms)
    assert await asked(await with_work(farm)) == 3
    await set_provider(farm)
    assert await asked(farm) == 0  # this very change may have caused the request
    for end in (farm.manager.provider.resume, lambda: set_provider(farm)):
        now_ms += MINUTE_MS
        summary = (await farm.manager.provider.status()).summary
        await end()
        assert await asked(farm) == 3
        assert re.search("9 minutes.*provider resume", summary)


async def test_a_locked_farm_says_that_missing_machines_need_a_link(farm: SmallFarm) -> None:
    await farm.replica.propose(ChangeAccess(rows=locking("a", {})))
    assert await asked(await with_work(farm)) == 3
    assert "needs a link" in (await farm.manager.provider.status()).summary
    assert await asked(farm, START_MS) == 1
    assert "needs a link" in (await farm.manager.provider.status()).trouble


async def test_a_machine_that_has_finished_something_ends_the_row(farm: SmallFarm) -> None:
    await with_work(farm)
    for _ in range(2):
        await ends_in_its_first_task(farm)
        await ends_in_its_first_task(farm)
        worker = await temporary(farm)
        await farm.manager.provider.check(clock.now_ms())
        await leaves(farm, worker)
    assert await asked(farm) == 3


async def test_machines_whose_work_is_no_longer_wanted_stop_nothing(farm: SmallFarm) -> None:
    await with_work(farm)
    for _ in range(3):
        await ends_in_its_first_task(farm)
        await farm.set(farm_paused=True)
        assert await asked(farm) == 0
        await farm.set(farm_paused=False)
    assert await asked(farm) == 3


async def test_the_hours_of_a_day_are_limited_whoever_manages(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    now_ms = round(clock.local_now().replace(hour=8).timestamp() * 1000)
    monkeypatch.setattr(clock, "now_ms", lambda: now_ms)

    async def hours_after(*minutes: int) -> float:
        nonlocal now_ms
        for some in minutes:
            now_ms += some * MINUTE_MS
            await farm.manager.provider.check(now_ms)
        return (await farm.manager.provider.status()).hours_today

    async with small_farm(tmp_path) as farm:
        await (await with_work(farm)).set(**{HOURS: 1})
        workers = [await temporary(farm) for _ in range(2)]
        assert await hours_after(0, 6, 6, 3) == 0.5
        nodes = farm.nodes
    async with small_farm(tmp_path) as farm:
        farm.nodes.extend(nodes)
        assert await hours_after(3, 6, 6, 0) == 1
        for worker in workers:
            request = farm.manager.live_state.workers[worker].requested
            assert request is not None
            assert (request.status, request.is_lazy) == ("offline", True)
            await leaves(farm, worker)
        assert await asked(farm) == 0
        await farm.manager.provider.resume()
        assert await asked(farm) == 0
        assert HOURS in (await farm.manager.provider.status()).trouble
        assert await stops_in_the_journal(farm) == 1
        assert [await hours_after(60), await hours_after(20 * 60)] == [1, 0]
        assert await asked(farm) == 3
        await temporary(farm)
        assert await hours_after(0, 8 * 60) < 0.2  # the farm was off, so the machine has left


async def test_only_a_new_provider_gets_a_limit_of_hours(farm: SmallFarm) -> None:
    provider = farm.manager.provider
    await set_provider(farm)
    assert (await provider.status()).hours_per_day == 48
    await farm.set(**{HOURS: None})  # as version 0.2.0 has stored it
    await set_provider(farm)
    assert (await provider.status()).hours_per_day == 0
    await provider.delete(clock.fresh_request_id())
    await farm.set(**{HOURS: 0})
    await set_provider(farm)
    assert (await provider.status()).hours_per_day == 0


async def test_no_request_is_promised_while_the_last_call_lasts(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert await asked(await with_work(farm)) == 3
    monkeypatch.setattr(clock, "steady_s", lambda real=clock.steady_s: real() + 600)
    await farm.manager.provider.check(clock.now_ms())
    await farm.manager.provider.check(clock.now_ms() + START_MS)
    assert "last call has not ended" in (await farm.manager.provider.status()).summary


async def test_none_is_requested_while_one_is_idle(farm: SmallFarm) -> None:
    await temporary(await with_work(farm), works=False)
    assert await asked(farm) == 0


async def test_none_is_requested_for_tagged_jobs_or_a_paused_farm(farm: SmallFarm) -> None:
    await set_provider(farm)
    await farm.job(Task(), worker_tag=TagId(b"gpu-" * 4))
    assert await asked(farm) == 0
    await farm.job(Task())
    await farm.set(farm_paused=True)
    assert await asked(farm) == 0
    await farm.set(farm_paused=False)
    assert await asked(farm) == 1


async def test_a_temporary_machine_cannot_call_the_provider(farm: SmallFarm) -> None:
    with pytest.raises(Refused, match="permanent"):
        await set_provider(farm, CLOUD)


async def test_a_silent_machine_counts_for_a_while_and_is_then_forgotten(farm: SmallFarm) -> None:
    own, cloud = await farm.worker(), await temporary(farm, works=False)
    falls_silent(farm, cloud)
    machines, live_state = farm.manager.machines, farm.manager.live_state
    await machines.remove_temporary_workers(clock.now_ms() + TEMPORARY_SILENCE_MS // 2)
    assert live_state.workers.keys() == {own, cloud}
    await machines.remove_temporary_workers(clock.now_ms() + TEMPORARY_SILENCE_MS + 1)
    assert live_state.workers.keys() == live_state.seen_ms.keys() == {own}
    assert getattr(live_state.named_worker(cloud), "name", "") == "cloud"


async def test_silent_machines_are_named_and_resuming_frees_their_places(farm: SmallFarm) -> None:
    await with_work(farm)
    alive, *dead = [await temporary(farm) for _ in range(3)]
    for worker in dead:
        falls_silent(farm, worker)
    await farm.manager.provider.save(farm.manager.provider.provider(), clock.fresh_request_id())  # type: ignore[arg-type]
    assert await asked(farm) == 0
    status = await farm.manager.provider.status()
    assert sorted(status.silent) == sorted(map(format_id, dead))
    trouble = status.trouble
    assert re.search(r"2 temporary machines are not responding .* until \d\d:\d\d.*resume", trouble)
    await farm.manager.provider.resume()
    assert farm.manager.live_state.workers.keys() == {alive}
    assert await asked(farm) == 2


async def test_a_silent_machine_is_not_taken_for_an_idle_one(farm: SmallFarm) -> None:
    falls_silent(farm, await temporary(await with_work(farm), works=False))
    assert await asked(farm) == 2


async def test_repeated_refusals_are_trouble_while_tasks_wait(farm: SmallFarm) -> None:
    provider, troubles = (await with_work(farm)).manager.provider, []
    for _ in range(3):
        request = await claim(farm)
        assert request is not None
        await provider.record_failure(request.id, FailedCall(trouble="Full.", started_none=True))
        troubles.append((await provider.status()).trouble)
    assert not troubles[0]
    assert "no machine at the last 3 requests. Full." in troubles[2]
    await farm.set(farm_paused=True)
    assert not (await provider.status()).trouble
    await farm.set(farm_paused=False)
    await provider.resume()
    assert not (await provider.status()).trouble


async def test_without_time_to_finish_machines_of_other_jobs_are_not_enough(
    farm: SmallFarm,
) -> None:
    await set_provider(farm)
    await farm.set(**{"provider.max_machines": 1})
    await farm.job(Task(), Task())
    await temporary(farm)
    await farm.job(Task())
    await farm.manager.provider.check(clock.now_ms())
    summary = (await farm.manager.provider.status()).summary
    assert summary.endswith("could use 1 more machine. The limit of 1 machine is reached.")


async def test_only_the_rows_of_temporary_workers_are_deleted_in_the_end(farm: SmallFarm) -> None:
    own, gone = await farm.worker(), await temporary(farm, works=False)
    await farm.manager.machines.remove_worker(own, clock.fresh_request_id())
    await leaves(farm, gone)
    stays = await temporary(farm, works=False)
    removed_ms = max(one.deleted_ms or 0 for one in await farm.reads.workers())
    while clock.now_ms() <= removed_ms + 1:
        pass
    await farm.replica.propose(ForgetRequests(before=(removed_ms + 1) << 16))
    assert {one.id for one in await farm.reads.workers()} == {own, stays}
