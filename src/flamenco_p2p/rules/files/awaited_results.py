"""Decide which results of earlier jobs are added to the checkout of a job that waits for them.

A scene may read files that another job has yet to deliver. The checkout then lists these files in
`LIST_PLACE`, and each machine adds them before a task starts.
"""

import posixpath
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final
from urllib.parse import parse_qsl

import msgspec
from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.files import Blob, OutputFile
from flamenco_p2p.farm.ids import JobId, parse_id
from flamenco_p2p.rules.files.transfer_mode import (
    OUTPUT_PATH_SETTING,
    OUTPUT_ROOT_SETTING,
    OUTPUTS_REFERENCE,
    is_inside,
)

LIST_PLACE: Final = ".awaited-results.json"
OUTPUT_SETTINGS: Final = (OUTPUT_PATH_SETTING, OUTPUT_ROOT_SETTING, "video_folder")


class AwaitedJob(Struct, frozen=True, kw_only=True):
    """A job that a new job waits for, and that delivers its results to this machine."""

    id: str
    name: str
    root: bytes  # This is the job's output folder, written with forward slashes.
    # The job saves into these folders below `root`; the tuple is empty if they are unknown. Each
    # folder includes its subfolders, except "" for `root` itself, which may hold a whole project.
    folders: tuple[str, ...]
    is_delivered: bool = False  # All results have arrived, though people may have moved them since.

    @property
    def path(self) -> str:
        return self.root.decode(errors="surrogateescape").rstrip("/")

    def saves_into(self, folder: str) -> bool:
        return self.among_results(folder) is not None

    def among_results(self, folder: str) -> str | None:
        """Return a folder's path below the job's output folder; None if no results go there."""
        for one in self.folders or ("",):
            start = f"{self.path}/{one}".rstrip("/")
            below = folder[len(start) :]
            if is_inside(folder, start) and (one or not below or not self.folders):
                return (one + below).strip("/")
        return None


class AwaitedFiles(Struct, frozen=True, kw_only=True):
    """Results of another job that a scene reads."""

    job_id: str
    job_name: str
    folder: str  # This path is relative to the other job's output folder.
    place: str  # The files go into this folder of the checkout.
    names: str  # This regular expression matches the files' paths below `folder`.
    # This is the name of the files in error messages. It is empty if frames can do without them.
    needed: str = ""
    # If this is true, the checkout has the files already. Only re-rendered frames replace them.
    only_newer: bool = False

    @property
    def job(self) -> JobId:
        return JobId(parse_id(self.job_id) or b"")


def saved_folders(settings: Mapping[str, Any], name: str = "") -> tuple[str, ...]:
    """Return the folders into which a job saves, relative to its output folder."""
    frames, video = (str(settings.get(key) or "") for key in (OUTPUT_PATH_SETTING, "video_folder"))
    folders = [
        folder.removeprefix(OUTPUTS_REFERENCE).strip("/")
        for folder in (posixpath.dirname(frames), video)
        if is_inside(folder, OUTPUTS_REFERENCE)
    ]
    for _, folder in parse_qsl(str(settings.get("node_folders") or "")):
        folders.append("" if folder == "." else folder)
    folders += map(posixpath.dirname, str(settings.get("other_files") or "").splitlines())
    for line in str(settings.get("frame_files") or "").splitlines():
        folders.append(posixpath.dirname(line.partition(" ")[2]))

    def before_variables(folder: str) -> str:
        """Cut a path before its first `{variable}`. Braces in the job's name are no variable."""
        at = folder.replace(name, "_" * len(name)).find("{")
        return folder if at < 0 else posixpath.dirname(folder[:at])

    return tuple(dict.fromkeys(map(before_variables, folders)))


def read_list(content: bytes) -> list[AwaitedFiles]:
    try:
        listed = msgspec.json.decode(content, type=list[AwaitedFiles])
        for one in listed:
            re.compile(one.names)
    except msgspec.DecodeError, UnicodeError, re.error:
        raise Refused(
            f"The job's file “{LIST_PLACE}” is damaged.", remedy="Submit the job again."
        ) from None
    return listed


def place_results(
    listed: Iterable[AwaitedFiles], results: Sequence[OutputFile]
) -> Iterator[tuple[str, Blob]]:
    """Yield the results of another job that a scene reads, each with its path in the checkout."""
    for files in listed:
        for result in results:
            if name := _matching_name(result.path, files.folder, files.names):
                yield posixpath.join(files.place, name), result.blob


def require_files(files: AwaitedFiles, places: Iterable[str], *, by_frame: bool) -> None:
    """Raise `Refused` if frames need `files`, but none of them is among the checkout's `places`."""
    if not files.needed or any(_matching_name(one, files.place, files.names) for one in places):
        return
    remedy = "Correct the path in the scene, or submit this job again once the files are there."
    if by_frame:
        remedy = "If it belongs to other frames, let this job wait for the whole of that one."
    raise Refused(
        f"The job “{files.job_name}” has not made {files.needed}"
        f"{' for these frames' if by_frame else ', or was deleted'}.",
        remedy=remedy,
    )


def _matching_name(path: str, folder: str, names: str) -> str:
    """Return a path relative to `folder` if that matches the pattern `names`; otherwise ""."""
    start = f"{folder}/" if folder else ""
    name = path[len(start) :] if path.startswith(start) else ""
    return name if name and re.fullmatch(names, name, re.DOTALL) else ""
