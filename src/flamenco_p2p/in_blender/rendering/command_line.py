"""Execute Blender's command line in the Python package `bpy`, or in a Blender that is open already.

It is started as `python embedded_blender.py -b file.blend …`, and prints Blender's messages.
Arguments about windows, logging and debugging are ignored. Blender continues after a missing scene,
an unknown format, an invalid frame number or a failed script; this ends with status 1.
"""

from __future__ import annotations

import os
import sys
import time
import traceback
import types
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import Any, NoReturn

import bpy

from ..console import print_lines
from ..scene import viewport
from ..scripts.script_files import end_all_writes
from . import render_calls, scene_settings

_STATISTICS_EVERY_S = 0.5

_IGNORED = {
    "-b",
    "--background",
    "-noaudio",
    "--factory-startup",
    "--offline-mode",
    "--online-mode",
    "--python-use-system-env",
    "--enable-event-simulate",
    "-d",
    "--no-native-pixels",
    "-q",
    "--quiet",
    "--disable-crash-handler",
    "--disable-abort-handler",
}
_IGNORED_WITH_VALUE = {
    "--log",
    "--log-level",
    "--log-file",
    "-setaudio",
    "--gpu-backend",
    "--gpu-device",
    "--debug-value",
    "--verbose",
    "--app-template",
    "--env-system-datafiles",
    "--env-system-scripts",
}


def _print_render_stats() -> None:
    """Print Blender's progress and the time of each frame, which `bpy` does not print."""
    printed_s = 0.0

    def on_statistics(text: object, *_rest: object) -> None:
        nonlocal printed_s
        if not isinstance(text, str):
            return
        if text.startswith("Time: "):
            # Older Blenders print the time themselves, and each such line counts as a frame.
            if bpy.app.version >= (5, 0):
                print_lines(f" {text}")
        elif time.monotonic() - printed_s >= _STATISTICS_EVERY_S:
            printed_s = time.monotonic()
            print_lines(f"Fra:{bpy.context.scene.frame_current} {text}")

    bpy.app.handlers.render_stats.append(bpy.app.handlers.persistent(on_statistics))


def run_as_program(words: list[str]) -> NoReturn:
    """Do what `blender` does with these arguments, then end the process."""
    # Blender prints UTF-8, but Python on Windows uses a code page for pipes.
    for stream in (sys.stdout, sys.stderr):
        stream.reconfigure(encoding="utf-8", errors="surrogateescape")  # type: ignore[union-attr]
    try:
        status = _run(words)
    except SystemExit as end:
        status = end.code if isinstance(end.code, int) else int(end.code is not None)
    except BaseException:
        traceback.print_exc()
        status = 1
    end_all_writes()
    sys.stdout.flush()
    sys.stderr.flush()
    # With Blender's threads and memory, a normal exit of Python is slow and may crash.
    os._exit(status)


def _run(words: list[str]) -> int:
    """Execute the arguments between Blender's first and last message; return the exit status."""
    own_words = words[: words.index("--")] if "--" in words else words
    command_line = CommandLine(own_words, is_of_process=True)
    app = bpy.app
    if words[:1] in (["--version"], ["-v"]):
        print_lines(f"Blender {app.version_string}", f"\tbuild hash: {app.build_hash.decode()}")
        return 0
    print_lines(f"Blender {app.version_string} (hash {app.build_hash.decode()})")
    if "--factory-startup" not in words:
        bpy.ops.wm.read_userpref()  # the preferences say, for example, which graphics card to use
    _print_render_stats()
    try:
        command_line.run()
    except CommandLineError as error:
        print_lines(f"Error: {error}")
        return 1
    print_lines("", "Blender quit")
    return 0


def open_for_rendering(arguments: Sequence[str], later_script: str = "") -> None:
    """Execute the arguments that open a file, without the viewport's modifiers if possible."""
    needs_viewport = viewport.may_read_geometry([*arguments, later_script])
    with viewport.without_modifiers(
        lambda: not needs_viewport and viewport.pictures_ignore_viewport()
    ):
        CommandLine(arguments).run()


class CommandLineError(Exception):
    """The command line is not valid. The text is Blender's `Error:` line."""


class CommandLine:
    """A command line executes Blender's arguments in their order.

    `is_of_process` says that this process was started with them.
    """

    def __init__(self, words: Sequence[str], *, is_of_process: bool = False) -> None:
        self.is_of_process = is_of_process
        self.words = iter(words)
        self.use_scripts = False
        self.exit_code_of_scripts = 1
        self.option = ""  # all names of the present option, as Blender writes them in messages
        self.actions: dict[str, Callable[[], None]] = {
            "-y / --enable-autoexec": partial(setattr, self, "use_scripts", True),
            "-Y / --disable-autoexec": partial(setattr, self, "use_scripts", False),
            "-o / --render-output": self.set_output,
            "-F / --render-format": self.set_format,
            "-x / --use-extension": self.set_use_extension,
            "-E / --engine": self.set_engine,
            "-t / --threads": self.set_threads,
            "-S / --scene": self.set_scene,
            "-s / --frame-start": partial(self.set_frame, "frame_start", "frame number"),
            "-e / --frame-end": partial(self.set_frame, "frame_end", "frame number"),
            "-j / --frame-jump": partial(self.set_frame, "frame_step", "number of frames"),
            "-f / --render-frame": self.render_frames,
            "-a / --render-anim": self.render_animation,
            "-P / --python": self.run_file,
            "--python-expr": self.run_expression,
            "--python-text": self.run_text,
            "--python-exit-code": self.set_exit_code,
            "--addons": self.enable_addons,
        }

    def run(self) -> None:
        """Execute all arguments. Raises `CommandLineError` or `SystemExit`."""
        options = {name: option for option in self.actions for name in option.split(" / ")}
        for word in self.words:
            if word in options:
                self.option = options[word]
                self.actions[self.option]()
            elif word in _IGNORED_WITH_VALUE:
                next(self.words, None)
            elif word in _IGNORED or word.startswith(("--debug", "--log")):
                continue
            else:
                if word.startswith("-"):
                    print_lines(f"unknown argument, loading as file: {word}")
                self.open_file(word)

    @property
    def scene(self) -> Any:
        return bpy.context.scene

    def next_argument(self, what: str) -> str:
        """Return the value of the present option. `what` names it in the error if it is missing."""
        value = next(self.words, None)
        if value is None:
            raise CommandLineError(f"{what} must follow '{self.option}'.")
        return value

    def parse_number(self, text: str) -> int:
        """Return a number; `+N` counts from the scene's first frame, `-N` back from its last."""
        try:
            number = int(text)
        except ValueError:
            raise CommandLineError(f"not a number '{self.option} {text}'.") from None
        if text.startswith("+"):
            number += self.scene.frame_start
        elif text.startswith("-"):
            number += self.scene.frame_end
        return number

    def set_output(self) -> None:
        """Set the output path; a relative one starts at the working directory."""
        path = self.next_argument("path")
        if not path.startswith("//"):
            # Since 5.0 a relative path starts at the file's folder.
            path = os.path.join(os.getcwd(), path)  # noqa: PTH109, PTH118 - keeps a final slash
        self.scene.render.filepath = path

    def set_format(self) -> None:
        if not scene_settings.set_format(self.next_argument("format")):
            raise SystemExit(1)

    def set_use_extension(self) -> None:
        self.scene.render.use_file_extension = self.next_argument("0 or 1") not in ("0", "false")

    def set_engine(self) -> None:
        name = self.next_argument("engine")
        try:
            self.scene.render.engine = name
        except TypeError:
            raise CommandLineError(f"engine not found '{name}'") from None

    def set_threads(self) -> None:
        """Set the number of threads for all files and scenes, as Blender does; 0 is automatic."""
        threads = self.parse_number(self.next_argument("thread number"))

        def apply(*_: Any) -> None:
            for scene in bpy.data.scenes:
                scene.render.threads_mode = "FIXED" if threads else "AUTO"
                scene.render.threads = threads or scene.render.threads

        apply()
        if self.is_of_process:  # in an open Blender, the handler would outlast its job
            bpy.app.handlers.load_post.append(bpy.app.handlers.persistent(apply))

    def set_scene(self) -> None:
        name = self.next_argument("scene name")
        scene = bpy.data.scenes.get(name)
        if scene is None:
            raise CommandLineError(f"Can't find scene: '{name}' in file: '{bpy.data.filepath}'")
        bpy.context.window.scene = scene

    def set_frame(self, setting: str, what: str) -> None:
        setattr(self.scene, setting, self.parse_number(self.next_argument(what)))

    def open_file(self, word: str) -> None:
        """Open a .blend, or end with status 1 if Blender cannot."""
        path = str(Path(word).absolute())
        is_open = False

        def note_opened(*_: Any) -> None:
            nonlocal is_open
            is_open = True

        load_handlers = bpy.app.handlers.load_post
        load_handlers.append(bpy.app.handlers.persistent(note_opened))
        # Blender has printed the errors; after some of them, the file is open nevertheless.
        with suppress(RuntimeError):
            bpy.ops.wm.open_mainfile(filepath=path, load_ui=False, use_scripts=self.use_scripts)
        load_handlers.remove(note_opened)
        if not is_open:
            raise SystemExit(1)

    def run_file(self) -> None:
        """Run a Python file. One that cannot be read counts as a failed script."""
        path = Path(self.next_argument("file name")).absolute()
        try:
            code = path.read_text(encoding="utf-8")
        except OSError as error:
            print_lines(
                f'Error: Python: OSError: Python file "{path}" could not be opened: '
                f"{error.strerror}"
            )
            self.end_after_script(str(path))
        else:
            self.run_script(code, str(path))

    def run_expression(self) -> None:
        self.run_script(self.next_argument("expression"), "<string>")

    def run_text(self) -> None:
        name = self.next_argument("text name")
        text = bpy.data.texts.get(name)
        if text is None:
            raise CommandLineError(f"Python: text block not found {name}.")
        self.run_script(text.as_string(), name)

    def run_script(self, code: str, name: str) -> None:
        """Run `code` as the main module, as scripts for Blender expect."""
        module = types.ModuleType("__main__")
        module.__file__ = name
        own_main = sys.modules["__main__"]
        sys.modules["__main__"] = module
        try:
            exec(compile(code, name, "exec"), module.__dict__)  # noqa: S102 - the command line contains this code
        except Exception as error:
            # Remove this program's own line from the traceback.
            error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
            text = "".join(traceback.format_exception(error))
            print_lines(*f"Error: Python: {text}".splitlines())
            self.end_after_script(name)
        finally:
            sys.modules["__main__"] = own_main

    def end_after_script(self, name: str) -> None:
        """End after a script has failed, unless `--python-exit-code` is 0."""
        if self.exit_code_of_scripts:
            print_lines(f"Error: script failed, file: '{name}', exiting.")
            raise SystemExit(self.exit_code_of_scripts)

    def set_exit_code(self) -> None:
        self.exit_code_of_scripts = self.parse_number(self.next_argument("exit code number"))

    def enable_addons(self) -> None:
        import addon_utils

        for name in self.next_argument("add-ons").split(","):
            addon_utils.enable(name)

    def render_frames(self) -> None:
        """Render a list of frames and ranges, such as `1,5..8`."""
        frames: list[int] = []
        text = self.next_argument("frame number")
        for part in text.split(","):
            if not part:
                raise CommandLineError(f"incorrect comma use '{self.option} {text}'.")
            first, dots, last = part.partition("..")
            start = self.parse_number(first)
            end = self.parse_number(last) if dots else start
            if end < start:
                raise CommandLineError(f"negative range '{self.option} {part}'.")
            frames += range(start, end + 1)
        self.render(frames, 1)

    def render_animation(self) -> None:
        scene = self.scene
        step = scene.frame_step
        self.render(list(range(scene.frame_start, scene.frame_end + 1, step)), step)

    def render(self, frames: list[int], step: int) -> None:
        """Render frames, consecutive ones together, as Blender then prepares much only once."""
        if not bpy.data.filepath:
            raise CommandLineError(f"no blend loaded. cannot use '{self.option}'.")
        scene = self.scene
        step_before, scene.frame_step = scene.frame_step, step
        try:
            missing = [frame for frame in frames if not render_calls.skips_existing(scene, frame)]
            for run in _contiguous_runs(missing, step):
                # Do not change the scene's range, as frames may depend on it.
                with suppress(RuntimeError):  # Blender has printed the reason, and goes on
                    if bpy.app.version < (5, 0):  # its operator takes no frames
                        render_calls.render_frames(scene, run[0], run[-1])
                        continue
                    ending = bpy.ops.render.render(
                        animation=True, frame_start=run[0], frame_end=run[-1]
                    )
                    if ending != {"FINISHED"}:
                        raise CommandLineError("the render was cancelled")
        finally:
            scene.frame_step = step_before


def _contiguous_runs(frames: list[int], step: int) -> list[list[int]]:
    """Group frames into runs, in which each frame is one step after the one before."""
    runs = [frames[:1]] if frames else []
    for before, frame in pairwise(frames):
        if frame - before == step:
            runs[-1].append(frame)
        else:
            runs.append([frame])
    return runs
