"""Find the files in a shared folder that a task overwrites."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p.common.frames.output_files import frame_extension, frame_path, overwritten_files
from flamenco_p2p.rules.files.transfer_mode import is_inside, with_forward_slashes
from flamenco_p2p.rules.frames.blender_arguments import RenderCommand, render_commands
from flamenco_p2p.rules.jobs.worker_commands import IS_FINAL_PARAMETER, VIDEO_COMMAND

_SKIPS_FRAMES: Final = re.compile(r"\.use_overwrite( *= *[\w.]+)*? *= *False\b")


class Overwritten(NamedTuple):
    """The files that a task will overwrite.

    With `are_saved_last`, all of them are saved just before the task ends.
    """

    paths: Sequence[str] = ()
    are_saved_last: bool = False


def overwritten_by_task(
    commands: bytes, settings: Mapping[str, Any], shared_folders: Sequence[str]
) -> Overwritten:
    """Return the files in shared folders that a task overwrites, as far as its commands tell.

    All variables in the commands must be replaced already. Files outside the shared folders are
    left out, as such a path may name another file on each machine.
    """
    paths: list[str] = []
    steps = 0
    for command in msgspec.json.decode(commands):
        match command:
            case {"name": "blender-render", "parameters": {"args": list(words)}}:
                args = [*map(str, words)]
                overwrites = not any(map(_SKIPS_FRAMES.search, args))
                for render in render_commands(args):
                    paths += _files_of_render(render, {**settings, "overwrite": overwrites})
                    steps += max(1, len(render.frames))
            case {"name": name, "parameters": dict(values)} if name == VIDEO_COMMAND:
                # For a final video, every worker sets an existing file aside by itself.
                if not values.get(IS_FINAL_PARAMETER):
                    paths += (str(values.get("outputFile")), *overwritten_files(settings, ()))
                steps += 1
            case _:
                steps += 1
    shared = (path for path in dict.fromkeys(paths) if _is_in_any(path, shared_folders))
    return Overwritten([*shared], are_saved_last=steps == 1)


def _files_of_render(render: RenderCommand, settings: Mapping[str, Any]) -> Iterator[str]:
    own = {**settings, "render_output_path": render.options.get("output")}
    videos = overwritten_files(own, ())
    yield from (path for path in overwritten_files(own, render.frames) if path not in videos)
    has_previews = settings.get("has_previews") and frame_extension(settings) == ".exr"
    if has_previews and settings["overwrite"] and (output := render.options.get("output")):
        yield from (f"{frame_path(output, frame)}.jpg" for frame in render.frames)


def _is_in_any(path: str, folders: Iterable[str]) -> bool:
    leads_up = ".." in with_forward_slashes(path).split("/")
    return not leads_up and any(is_inside(path, folder) for folder in folders)
