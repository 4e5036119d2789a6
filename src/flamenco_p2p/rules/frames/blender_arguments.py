"""Find out which frames a Blender command line renders, and which files it writes.

Options are read in order, as Blender does. Frames that only the blend file defines are unknown.
Suffixes of stereo views and the `{…}` templates of Blender 5 are not handled here.
"""

import re
from collections.abc import Iterable, Iterator, KeysView, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

import msgspec
from msgspec import Struct

from flamenco_p2p.common.formats.image_names import IMAGE_EXTENSION
from flamenco_p2p.common.frames.frame_grammar import MAX_FRAMES
from flamenco_p2p.common.frames.output_files import DEFAULT_FRAME_DIGITS, frame_path
from flamenco_p2p.rules.frames.frame_ranges import InvalidFrames, format_frames, parse_frames

_MAX_PLAIN_DIGITS: Final = 10  # Shorter frame numbers are always valid, and need no parser.
_OPTIONS: Final = {
    flag: name
    for name, *flags in (
        ("scene", "-S", "--scene"),
        ("animation", "-a", "--render-anim"),
        ("output", "-o", "--render-output"),
        ("format", "-F", "--render-format"),
        ("extension", "-x", "--use-extension"),
        ("start", "-s", "--frame-start"),
        ("end", "-e", "--frame-end"),
        ("step", "-j", "--frame-jump"),
        ("frames", "-f", "--render-frame"),
    )
    for flag in flags
}

VIDEO_FRAMES: Final = " (farm frames)"
"""The suffix of the folder that holds a video's frames until the video has been made."""
_DIGITS: Final = re.compile("[0-9]{1,18}")
_EXTENSION: Final = re.compile(r"\.[A-Za-z]\w{0,3}$")
# This matches what a stereo view appends to a frame's file name. A suffix that begins with a digit
# or has a long number belongs to a render pass instead.
_VIEW_SUFFIX: Final = re.compile("(?![0-9]|.*[0-9]{4}).*")


class RenderCommand(NamedTuple):
    options: Mapping[str, str]  # These are the options in effect when the command is reached.
    frames: Sequence[int]  # This is empty if the frames depend on the scene's own range.


def render_commands(args: Sequence[str]) -> Iterator[RenderCommand]:
    """Yield the render commands in `args`, the arguments after the blend file."""
    options: dict[str, str] = {}
    words = iter(split_at_script_arguments(args)[0])
    for word in words:
        if (name := _OPTIONS.get(word)) is None:
            continue
        if name == "animation":
            yield RenderCommand(dict(options), _animation_frames(options))
        else:
            options[name] = next(words, "")
            if name == "frames":
                yield RenderCommand(dict(options), _listed_frames(options[name]))


def split_at_script_arguments(args: Sequence[str]) -> tuple[Sequence[str], Sequence[str]]:
    at = args.index("--") if "--" in args else len(args)
    return args[:at], args[at:]


def _listed_frames(text: str) -> Sequence[int]:
    """Return the frames that follow `-f`; () if they are invalid or relative to the scene."""
    if text.isdecimal() and text.isascii() and len(text) < _MAX_PLAIN_DIGITS:
        return (int(text),)  # This is a fast path, as the web page may request 100,000 tasks.
    if "+" in text:
        return ()
    try:
        return parse_frames(text)
    except InvalidFrames:
        return ()


def _animation_frames(options: Mapping[str, str]) -> Sequence[int]:
    try:
        start, end = int(options["start"]), int(options["end"])
        frames = range(start, end + 1, int(options.get("step", "1")))
    except KeyError, ValueError:
        return ()
    return frames if len(frames) <= MAX_FRAMES else ()


class _Parameters(Struct, frozen=True):
    args: Any = None
    exe: Any = ""
    exeArgs: Any = ""  # noqa: N815 - its name in job types
    blendfile: Any = ""


class _Command(Struct, frozen=True):
    name: str
    parameters: _Parameters


_commands: Final = msgspec.json.Decoder(tuple[_Command, ...])


class FileRenderCommand(NamedTuple):
    command: RenderCommand
    program: str
    program_args: str
    blendfile: str


def render_commands_of_task(commands: bytes) -> Iterator[FileRenderCommand]:
    """Yield a task's render commands. `commands` is the JSON text that the job type has made."""
    if b'"blender-render"' not in commands:
        return
    try:
        parsed = _commands.decode(commands)
    except msgspec.DecodeError:
        return
    for command in parsed:
        args, exe, exe_args, blendfile = msgspec.structs.astuple(command.parameters)
        if command.name == "blender-render" and isinstance(args, list):
            for one in render_commands([str(arg) for arg in args]):
                yield FileRenderCommand(one, str(exe), str(exe_args or ""), str(blendfile))


def frames_of_task(commands: bytes) -> str:
    """Return the frames that a task's commands render, as text; "" if none are known."""
    return _frames_text(render_commands_of_task(commands))


def _frames_text(commands: Iterable[FileRenderCommand]) -> str:
    frames = {frame for one in commands for frame in one.command.frames}
    return str(next(iter(frames))) if len(frames) == 1 else format_frames(frames)


class FrameNames(NamedTuple):
    """Finds out from a file's name which of a task's frames the file shows.

    `frames` are the task's frames as text, or "" if they are unknown.
    """

    frames: str
    patterns: tuple[str, ...] = ()  # These are Blender's output names, such as "shot_####".

    @classmethod
    def of_task(cls, commands: bytes) -> FrameNames:
        parsed = [*render_commands_of_task(commands)]
        paths = (one.command.options.get("output") for one in parsed)
        names = (re.split(r"[/\\]", IMAGE_EXTENSION.sub("", path))[-1] for path in paths if path)
        return cls(_frames_text(parsed), tuple(names))

    def frame_in_path(self, path: str) -> int | None:
        return self.frame_of(re.split(r"[/\\]", path)[-1])

    def frame_of(self, name: str) -> int | None:
        """Return the frame in a file's name, which may have other numbers before and after it."""
        stem = IMAGE_EXTENSION.sub("", name)
        numbers = _DIGITS.findall(stem)
        if not self.frames:
            return int(numbers[-1]) if numbers else None
        endings = {int(digits[at:]) for digits in numbers for at in range(len(digits))}
        for frame in endings & _ordered_frames(self.frames):
            for own in (frame_path(pattern, frame) for pattern in self.patterns):
                if stem.startswith(own) and _VIEW_SUFFIX.fullmatch(stem, len(own)):
                    return frame
        # The file is a render pass, or a script has named it. Prefer the last number in its name
        # that has at least four digits.
        numbers = _DIGITS.findall(_EXTENSION.sub("", stem))[::-1]
        likely = sorted(numbers, key=lambda digits: len(digits) < DEFAULT_FRAME_DIGITS)
        found = (frame_in_name(digits, self.frames) for digits in likely)
        return next((frame for frame in found if frame is not None), None)


@lru_cache(maxsize=4)  # A long video looks up the same frames for each of its files.
def _ordered_frames(frames: str) -> KeysView[int]:
    return dict.fromkeys(parse_frames(frames)).keys()


def frame_in_name(digits: str, frames: str) -> int | None:
    """Return the frame that a number in a file's name means; None if the task does not render it.

    `frames` are the task's frames, or "" if they are unknown. Blender appends at least four digits
    to a name, which may end in digits itself.
    """
    if not frames or int(digits) in (numbers := _ordered_frames(frames)):
        return int(digits)
    return next(
        (one for one in numbers if digits.endswith(f"{one:0{DEFAULT_FRAME_DIGITS}d}")), None
    )


def expected_image_paths(pattern: str, frames: Iterable[int]) -> dict[int, str]:
    """Return the path of each frame's image, without the extension that Blender adds."""
    return {frame: IMAGE_EXTENSION.sub("", frame_path(pattern, frame)) for frame in frames}


def is_frame_of_video(path: str) -> bool:
    """Return whether a result is only kept until its video is made. `path` has forward slashes."""
    return path.rpartition("/")[0].endswith(VIDEO_FRAMES)
