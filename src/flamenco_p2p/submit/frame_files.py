"""The files of the frames of a job that saves where its scene says."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.rules.frames.output_paths import frame_path


def frame_files(settings: Mapping[str, Any]) -> Iterator[tuple[int, Path]]:
    """Yield the files of a job's frames, as far as their names are known before rendering."""
    frames, output = parse_frames(settings["frames"]), settings["render_output_path"]
    lines = (line.partition(" ") for line in str(settings.get("frame_files", "")).splitlines())
    files = [(int(at), f"{settings['render_output_root']}/{name}") for at, _, name in lines]
    extension = "" if settings.get("no_extension") else settings.get("image_file_extension", "")
    for frame in frames:
        first = max((at for at, _ in files if at <= frame), default=0)
        for pattern in [path for at, path in files if at == first] or [output + extension]:
            yield frame, Path(frame_path(pattern, frame))
