"""Opens a job's output folder, and finds the newest frame in it. Both may block for long."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from .errors import FarmError

PICTURES = {
    *(".png", ".jpg", ".jpeg", ".exr", ".tif", ".tiff", ".webp", ".avif", ".bmp", ".tga"),
    *(".hdr", ".dpx", ".cin", ".jp2", ".j2c", ".rgb"),
}


def frames_folder(settings: Mapping[str, Any], output_folder: str) -> str:
    """Return the folder of a job's frames on this machine; "" if it is unknown or elsewhere.

    If the farm copies the job's files, `output_folder` is the folder to which it delivers results.
    """
    path = settings.get("render_output_path")
    if not isinstance(path, str):
        return output_folder
    folder = settings.get("video_folder") or os.path.dirname(path)  # noqa: PTH120
    folder = folder.replace("{outputs}", output_folder, 1) if output_folder else folder
    return output_folder if folder.startswith("{") else folder


def open_folder(path: str) -> None:
    """Open a folder in the file manager. If it does not exist, open its nearest existing parent."""
    folder = next((one for one in (Path(path), *Path(path).parents) if one.is_dir()), None)
    if folder is None:
        raise FarmError(f"The folder {path} does not exist.")
    try:
        if sys.platform == "win32":
            os.startfile(folder)  # noqa: S606 -- a folder
        else:
            program = "open" if sys.platform == "darwin" else "xdg-open"
            subprocess.run([program, str(folder)], check=True, capture_output=True)  # noqa: S603
    except (OSError, subprocess.CalledProcessError) as error:
        raise FarmError(
            f"The file manager could not be started. The folder is {folder}."
        ) from error


def newest_frame(folder: str, pattern: str = "", results: Sequence[Mapping[str, Any]] = ()) -> str:
    """Return the most recently saved picture in a folder or below it; "" if there is none.

    `pattern` is the path of a job's frames, with `#` for digits. With a pattern, only matching
    files directly in `folder` count. Frames of the job's other versions match it too, so if the
    job's `results` are given, only those files count.
    """
    delivered = (one for one in results if one.get("home") and not one.get("replaced"))
    paths = [Path(one.get("saved_as") or one["path"]) for one in delivered]
    own = {path.name: path.parts for path in paths}
    name_of_frames = re.compile(
        re.sub("#+", "[0-9]+", re.escape(os.path.basename(pattern)).replace(r"\#", "#"))  # noqa: PTH119
    )
    newest = (0.0, "")
    for place, folders, names in os.walk(folder):
        if pattern:
            folders.clear()
        for name in filter(name_of_frames.match, names):
            is_picture = os.path.splitext(name)[1].lower() in PICTURES  # noqa: PTH122 -- many names
            is_own = name in own and Path(place, name).parts[-len(own[name]) :] == own[name]
            if is_picture and (is_own or not results):
                path = os.path.join(place, name)  # noqa: PTH118
                with suppress(OSError):
                    newest = max(newest, (os.stat(path).st_mtime, path))  # noqa: PTH116
    return newest[1]
