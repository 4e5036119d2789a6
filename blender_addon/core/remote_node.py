"""Uploads a scene and downloads its results, if the farm's node is on another machine.

The scene is sent as one file with everything packed. The frames stay on the farm until the add-on
fetches them.
"""

from __future__ import annotations

import errno
import hashlib
import json
import os
import re
import secrets
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from operator import itemgetter
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple

from flamenco_p2p.common.formats.windows_names import escaped
from flamenco_p2p.common.protocol.lines import NOT_PACKED
from flamenco_p2p.common.results.writer import Writer
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.in_blender.submission.scene_output import VIDEO_FRAMES

from . import answers
from .answers import Job, Notice
from .background import Background, ProgressReporter
from .errors import FarmError, NodeUnreachable
from .farm_client import FarmClient
from .own_node import read_setup

# This key in a job's metadata names the folder in which the add-on saves the job's results.
RESULTS_FOLDER = "output.folder"
PACKING_LIMIT_S = 1800.0
_INVALID = re.compile(r'[<>:;"|?*\\{}\x00-\x1f\x7f]')
# The keys are paths of uploaded .blend files. Each value has the file's name on the farm, and a
# reference to its manifest.
Uploads = dict[str, tuple[str, dict[str, Any]]]


def packed_job(
    client: FarmClient,
    job: dict[str, Any],
    blender: str,
    reporter: ProgressReporter[answers.Submission],
    uploads: Uploads,
) -> dict[str, Any]:
    """Pack and upload a job's scene, and return the job with paths that are valid on the farm.

    `blender` is the executable that packs the scene. `uploads` remembers the scenes that earlier
    jobs of the same set have uploaded. Raises `FarmError`.
    """
    settings = dict(job["settings"])
    scene = str(settings["blendfile"])
    if scene not in uploads:
        uploads[scene] = _upload(client, scene, blender, reporter)
    name, storage = uploads[scene]
    output = str(settings.get("render_output_root") or "")
    settings = _portable(settings, {scene: f"{{checkout}}/{name}"}, output)
    if settings.get("skipped_frames"):
        # This turns off the preview video. It would lack the frames that the job skips because they
        # exist already, as only this machine has them.
        settings["fps"] = 0
    metadata = {**job["metadata"], RESULTS_FOLDER: output}
    return {**job, "settings": settings, "metadata": metadata, "storage": {"files": storage}}


def _upload(
    client: FarmClient, scene: str, blender: str, reporter: ProgressReporter[answers.Submission]
) -> tuple[str, dict[str, Any]]:
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-") as folder:
        packed = Path(folder) / (_INVALID.sub("_", Path(scene).name) or "scene.blend")
        _pack(blender, scene, packed)
        reporter.report(answers.Submission(state="storing"))
        entry = {"path": packed.name, **_content_of(packed)}
        manifest = Path(folder) / "manifest"
        header = {"files": 1, "size": entry["size"], "version": 1}
        manifest.write_text(
            "".join(json.dumps(line, ensure_ascii=False) + "\n" for line in (header, entry)),
            encoding="utf-8",
            newline="\n",
        )
        for file in (packed, manifest):
            client.upload(str(file), **_content_of(file))
            reporter.check_stopped()
        return packed.name, {**_content_of(manifest), "files": 1, "total_bytes": entry["size"]}


def _pack(blender: str, scene: str, target: Path) -> None:
    command = [blender, "-b", "--factory-startup", scene, "--python-exit-code", "1"]
    try:
        done = subprocess.run(  # noqa: S603 -- the artist's own Blender
            [*command, *call_arguments(calls.save_packed_copy, str(target))],
            capture_output=True, text=True, timeout=PACKING_LIMIT_S, check=True,
            encoding="utf-8", errors="replace",
        )  # fmt: skip
    except (OSError, subprocess.SubprocessError) as error:
        raise FarmError("Blender could not pack the scene.", _start_here(blender)) from error
    listed = next(line for line in done.stdout.splitlines() if line.startswith(NOT_PACKED))
    if outside := json.loads(listed.removeprefix(NOT_PACKED)):
        name = Path(outside[0]).name  # Blender lists a disk cache with an empty path.
        what = f"“{name}”" if name else "The disk cache of a simulation"
        raise FarmError(f"{what} cannot be packed into the scene.", _start_here(blender))


def _start_here(blender: str) -> str:
    if read_setup(blender).obstacle is None:
        return "Press “Add This Machine to the Farm”: its node copies all files."
    return "Press “Get a Node for This Machine”: a node copies all files."


def _content_of(path: Path) -> dict[str, Any]:
    sha = hashlib.sha256()
    with path.open("rb") as file:
        while piece := file.read(1 << 20):
            sha.update(piece)
    return {"sha": sha.hexdigest(), "size": path.stat().st_size}


def _portable(settings: Mapping[str, Any], files: Mapping[str, str], output: str) -> dict[str, Any]:
    """Return the settings with paths that are valid on every machine."""

    def portable(value: Any) -> Any:
        if not isinstance(value, str) or value in files:
            return files.get(value, value)
        start = output.rstrip("/\\")
        if output and os.path.normcase(f"{value}/").startswith(os.path.normcase(f"{start}/")):
            return "{outputs}" + value[len(start) :].replace("\\", "/")
        return value

    return {key: portable(value) for key, value in settings.items()}


class _Fetched(NamedTuple):
    """How many of a job's results remain to be downloaded.

    `progress` is the job's progress at the time of that count. `trouble` is a sentence on the last
    failure, or "".
    """

    progress: tuple[int, str] = (0, "")
    missing: int = 0
    trouble: str = ""


class Results:
    """Downloads the results of jobs from a node on another machine.

    The downloads run in a thread of their own, so that the panel stays up to date.
    """

    def __init__(self) -> None:
        self._work: Background[None, None] | None = None
        self._fetched: defaultdict[str, _Fetched] = defaultdict(_Fetched)  # The keys are job ids.
        self.is_behind = False

    def update(self, client: FarmClient, rows: Sequence[Job]) -> tuple[Job, ...]:
        """Start downloading new results, and return the jobs with their counts of missing files.

        No second download starts while one is running.
        """
        due = [] if client.node.is_here else [*filter(self._is_due, _jobs_in(*rows))]
        self.is_behind = bool(due)
        if due and (self._work is None or self._work.done):
            self._work = Background("fetches results", lambda _: self._fetch(client, due), None)
        return tuple(self._with_missing(row, due) for row in rows)

    def _is_due(self, job: Job) -> bool:
        known = self._fetched[job.id]
        is_behind = known.progress != _progress(job) or known.missing > 0
        return is_behind and bool(job.metadata.get(RESULTS_FOLDER))

    def _with_missing(self, row: Job, due: Sequence[Job]) -> Job:
        states = [self._fetched[one.id] for one in _jobs_in(row) if one in due]
        if not (missing := sum(one.missing for one in states)):
            return row
        trouble = max(one.trouble for one in states)
        notices = [Notice(topic="delivery", severity="error", details=trouble)] if trouble else []
        return replace(row, undelivered=missing, notices=(*row.notices, *notices))

    def _fetch(self, client: FarmClient, jobs: Sequence[Job]) -> None:
        for job in jobs:
            folder, trouble = Path(job.metadata[RESULTS_FOLDER]), self._fetched[job.id].trouble
            left = _unsaved(client.outputs(job.id), folder)
            missing, failure = len(left), ""
            for url, target in left:
                self._fetched[job.id] = _Fetched(_progress(job), missing, trouble)
                try:
                    _save(client, url, target)
                    missing -= 1
                # The other files are still tried, as perhaps only the machine with this file is
                # off.
                except (FarmError, OSError) as error:
                    failure = _trouble_text(error, folder)
                    if isinstance(error, NodeUnreachable):
                        break
                # Once a file was tried, stop showing the error from the previous `_fetch`.
                trouble = failure
            self._fetched[job.id] = _Fetched(_progress(job), missing, failure)


def _progress(job: Job) -> tuple[int, str]:
    return job.steps, job.ended


def _jobs_in(*rows: Job) -> list[Job]:
    return [one for row in rows for one in row.members or [row]]


def _unsaved(outputs: Iterable[Mapping[str, Any]], folder: Path) -> list[tuple[str, Path]]:
    """Return the URL and the local path of each result that is not in the folder yet."""
    found = []
    for output in sorted(outputs, key=itemgetter("at")):
        path = PurePosixPath(output["path"])
        if path.is_absolute() or ".." in path.parts:
            continue  # A result must never be written outside of the output folder.
        if path.parent.name.endswith(VIDEO_FRAMES):
            # These frames only serve to make a video, and Blender itself would not leave them.
            continue
        target = folder / (escaped(str(path)) if os.name == "nt" else path)
        with suppress(OSError):
            if target.stat().st_mtime * 1000 >= output["at"]:
                continue
        found.append((output["url"], target))
    return found


def _save(client: FarmClient, url: str, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    # `mkstemp` would make the file private. The name has no leading dot, since Samba may keep such
    # a file hidden after its rename.
    part = target.with_name(f"{secrets.token_hex(4)}.part")
    try:
        with part.open("xb") as file:
            client.download(url, file)
        Writer.for_shared(target.parent).put_in_place(part, target)
    except BaseException:
        part.unlink(missing_ok=True)
        raise


def _trouble_text(error: FarmError | OSError, folder: Path) -> str:
    # The client reports a full disk during a download as a broken connection.
    cause = error.__cause__
    if isinstance(cause, OSError) and cause.errno in (errno.ENOSPC, errno.EDQUOT):
        error = cause
    if isinstance(error, OSError):
        return f"Results cannot be saved in “{folder}”: {error.strerror}."
    return f"Results cannot be fetched. {error}"
