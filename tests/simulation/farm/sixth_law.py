"""Law 6: what the farm says about a folder is true, and a version's number never changes."""

from collections import defaultdict
from contextlib import suppress

from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from tests.simulation.farm.artist import PAINTED
from tests.simulation.farm.record import Broken
from tests.simulation.farm.worker import frame_path

NUMBERS = "SELECT job_id, version FROM jobs WHERE version"


class Numbers:
    """Follows the numbers of the one shot that a run with an artist has."""

    def __init__(self, record):
        self._record, self._first = record, {}
        self._known = defaultdict(dict)  # the jobs of each machine, by their numbers

    def check(self, machine):
        """Call this whenever a machine's tables have changed."""
        numbers, known = dict(machine.disk.db.execute(NUMBERS)), self._known[machine]
        for job, number in numbers.items():
            name = self._record.job(job).name
            if job not in self._first and known.get(number, job) not in numbers.keys() | {job}:
                self._record.fail(Broken("6, a number returns", f"{name} gets {number}"))
            if (first := self._first.setdefault(job, number)) != number:
                self._record.fail(Broken("6, a number changes", f"{name}: {first} to {number}"))
        known |= {number: job for job, number in numbers.items()}

    def check_titles(self, nodes):
        for node in nodes:
            state = node.manager.live_state
            titles = [state.title(job, "shot") for job in state.jobs]
            if len({*titles}) < len(titles):
                raise Broken("6, two versions have one title", str(titles))


async def check_folder(node, job, record, *, is_touched):
    """Compare the answer about a job's folder with its files. `is_touched`: by the artist."""
    said = await node.transfers.folder_reader.contents(await node.reads.job(job.id))
    if not said.folder:
        return
    main = next(one for one in record.jobs.values() if format_id(one.id) == said.job_id)
    is_completed = (await node.reads.job(main.id)).status is JobStatus.COMPLETED
    is_whole = is_completed and main.plan.overwrites  # else it has skipped some frames
    files = {
        frame: _content(job.folder / frame_path(job, frame))
        for frame in range(1, job.plan.frames + 1)
    }
    versions = {frame: one.job_id for one in said.parts for frame in listed_frames(one.frames)}
    missing, retouched = listed_frames(said.missing), listed_frames(said.retouched)
    for frame, content in files.items():
        picture = record.pictures.get(content)
        details = f"{job.name}: frame {frame} is {picture or content}, but {said}"
        if (frame in missing) != (not content) and (is_whole or content):
            raise Broken("6, a missing frame is misjudged", details)
        if frame in retouched:
            record.counts["retouches that a folder's answer names"] += 1
            if not is_touched:
                raise Broken("6, a frame of the farm is called a retouch", details)
        elif content.startswith(PAINTED) and (is_whole or frame in versions):
            raise Broken("6, a retouch is overlooked", details)
        elif versions.get(frame) and not _has(versions[frame], frame, picture, record, is_touched):
            raise Broken("6, a folder has another version", details)
    record.counts["folders with several versions"] += len(said.parts) > 1
    for video in said.videos:
        _check_video(job, video, files, record, is_touched=is_touched)


def _check_video(job, said, files, record, *, is_touched):
    """After an artist's changes, equal frames may count as others, but never the reverse."""
    video = record.pictures.get(_content(job.folder / "camera" / said.name))
    if video and video.frame:
        return  # the artist has given a frame the video's name
    fits = video is not None and all(
        video.made_from.get(frame_path(job, frame)) == content
        for frame, content in files.items()
        if content
    )
    record.counts["videos that fit" if said.fits else "videos that are outdated"] += 1
    if said.fits != fits and (said.fits or not is_touched):
        raise Broken("6, a video is misjudged", f"{job.name}: {video} is {said}")


def _has(job_id, frame, picture, record, is_touched):
    """Return whether a job has rendered a picture for a frame, or may have kept it."""
    job = next(one for one in record.jobs.values() if format_id(one.id) == job_id)
    while job is not picture.job or picture.frame != frame:
        if frame not in job.plan.keeps or job.plan.earlier not in record.jobs:
            return False
        if is_touched and picture.frame != frame:
            return True  # the artist has copied another frame there, and the job has kept that
        job = record.jobs[job.plan.earlier]
    return True


def _content(path):
    with suppress(FileNotFoundError):
        return path.read_bytes()
    return b""
