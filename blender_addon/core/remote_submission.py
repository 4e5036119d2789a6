"""Submits a scene through a node on another machine, if there is none on this one.

The scene travels as one file with everything packed. The frames stay on the farm until the add-on
fetches them; see `results`.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from . import answers
from .background import ProgressReporter
from .errors import FarmError
from .farm_client import FarmClient

RESULTS_FOLDER = "output.folder"  # in a job's metadata: where this machine saves its results
PACKING_LIMIT_S = 1800.0
_SCRIPT = Path(__file__).parents[1] / "ui" / "packed_copy.py"
_INVALID = re.compile(r'[<>:;"|?*\\{}\x00-\x1f\x7f]')
_START_HERE = "Start flamenco-p2p on this machine, which copies all files."


def packed_job(
    client: FarmClient,
    job: dict[str, Any],
    blender: str,
    reporter: ProgressReporter[answers.Submission],
) -> dict[str, Any]:
    """Upload a job's scene, and return the job for the farm. Raises `FarmError`.

    `blender`: the program that packs the scene.
    """
    settings = dict(job["settings"])
    scene = str(settings["blendfile"])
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
        storage = {**_content_of(manifest), "files": 1, "total_bytes": entry["size"]}
    output = str(settings.get("render_output_root") or "")
    settings = _portable(settings, {scene: f"{{checkout}}/{packed.name}"}, output)
    if settings.get("skipped_frames"):
        settings["fps"] = 0  # no preview video: it would lack these frames, which stay here
    metadata = {**job["metadata"], RESULTS_FOLDER: output}
    return {**job, "settings": settings, "metadata": metadata, "storage": {"files": storage}}


def _pack(blender: str, scene: str, target: Path) -> None:
    command = [blender, "-b", "--factory-startup", scene, "--python-exit-code", "1"]
    try:
        done = subprocess.run(  # noqa: S603 -- the artist's own Blender
            [*command, "--python", str(_SCRIPT), "--", str(target)],
            capture_output=True, text=True, timeout=PACKING_LIMIT_S, check=True,
            encoding="utf-8", errors="replace",
        )  # fmt: skip
    except (OSError, subprocess.SubprocessError) as error:
        raise FarmError("Blender could not pack the scene.", _START_HERE) from error
    listed = next(line for line in reversed(done.stdout.splitlines()) if line.startswith("["))
    if outside := json.loads(listed):
        name = Path(outside[0]).name
        raise FarmError(f"“{name}” cannot be packed into the scene.", _START_HERE)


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
