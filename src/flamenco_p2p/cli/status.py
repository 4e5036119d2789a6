"""`status`: the farm's manager, nodes, jobs, workers and problems."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

import click
from msgspec import Struct, structs

from flamenco_p2p import clock, routes
from flamenco_p2p.autostart.linux import has_unit_of_root
from flamenco_p2p.cli import summary
from flamenco_p2p.cli.farm_requests import call_farm
from flamenco_p2p.cli.options import farm_options
from flamenco_p2p.cli.output import age_text, exit_if_json, print_line, print_lines
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm.folders import FolderContents
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.job_views import Topic
from flamenco_p2p.farm.statuses import JobStatus, WorkerStatus
from flamenco_p2p.farm.workers import MachineState
from flamenco_p2p.library.lookup import ListedSet, fold_sets, jobs_in
from flamenco_p2p.library.views import view_of
from flamenco_p2p.rules.root_service import GIVE_OWN_USER, RUNS_AS_ROOT
from flamenco_p2p.wire.farm_info import Cluster, FlamencoVersion
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.workers import WorkerSummary

_ENDED: Final = {
    JobStatus.COMPLETED: JobState.DONE,
    JobStatus.FAILED: JobState.FAILED,
    JobStatus.CANCELED: JobState.CANCELED,
}
_NEED_ATTENTION: Final = (Topic.FAILURE, Topic.WAITING, Topic.DEADLINE, Topic.OTHER)
_STALE_AFTER_S: Final = 3.0
_MAX_JOBS: Final = 200
_MAX_SHOWN: Final = 10
_MAX_FOLDERS: Final = 5
_MAX_EXPLAINED: Final = 3  # the oldest waiting jobs
_PROVISIONAL: Final = "The farm is provisional until a missing machine is back. It can render."
_SEALED: Final = (
    "The farm is sealed: it is being merged into a larger one. This takes seconds; there is "
    "nothing to do."
)


class _WaitingJob(Job, frozen=True, kw_only=True):
    why: str


class _Set(Struct):
    id: str
    name: str
    progress: str
    can_retry: bool


class _Status(Struct):
    """What `status` shows, and what it prints with `--json`."""

    version: FlamencoVersion
    status: str
    headline: str
    cluster: Cluster
    jobs: dict[JobStatus, int]
    unfinished_jobs: dict[JobState, int]
    undelivered_jobs: int
    workers: dict[WorkerStatus, int]
    machines: dict[str, int]
    unavailable_workers: list[WorkerSummary]
    waiting_jobs: list[_WaitingJob]
    failed_jobs: list[Job]
    stuck_jobs: list[Job]
    jobs_to_approve: list[Job]
    failing_jobs: list[_WaitingJob]
    slow_jobs: list[Job]
    sets: list[_Set]
    failing_workers: list[WorkerSummary]
    folders: list[FolderContents]


@click.command()
@farm_options
def status() -> None:
    """Show the farm's jobs, machines and problems."""
    farm = call_farm(_collect_status)
    exit_if_json(farm)
    # The own network comes first, before other lines seem to blame the other machines.
    if (notice := farm.cluster.trust_question or farm.cluster.obstacle) is not None:
        print_lines(*f"{notice.details} {notice.remedy}".splitlines())
    print_lines(farm.cluster.disconnected, f"{farm.cluster.farm}: {farm.headline or farm.status}")
    ended = {str(word): farm.jobs.get(status, 0) for status, word in _ENDED.items()}
    ended[JobState.DONE] = max(0, ended[JobState.DONE] - farm.undelivered_jobs)
    unfinished = {str(state): number for state, number in farm.unfinished_jobs.items()}
    jobs = unfinished | {"waiting for delivery": farm.undelivered_jobs} | ended
    for noun, counts in (("Jobs", jobs), ("Machines", farm.machines)):
        counted = ", ".join(f"{number} {word}" for word, number in counts.items() if number)
        print_line(f"{noun}: {counted or 'none'}.")
    for one in farm.sets:
        again = f" To try all failed ones again: flamenco-p2p requeue {short_id(one.id)}"
        print_line(
            f"The set {one.name} ({short_id(one.id)}) has {one.progress}.{again * one.can_retry}"
        )
    print_lines(*map(summary.presence_line, farm.unavailable_workers))
    print_lines(*(f"{summary.label(job)}: {job.why}" for job in farm.waiting_jobs if job.why))
    for job in (*farm.failed_jobs, *farm.stuck_jobs, *farm.jobs_to_approve):
        view = view_of(job)
        reasons = summary.notice_lines(job.id, view, *_NEED_ATTENTION)
        print_line(" ".join((f"{summary.label(job)}: {view.progress}.", *reasons)))
    for failing in farm.failing_jobs:
        command = f"flamenco-p2p errors {short_id(failing.id)}"
        print_line(f"{summary.label(failing)}: {failing.why} To see why: {command}")
    for job in farm.slow_jobs:
        offer = summary.notice_lines(job.id, view_of(job), Topic.SPEED_UP)
        print_line(" ".join((f"{summary.label(job)}:", *offer)))
    for folder in farm.folders:
        print_lines(f"{folder.folder}:", *(f"  {one}" for one in summary.folder_lines(folder)))
    print_lines(*map(summary.trouble_line, farm.failing_workers))
    for line in status_lines(farm.cluster):
        print_line(line, is_for_other_machine=line in farm.cluster.refusals)
    if has_unit_of_root():
        print_line(f"{RUNS_AS_ROOT} {GIVE_OWN_USER}")


async def _collect_status(farm: FarmClient) -> _Status:
    overview = await farm.call(routes.GET_FARM_STATUS)
    # Only a list with a query has the workers' troubles.
    workers = (await farm.call(routes.FETCH_WORKERS, query={"search": ""})).workers
    failed = [*filter(_needs_attention, filter(_is_recent, await _newest_jobs(farm, "failed")))]
    waiting = await _newest_jobs(farm, "queued,active")
    tested = [*filter(_waits_for_approval, await _newest_jobs(farm, "paused"))]
    running = (await farm.call(routes.FETCH_RUNNING)).tasks if waiting else []
    compiling = {one.job_id for one in running if one.compiles}
    held_up = [job for job in waiting if job.id in compiling or _waits_unexplained(job)]
    away = sorted(filter(summary.presence_line, workers), key=_silent_first)
    return _Status(
        version=await farm.call(routes.GET_VERSION),
        status=overview.status,
        headline=overview.headline,
        cluster=await farm.call(routes.GET_CLUSTER),
        jobs=(await farm.call(routes.FETCH_JOB_COUNTS)).jobs,
        unfinished_jobs=overview.jobs,
        undelivered_jobs=overview.undelivered_jobs,
        workers=dict(Counter(worker.status for worker in workers)),
        machines=dict(Counter(map(summary.state_of, workers))),
        unavailable_workers=away[:_MAX_SHOWN],
        waiting_jobs=[
            _WaitingJob(**structs.asdict(job), why=await summary.why_waiting(farm, job.id))
            for job in _one_per_set(held_up)[-_MAX_EXPLAINED:]
        ],
        failed_jobs=_one_per_set(failed)[:_MAX_SHOWN],
        stuck_jobs=_one_per_set([*filter(_needs_attention, waiting)])[:_MAX_SHOWN],
        jobs_to_approve=_one_per_set(tested)[:_MAX_SHOWN],
        failing_jobs=await _failing_jobs(farm, waiting) if waiting else [],
        slow_jobs=_one_per_set([*filter(summary.offers_speed_up, waiting)])[:_MAX_SHOWN],
        sets=await _sets_of(farm, waiting + failed),
        failing_workers=[*filter(summary.trouble_line, workers)],
        folders=await _folders_of_shots(farm),
    )


async def _newest_jobs(farm: FarmClient, statuses: str) -> list[Job]:
    return await farm.jobs({"status": statuses, "order": "newest", "limit": _MAX_JOBS})


async def _folders_of_shots(farm: FarmClient) -> list[FolderContents]:
    """Return the folders of the last shots, if there is something to say about them."""
    newest: dict[object, Job] = {}
    for job in await _newest_jobs(farm, "completed"):
        if not job.set:
            newest.setdefault((job.summary.shot or job.name, job.metadata.get("project")), job)
    last = [*newest.values()][:_MAX_FOLDERS]
    found = [await summary.folder_of(farm, job.id, wait=1) for job in last]
    return [
        *{(one.folder, one.job_id): one for one in found if one.folder and one.notices}.values()
    ]


async def _failing_jobs(farm: FarmClient, jobs: list[Job]) -> list[_WaitingJob]:
    outlook = await farm.call(routes.FETCH_FORECAST)
    why = {job: eta.why for job, eta in outlook.jobs.items() if eta.is_failing} if outlook else {}
    failing = _one_per_set([job for job in jobs if job.id in why])[:_MAX_SHOWN]
    return [_WaitingJob(**structs.asdict(job), why=why[job.id]) for job in failing]


def _one_per_set(jobs: list[Job]) -> list[Job]:
    """Keep only the last job of each set, so that sixty equal lines do not hide the others."""
    kept = {jobs_in(one)[-1].id for one in fold_sets(jobs)}
    return [job for job in jobs if job.id in kept]


async def _sets_of(farm: FarmClient, jobs: list[Job]) -> list[_Set]:
    parts = [one for one in fold_sets(jobs) if isinstance(one, ListedSet)]
    sets = [replace(one, jobs=await farm.jobs({"set": one.id})) for one in parts[:_MAX_SHOWN]]
    return [
        _Set(
            id=one.id,
            name=one.name,
            progress=summary.set_progress_text(one),
            can_retry=any(job.summary.can_retry and job.status == "failed" for job in one.jobs),
        )
        for one in sets
    ]


def _silent_first(worker: WorkerSummary) -> tuple[bool, str]:
    return summary.state_of(worker) != MachineState.NOT_RESPONDING, worker.name


def _needs_attention(job: Job) -> bool:
    return view_of(job).needs_attention


def _waits_for_approval(job: Job) -> bool:
    return job.summary.state == JobState.APPROVAL


def _waits_unexplained(job: Job) -> bool:
    return job.summary.state == JobState.WAITING and not _needs_attention(job)


def _is_recent(job: Job) -> bool:
    """Return whether a job has ended within a day: the page shows failed jobs for as long."""
    ended = datetime.fromisoformat(job.ended or job.updated)
    return clock.local_now() - ended < timedelta(days=1)


def status_lines(cluster: Cluster) -> Iterator[str]:
    manager = cluster.manager
    if manager is None:
        yield "Manager: none can be reached. The nodes elect one as soon as enough are connected."
    else:
        yield f"Manager: {manager.name}, {manager.url or 'reached through another machine'}"
    nodes = cluster.nodes
    online = sum(node.online for node in nodes)
    yield f"Connected: {online} of {count_noun(len(nodes), 'machine')} with flamenco-p2p."
    age_s = cluster.age_s
    if manager is not None and age_s is not None and age_s > _STALE_AFTER_S:
        yield f"The manager reported this {age_text(age_s)}."
    if cluster.provisional and online < len(nodes):
        yield _PROVISIONAL
    if cluster.sealed:
        yield _SEALED
    planned = (one for one in nodes if one.online and one.power.text and not one.power.is_down)
    yield from (f"{one.name} {one.power.text}." for one in planned)
    yield from filter(None, (*cluster.notes, cluster.unplugging.text))
    for stranger in {one.farm: one for one in cluster.strangers}.values():
        yield (
            f"Another farm is nearby: “{stranger.name}”, found at {stranger.node_name} "
            f"({stranger.url}). To merge the two: flamenco-p2p accept {stranger.farm}"
        )
