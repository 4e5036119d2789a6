"""Split a Blender command line into the arguments that set Blender up, and the requested frames.

A Blender that was set up once can then render other frames, too (see `resident_blender`).
"""

from __future__ import annotations

import ast
from collections.abc import Sequence
from pathlib import PurePosixPath, PureWindowsPath
from typing import Final, NamedTuple

from flamenco_p2p.rules.frames.blender_arguments import render_commands, split_at_script_arguments
from flamenco_p2p.rules.frames.overrides import is_override_script

_SWITCHES: Final = frozenset(
    (
        *("-b", "--background", "-y", "--enable-autoexec", "-Y", "--disable-autoexec", "-noaudio"),
        *("--factory-startup", "--offline-mode", "--online-mode", "--python-use-system-env"),
        *("--disable-crash-handler", "--disable-abort-handler", "--no-native-pixels"),
    )
)
_SCENE: Final = ("-S", "--scene")
_OUTPUT: Final = ("-o", "--render-output")
_FRAMES: Final = ("-f", "--render-frame")
_SCRIPT: Final = "--python-expr"
_WITH_VALUE: Final = frozenset(
    (
        *(*_SCENE, *_OUTPUT, "-F", "--render-format", "-x", "--use-extension", "-E", "--engine"),
        *("-t", "--threads", "-s", "--frame-start", "-e", "--frame-end", "-j", "--frame-jump"),
        *("--gpu-backend", "--python-exit-code", "--log", "--log-level", "--verbose"),
    )
)
_CYCLES_OPTION: Final = "--cycles-"  # after "--": read by Cycles, not by scripts

# Scripts without functions cannot leave anything behind that runs while frames are rendered. The
# first names can do so nevertheless, the other ones depend on what is rendered, or render.
_LASTING_NAMES: Final = frozenset(
    (
        *("handlers", "timers", "driver_namespace", "msgbus", "exec", "eval", "__import__"),
        *("render_init", "filepath", "frame_path", "frame_set", "frame_current", "ops", "argv"),
        *("exit", "quit", "open", "getattr", "setattr", "globals", "vars", "input"),
    )
)
_HARMLESS_MODULES: Final = frozenset(("bpy", "math"))


class FrameRequest(NamedTuple):
    """Frames that a Blender can render that was set up with `setup`.

    `setup`: the arguments after the file, without output path and frames. `script_args`: from "--"
    on. `output`: an absolute path.
    """

    setup: tuple[str, ...]
    output: str
    frames: tuple[int, ...]
    script_args: tuple[str, ...] = ()


def split_frame_request(before: Sequence[str], args: Sequence[str]) -> FrameRequest | None:
    """Return the request in a command line; None if only a Blender of its own can do the same.

    `before` and `args`: the arguments before and after the file. The frames must come last, and
    scripts may only set properties.
    """
    own, script_args = split_at_script_arguments(args)
    options = _parse(own)
    if _parse(before) is None or not options or options[-1][0] not in _FRAMES:
        return None
    if not all(arg.startswith(_CYCLES_OPTION) for arg in script_args[1::2]):
        return None
    names = [option[0] for option in options]
    outputs = [at for at, name in enumerate(names) if name in _OUTPUT]
    if len(outputs) != 1 or sum(name in _FRAMES for name in names) != 1:
        return None
    if any(name in _SCENE for name in names[outputs[0] :]):
        return None  # the output path belongs to another scene
    output = options[outputs[0]][1]
    (command,) = render_commands(own)
    if not command.frames or not _is_absolute(output):
        return None
    setup = [word for at, option in enumerate(options[:-1]) if at != outputs[0] for word in option]
    return FrameRequest(tuple(setup), output, tuple(command.frames), tuple(script_args))


def _parse(args: Sequence[str]) -> list[tuple[str, ...]] | None:
    """Return the options, each with its value; None if one is unknown or has an effect later."""
    options: list[tuple[str, ...]] = []
    words = iter(args)
    for word in words:
        if word in _SWITCHES:
            options.append((word,))
            continue
        value = next(words, None)
        known = word in _WITH_VALUE or word in _FRAMES or word == _SCRIPT
        if not known or value is None or (word == _SCRIPT and not only_sets_up(value)):
            return None
        options.append((word, value))
    return options


def _is_absolute(path: str) -> bool:
    if path.startswith("//"):  # relative to the .blend
        return False
    return PurePosixPath(path).is_absolute() or PureWindowsPath(path).is_absolute()


def only_sets_up(code: str) -> bool:
    """Return whether a script only changes Blender's data before the first frame."""
    if is_override_script(code):
        return True
    try:
        nodes = list(ast.walk(ast.parse(code)))
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return False
    for node in nodes:
        match node:
            case ast.Import(names=names):
                if not all(one.name in _HARMLESS_MODULES for one in names):
                    return False
            case ast.Name(id=name) | ast.Attribute(attr=name):
                if name in _LASTING_NAMES:
                    return False
            case (
                ast.ImportFrom()
                | ast.FunctionDef()
                | ast.AsyncFunctionDef()
                | ast.ClassDef()
                | ast.Lambda()
            ):
                return False
            case _:
                pass
    return True
