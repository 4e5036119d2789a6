"""Laws 1 to 4. Each compares what people are shown, or what is in their folders, with the record.

1. A person's latest request holds.
2. A machine that knows that a job is canceled or deleted replaces no file with its frames.
3. A frame exists once, and has one picture.
4. Every job ends or says what it waits for; no attempt stays open; all nodes show the same.
"""

import asyncio
import io
import zipfile
from contextlib import suppress
from pathlib import Path

from flamenco_p2p.api.files import outputs
from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.common.notices.remarks import KEPT_DIFFERS
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.store.tables import state_hash
from tests.simulation.farm.record import DELETED, Broken
from tests.simulation.farm.virtual_time import now_s
from tests.simulation.farm.worker import frame_path

IN_FLIGHT_S = 0.1
"""A file that a machine has begun to write when it hears of a cancellation still arrives."""

CLOCKS_DIFFER_S = 0.7
STALL_TOLD_WITHIN_S = 30
STALL_WATCHED_S = 90  # a worker gives up its download meanwhile, and begins it again
STALL_LOOK_EVERY_S = 6
RUNS, PAUSED, CANCELED = "done", "paused", "canceled"
WISHES = {"pause": PAUSED, "resume": RUNS, "cancel": CANCELED, "requeue": RUNS}
KEPT, FOR_GOOD = "not deleted", "deleted for good"
DELETIONS = {"delete": DELETED, "restore": KEPT, "purge": FOR_GOOD}
END_STATUSES = {
    RUNS: {JobStatus.COMPLETED},
    PAUSED: {JobStatus.PAUSED, JobStatus.COMPLETED},  # another part may have finished it
    CANCELED: {JobStatus.CANCELED},
}
ENDED = {JobStatus.COMPLETED, JobStatus.CANCELED, JobStatus.FAILED}
PAUSING = {JobStatus.PAUSED, JobStatus.PAUSE_REQUESTED}
OPEN_ATTEMPTS = "SELECT job_id, task_no FROM attempts WHERE ended_ms IS NULL"


def check_replacement(machine, record, source, target):
    """Law 2, at the moment at which a machine replaces a file in an output folder."""
    new, old = (record.pictures[Path(one).read_bytes()] for one in (source, target))
    record.say(machine.name, f"replaces {old} by {new} as {Path(target).name}")
    record.counts["files replaced"] += 1
    owners = (one for one in record.owners(new) if Path(target).is_relative_to(one.folder))
    since_s = max(machine.withdrawn_s.get(one.id, now_s()) for one in owners)
    if now_s() > since_s + IN_FLIGHT_S:
        details = f"{machine.name} knows it since {since_s:.3f}, and replaces {old} by {new}"
        record.fail(Broken("2, a canceled or deleted job replaces a file", details))


async def check_at_rest(nodes, record):
    """Raise `Broken` unless laws 1, 3 and 4 hold."""
    for node, job, stored in await check_jobs_at_rest(nodes, record):
        if not stored.is_deleted:
            shown = await _check_frames(node, job, stored, record)
            if stored.status is not JobStatus.CANCELED:
                _check_pictures(job, shown, record)
            if job.kept and stored.spec.keeps:
                await _check_kept(node, job, shown, record)


async def check_jobs_at_rest(nodes, record):
    """Check what needs no pictures; return each job with its node, and as that has stored it."""
    await _check_nodes(nodes, record)
    found = []
    for job in record.jobs.values():
        node = next(one for one in nodes if one.name == job.machine)
        if (stored := await node.reads.job(job.id)) is None:
            if job.is_sure and FOR_GOOD not in _latest(job.requests, KEPT, _deletion):
                raise Broken("1, a job is lost", job.name)
            continue
        await _check_end(node, job, stored)
        _check_state(job, stored)
        found.append((node, job, stored))
    return found


# --- law 1


def _latest(requests, first, follow):
    """Return the values that may hold. `follow` gives those after a request, from one before it."""
    allowed = {first}
    for request in requests:
        after = {value for before in allowed for value in follow(before, request)}
        allowed = after if request.is_sure else allowed | after
    return allowed


def _wishes(state, request):
    kind, before, after = request.kind, request.before, request.after
    if kind == "render":  # it wants frames, but leaves a pause of the job as it is
        if before in (JobStatus.COMPLETED, DELETED):
            return {RUNS} if before is JobStatus.COMPLETED else {RUNS, state}
        return {state if state != CANCELED else PAUSED if before in PAUSING else RUNS}
    if (wish := WISHES.get(kind, state)) == state or request.of_set is None:
        return {wish}
    if kind == "requeue":
        is_meant = before in ENDED - {JobStatus.COMPLETED} or _renders_all_again(request)
        return {RUNS} if is_meant else {state, RUNS}
    if state == CANCELED and before in (JobStatus.CANCELED, None):  # its set does not revive it
        return {CANCELED} if before else {CANCELED, wish}
    is_unfinished = before not in {DELETED, *ENDED} and after is not JobStatus.COMPLETED
    return {wish} if is_unfinished else {state, wish}


def _renders_all_again(request):
    seen = request.of_set or {request.before}
    return request.kind == "requeue" and {request.before} == seen == {JobStatus.COMPLETED}


def _deletion(state, request):
    return {state if state == FOR_GOOD else DELETIONS.get(request.kind, state)}


def _samples(samples, request):
    return {request.value if request.kind == "override" else samples}


def _check_state(job, stored):
    is_now = FOR_GOOD if stored.delete_requested_ms else DELETED if stored.is_deleted else KEPT
    if is_now not in _latest(job.requests, KEPT, _deletion):
        raise Broken("1, deleting or restoring does not hold", f"{job.name} is {is_now}")
    if (samples := stored.spec.overrides.get("samples")) not in _latest(
        job.requests, None, _samples
    ):
        raise Broken("1, an override does not hold", f"{job.name} has {samples} samples")
    wishes = sorted(_latest(job.requests, RUNS, _wishes))
    may_fail = job.has_failed and wishes != [CANCELED]
    if stored.is_deleted or (may_fail and stored.status is JobStatus.FAILED):
        return
    if all(stored.status not in END_STATUSES[one] for one in wishes):
        raise Broken(f"1, a job is {stored.status}, not {' or '.join(wishes)}", job.name)


def _check_pictures(job, shown, record):
    """A picture is newer than the last wish for its frame; only earlier ones may lack overrides."""
    overrides = [one for one in job.requests if one.kind == "override"]
    for frame, picture in shown.items():
        wishes = (
            one.began_s
            for one in job.requests
            if one.is_sure
            if (one.kind == "render" and frame in one.value) or _renders_all_again(one)
        )
        if picture.ended_s < (wanted_s := max(wishes, default=0)):
            details = f"{picture} is older than the request at {wanted_s:.3f}"
            raise Broken("1, a frame is not rendered again", details)
        if picture.job is not job or picture.samples in _latest(overrides, None, _samples):
            continue
        finished_s = min(  # both parts may have made it
            one.ended_s
            for one in record.pictures.values()
            if (one.job, one.frame) == (job, frame) and one.ended_s >= wanted_s
        )
        if finished_s > overrides[-1].ended_s + CLOCKS_DIFFER_S:
            details = f"{picture} was made after the request at {overrides[-1].began_s:.3f}"
            raise Broken("1, a frame lacks an override", details)


# --- law 3


async def _check_frames(node, job, stored, record):
    """Return the picture of each finished frame."""
    frames, shown = await _on_page(node, job, record)
    added = [one for one in job.requests if one.kind == "render"]
    least = {
        *range(1, job.plan.frames + 1),
        *(n for one in added if one.is_sure for n in one.value),
    }
    if not least <= frames <= least.union(*(one.value for one in added)):
        raise Broken("1, other frames than were wanted", f"{job.name} has {sorted(frames)}")
    view = (await node.manager.job_reports.details(job.id)).view
    is_done = stored.status is JobStatus.COMPLETED
    if (view.total, view.noun) != (len(frames), "frame") or (is_done and view.done != view.total):
        details = f"{job.name} has {len(frames)} frames, and says “{view.progress}”"
        raise Broken("3, frames are miscounted", details)
    downloaded = await _downloaded(node, job, record)
    made = [one.frame for one in downloaded.values() if one and one.frame]
    if len(made) > len({*made}):
        raise Broken("3, a frame is in the download twice", f"{job.name} has {[*downloaded]}")
    for frame, picture in shown.items():
        if (other := downloaded.get(path := frame_path(job, frame))) is not picture:
            raise Broken("3, page and download differ", f"{picture} and {other}")
        if stored.status is not JobStatus.CANCELED:
            _check_folder(job, path, picture, record)
    if is_done and job.plan.video:
        _check_video(job, shown, downloaded, record)
    return shown


async def _check_kept(node, job, shown, record):
    """Frames stay kept until a check fails or a person asks for them, and the job says which."""
    details = await node.manager.job_reports.details(job.id)
    kept = {frame for frame, picture in shown.items() if picture.job is not job}
    told = {*parse_frames(details.kept.frames)} if details.kept else set()
    if told != kept:
        raise Broken("3, kept frames are miscounted", f"{job.name} keeps {kept}, and says {told}")
    failed_checks = {one for one in record.pictures.values() if one.job is job and one.differs}
    says_so = any(one.code == KEPT_DIFFERS for one in details.view.notices)
    if kept and (says_so or failed_checks & {*shown.values()}):
        raise Broken("3, frames are kept after a failed check", f"{job.name} keeps {kept}")
    is_asked = any(one.kind in ("render", "requeue") for one in job.requests)
    if kept != job.kept.keys() and not (failed_checks or is_asked):
        raise Broken("3, a kept frame is rendered", f"{job.name} keeps only {kept}")
    record.counts["jobs whose check has discarded their kept frames"] += says_so
    record.counts["jobs that end with kept frames"] += bool(kept)
    earlier = await node.reads.job(record.jobs[job.plan.fix.earlier].id)
    if kept and (earlier is None or earlier.is_deleted):
        record.counts["jobs that keep frames of a deleted one"] += 1


async def _on_page(node, job, record):
    """Return a job's frames, and the pictures of finished ones, as the node tells the page."""
    cells = await node.manager.state_sync.task_summaries(job.id, 0, 1000)
    owners = {frame: one for one in cells if one.frames for frame in parse_frames(one.frames)}
    owners |= {frame: one for one in cells for frame, task in one.shown_tasks if task == one.no}
    shown = {}
    for frame, cell in owners.items():
        if cell.status is TaskStatus.COMPLETED:
            results = await node.manager.files.results_of(TaskKey(job.id, cell.no))
            own = [one for one in results if one.file.path == frame_path(job, frame)]
            if not (files := await node.transfers.task_files.available_versions(own)):
                raise Broken("3, a finished frame has no picture", f"{job.name}/{frame}")
            await outputs.ensure_local(node, files[0].path, files[0].blob)
            shown[frame] = record.pictures[node.blobs.read(files[0].blob, 0, files[0].size)]
    return {*owners}, shown


async def _downloaded(node, job, record):
    """Return the files of “Download all” by their paths."""
    content = b"".join([part async for part in outputs._archive(node, {job.id: ""}, "")])
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        return {name: record.pictures.get(archive.read(name)) for name in archive.namelist()}


def _check_folder(job, path, picture, record):
    """A later version in the same folder may have the name; else the file is the job's picture."""
    jobs, file = [*record.jobs.values()], job.folder / path
    found = record.pictures[file.read_bytes()] if file.exists() else None
    if found and jobs.index(record.owners(found)[-1]) > jobs.index(job):
        return
    if found is not picture:
        raise Broken("3, page and folder differ", f"{picture}, but {path} is {found}")
    for other in sorted(file.parent.glob(f"{file.stem} (*")):
        if record.owners(twin := record.pictures[other.read_bytes()]) == [job]:
            raise Broken("3, a frame is in the folder twice", f"{other.name} is {twin}")


def _check_video(job, shown, downloaded, record):
    videos = {path: one for path, one in downloaded.items() if one and one.frame is None}
    if len(videos) != 1:
        raise Broken("3, a job has not one video", f"{job.name} has {[*videos]}")
    ((path, video),) = videos.items()
    if video.shows != {frame_path(job, frame): one for frame, one in shown.items()}:
        has, wanted = (sorted(map(str, one.values())) for one in (video.shows, shown))
        raise Broken("3, page and video differ", f"{video} shows {has}, the page {wanted}")
    _check_folder(job, path, video, record)


# --- law 4


async def check_waiting_jobs(managers, record):
    """While machines are away: a job at which nobody works says why."""
    for node in managers:
        for job_id in [*node.manager.live_state.jobs]:
            with suppress(Unknown):
                job, reasons = await node.manager.job_reports.why_job(job_id)
                if not (job.tally.active or job.is_deleted or job.status in ENDED):
                    record.counts["jobs that waited while machines were away"] += 1
                    if not reasons:
                        raise Broken("4, a job waits without a reason", job.spec.name)


async def check_stalled_jobs(nodes, walled, record):
    """While a machine cannot be dialled: once nothing is rendered any more, all nodes say why."""
    began_s, idle_s = now_s(), 0
    while idle_s < STALL_WATCHED_S:
        await asyncio.sleep(STALL_LOOK_EVERY_S)
        idle_s = now_s() - max(began_s, record.worked_s)
        for job in record.jobs.values() if idle_s >= STALL_TOLD_WITHIN_S else ():
            await _check_stalled_job(nodes, walled, job, record)


async def _check_stalled_job(nodes, walled, job, record):
    artist = next(one for one in nodes if one.name == job.machine)
    stored = await artist.reads.job(job.id)
    if stored is None or stored.is_deleted:
        return
    if stored.status is JobStatus.COMPLETED and await _lacks_results(artist, job):
        record.counts["looks at results that could not be delivered"] += 1
        law = "4, a job hides that its results do not arrive"
    elif stored.status not in ENDED | PAUSING and _has_waited_for_files(nodes, job):
        record.counts["looks at jobs whose files a worker could not get"] += 1
        law = "4, a job hides that a worker lacks its files"
    else:
        return
    for node in nodes:
        (listed,) = node.manager.state_sync.listed([stored])
        view = listed.view
        is_full = stored.status is JobStatus.COMPLETED and view.share == 1
        names_machine = any(walled.name in one.details for one in view.notices)
        if view.state is not JobState.WAITING or is_full or not names_machine:
            raise Broken(law, f"{job.name} is {view.state} on {node.name}: {view.notices}")


def _has_waited_for_files(nodes, job):
    """A worker that has only just turned to a job cannot know yet that its files will not come."""
    began_s = [one.fetching_s[job.id] for one in nodes if job.id in one.fetching_s]
    return bool(began_s) and now_s() - max(began_s) >= STALL_TOLD_WITHIN_S


async def _lacks_results(artist, job):
    files = artist.manager.files
    results = [one async for page in files.result_pages(job.id) for one in page]
    return bool(artist.blobs.missing(one.file.blob for one in await files.newest(results)))


async def _check_end(node, job, stored):
    """All machines are on and willing, so only a person's request is a reason to wait."""
    if stored.delete_requested_ms:
        raise Broken("4, a job that is deleted for good stays", job.name)
    if stored.is_deleted or stored.status in ENDED:
        return
    _, reasons = await node.manager.job_reports.why_job(job.id)
    if stored.status is not JobStatus.PAUSED or not reasons:
        raise Broken("4, a job does not end", f"{job.name} is {stored.status}: {reasons}")


async def _check_nodes(nodes, record):
    for job, task in nodes[0].machine.disk.db.execute(OPEN_ATTEMPTS):
        raise Broken("4, an attempt stays open", f"task {task} of {record.job(job).name}")
    first, *others = [await _all_shown(node, record) for node in nodes]
    for node, shown in zip(nodes[1:], others, strict=True):
        for what in (one for one in first if shown.get(one) != first[one]):
            details = f"{what}: {nodes[0].name} {first[what]}, {node.name} {shown.get(what)}"
            raise Broken("4, nodes show different things", details)
    if first["leases"]:
        raise Broken("4, a lease stays", str(first["leases"]))


async def _all_shown(node, record):
    manager, state = node.manager, node.manager.live_state
    shown = {
        "rows": state_hash(node.machine.disk.db),
        "leases": sorted(one.no for one in state.claims.leases),
        "machines": {one.name: state.presence(one) for one in state.workers.values()},
    }
    for job in record.jobs.values():
        if await node.reads.job(job.id):
            shown[job.name] = (await manager.job_reports.details(job.id)).view
            shown[f"{job.name} in memory"] = state.jobs.get(job.id)
    return shown
