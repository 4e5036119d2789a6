"""Faults that the program has had or could have. Planted, they show that the laws can break."""

import shutil
from collections.abc import Callable
from contextlib import AbstractContextManager, contextmanager
from typing import NamedTuple
from unittest.mock import AsyncMock, patch

from flamenco_p2p.common.results import file_operations, writer
from flamenco_p2p.common.results.ledger import SharedLedger
from flamenco_p2p.common.results.writer import Writer
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK
from flamenco_p2p.farm.job_decisions import NoteSetRequest
from flamenco_p2p.manager.work.lost_attempts import LostAttempts
from flamenco_p2p.rules.frames.frame_count import FrameShares, frame_shares
from flamenco_p2p.rules.frames.frame_state import IfTaken
from flamenco_p2p.rules.jobs import job_views
from flamenco_p2p.rules.jobs.status import job_status
from flamenco_p2p.store import farm_state, frame_count, rows
from flamenco_p2p.store.apply import jobs, kept, tasks
from flamenco_p2p.store.local.output_folders import Contents
from flamenco_p2p.store.reads import files
from flamenco_p2p.transfers.folder_contents.observers import DeliveredFiles, SharedFiles
from flamenco_p2p.transfers.stalls import StallDetector


class Mutant(NamedTuple):
    """`law`: how its failure begins. `seed`: a run that finds it; `--mutants` looks for one."""

    planted: Callable[[], AbstractContextManager]
    law: str
    seed: int


def _completed_first(**facts):
    return job_status(**facts | {"may_complete": True})


def _tasks_instead_of_twins(job_tasks):
    job_tasks = [*job_tasks]
    added = [frames for no, _, frames, _ in job_tasks if frames and no >= FIRST_ADDED_TASK]
    has_twins = len(added) > len({*added})
    return FrameShares(0, "frame", 0, {}, 0) if has_twins else frame_shares(job_tasks)


@contextmanager
def _without_closing_strays():
    with (
        patch.object(LostAttempts, "close_strays", AsyncMock()),
        patch.object(tasks, "_end_stray_attempts", lambda *_: None),
    ):
        yield


def _replace_without_look(_writer, new, target, *_):
    file_operations.replace(new, target)
    return True


def _writing_through_links():
    real = Writer.put_in_place

    def put_in_place(self, new, target, **options):
        if not target.is_symlink():
            return real(self, new, target, **options)
        shutil.copyfile(new, target)
        return None

    return patch.object(Writer, "put_in_place", put_in_place)


def _taking_the_first_name():
    real = writer._reserve_backup

    def reserve(path, ending):
        path.with_name(f"{path.name}.{ending}").unlink(missing_ok=True)
        return real(path, ending)

    return patch.object(writer, "_reserve_backup", reserve)


MUTANTS = {
    "a later resume of a set loses": Mutant(
        lambda: patch.dict(farm_state.HANDLERS, {NoteSetRequest: lambda *_: None}),
        "1, a job is paused, not done", 13,
    ),
    "a job that was canceled last is done": Mutant(
        lambda: patch.object(rows, "job_status", _completed_first),
        "1, a job is completed, not canceled", 4,
    ),
    "a canceled job replaces good frames": Mutant(
        lambda: patch.object(files, "if_taken", lambda _: IfTaken.REPLACE), "2,", 18
    ),
    "a frame that both parts have added is two": Mutant(
        lambda: patch.object(frame_count, "frame_shares", _tasks_instead_of_twins),
        "3, frames are miscounted", 8,
    ),
    "a video keeps the pictures that have lost": Mutant(
        lambda: patch.object(tasks, "input_pictures", lambda *_: b""), "3, page and video", 25
    ),
    "a failed check discards no frame": Mutant(
        lambda: patch.object(kept, "disproved", lambda *_: ()), "3, frames are kept after", 11
    ),
    "a merge leaves attempts open": Mutant(_without_closing_strays, "4, an attempt", 10),
    "a job is done before its frames have arrived": Mutant(
        lambda: patch.object(job_views, "delivered_summary", lambda *_: None),
        "4, a job hides that its results", 23,
    ),
    "a job renders on a machine that cannot get its files": Mutant(
        lambda: patch.object(StallDetector, "note_failure", lambda *_: None),
        "4, a job hides that a worker", 31,
    ),
    "the writer trusts any file": Mutant(
        lambda: patch.object(Writer, "is_farms", lambda *_: True), "5, a painting", 1_000_000
    ),
    "the writer does not look again before it renames": Mutant(
        lambda: patch.object(Writer, "_replace", _replace_without_look),
        "5, a painting", 1_000_065,
    ),
    "a kept retouch counts as the farm's": Mutant(
        lambda: patch.object(Contents, "add_retouches", lambda *_: None),
        "5, a painting", 1_000_039,
    ),
    "a backup takes no free name": Mutant(_taking_the_first_name, "5, a painting", 1_000_002),
    "a result is written through a link": Mutant(
        _writing_through_links, "5, a painting", 1_000_002
    ),
    "a shared folder forgets what the farm has made": Mutant(
        lambda: patch.object(SharedLedger, "add_made", lambda *_: None),
        "5, a frame of the farm", 1_000_048,
    ),
    "a removed version frees its number": Mutant(
        lambda: patch.object(jobs, "retire_number", lambda *_: None),
        "6, a number returns", 1_000_075,
    ),
    "a folder has what was last delivered to it": Mutant(
        lambda: patch.object(DeliveredFiles, "_is_persons", lambda *_, **__: False),
        "6, a retouch is overlooked", 1_000_001,
    ),
    "a video in a shared folder always fits": Mutant(
        lambda: patch.object(SharedFiles, "shows", lambda *_: True), "6, a video", 1_000_012
    ),
}  # fmt: skip
