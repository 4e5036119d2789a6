"""Finds out where the jobs that a new job waits for deliver their results on this machine."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.ids import parse_id
from flamenco_p2p.rules.files.awaited_results import (
    LIST_PLACE,
    OUTPUT_SETTINGS,
    AwaitedFiles,
    AwaitedJob,
    saved_folders,
)
from flamenco_p2p.rules.files.transfer_mode import (
    OUTPUT_PATH_SETTING,
    is_inside,
    with_forward_slashes,
)
from flamenco_p2p.submit.blend.scan_messages import ANY_JOB, NeededFile


def awaited_ids(job: Mapping[str, Any]) -> list[str]:
    """Return the jobs that a new job waits for; the farm refuses conditions that are invalid."""
    match job:
        case {"conditions": {"after": list(links)}}:
            return [str(link.get("job_id")) for link in links if isinstance(link, dict)]
        case _:
            return []


def wait_for_whole_jobs(
    job: Mapping[str, Any], other_frames: Collection[str], *, is_shared: bool
) -> bool:
    """Let a new job wait for all of the jobs of which it reads other frames; True if that is new.

    In a shared folder, it is unknown which job makes which files.
    """
    links = [
        link
        for link in (job["conditions"]["after"] if awaited_ids(job) else ())
        if isinstance(link, dict) and link.get("by_frame") is True
        if (ANY_JOB if is_shared else str(link.get("job_id"))) in other_frames
    ]
    for link in links:
        link["by_frame"] = False
    return bool(links)


async def find_awaited_jobs(
    farm: FarmClient, ids: Iterable[str], output_folder: Callable[[str], Path | None]
) -> list[AwaitedJob]:
    """Return those of these jobs that deliver their results here. Raises `FarmError`."""
    found = []
    for job_id in filter(parse_id, ids):
        try:
            job, files = await farm.job_now(job_id), await farm.job_files(job_id)
        except FarmSaid as error:
            if error.answered == 404:
                continue
            raise
        home_id = job.get("storage", {}).get("files", {}).get("home_id", "")
        if (root := await asyncio.to_thread(output_folder, home_id)) is None:
            continue
        outputs = files["outputs"]
        awaited = AwaitedJob(
            id=job_id, name=job["name"], root=root.as_posix().encode(errors="surrogateescape"),
            folders=saved_folders(job.get("settings", {}), job["name"]),
            is_delivered=job["status"] == "completed" and outputs["delivered"] >= outputs["files"],
        )  # fmt: skip
        found.append(awaited)
    return found


def awaited_settings(
    settings: Mapping[str, Any], jobs: Sequence[AwaitedJob], own_output: str
) -> list[str]:
    """Return the settings that name results of these jobs, although they are in `own_output`.

    Jobs often share their output folder, but not the folders with their frames.
    """
    frames = with_forward_slashes(str(settings.get(OUTPUT_PATH_SETTING) or f"{own_output}/"))
    own = frames.rpartition("/")[0]
    return [
        value
        for key, value in settings.items()
        if key not in OUTPUT_SETTINGS and isinstance(value, str) and is_inside(value, own_output)
        if any(job.saves_into(value) and not job.saves_into(own) for job in jobs)
    ]


def list_file(listed: Sequence[AwaitedFiles], folder: Path) -> NeededFile:
    """Return the file that tells machines which results to add. `folder`: for it. Blocks."""
    path = folder / LIST_PLACE
    path.write_bytes(msgspec.json.encode(listed))
    return NeededFile.of(path, LIST_PLACE)
