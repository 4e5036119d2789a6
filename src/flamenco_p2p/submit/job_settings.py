"""Determine the values of a job's settings, from text that people typed and from the scene.

`in_blender/submission` is the part that runs inside Blender.
"""

import asyncio
import math
import os
import signal
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final

import msgspec

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.protocol.scenes import (
    Contents,
    ContentsQuestion,
    SceneAnswer,
    SceneQuestion,
    SettingsQuestion,
)
from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm.jobs import OverrideValue
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.errors import quote_error
from flamenco_p2p.rules.files.transfer_mode import is_windows_path
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.rules.frames.overrides import describe_overrides, override_script
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import delete_file, read_when_free
from flamenco_p2p.system.process_activity import idle_timeout
from flamenco_p2p.wire.job_types import AvailableJobSetting, AvailableJobType

AskNode = Callable[[dict[str, Any]], Awaitable[bytes]]
"""Asks the Blender that the local node has started in advance. Returns its answer, or else b""."""

IDLE_S: Final = 300.0


_POLL_S: Final = 0.02
_ANSWER: Final = "answer.json"
_LOG: Final = "log.txt"
_STARTED: Final = "Blender has started."
_TRUE_WORDS: Final = frozenset({"true", "yes", "on", "1"})
_FALSE_WORDS: Final = frozenset({"false", "no", "off", "0"})


def is_path_of_other_system(path: str) -> bool:
    """Return whether a path is absolute only on Windows, while this machine is not Windows."""
    return sys.platform != "win32" and is_windows_path(path)


def parse_setting(job_type: AvailableJobType, key: str, text: str) -> str | int | float | bool:
    """Convert `text` to a value of the job type's setting `key`. Raises `Refused`."""
    setting = _find_setting(job_type, key)
    match str(setting.type):
        case "string":
            choices = setting.choices
            if choices and text not in choices:
                raise _invalid_value(key, text, f"Choose one of: {', '.join(choices)}.")
            return text
        case "bool":
            word = text.strip().lower()
            if word not in _TRUE_WORDS | _FALSE_WORDS:
                raise _invalid_value(key, text, "Use true or false.")
            return word in _TRUE_WORDS
        case "int32" | "float":
            return _number(setting, text)
        case other:
            raise Refused(
                f'The job type gives the setting "{key}" an unknown type: {other}.',
                remedy="Use string, int32, float or bool in the job type.",
            )


@asynccontextmanager
async def opened_scene(
    blender_argv: Sequence[str], blendfile: Path, ask_node: AskNode | None = None
) -> AsyncIterator[OpenScene]:
    """Start a Blender that opens `blendfile`, and end it with this context.

    With `ask_node`, the node's waiting Blender is asked first. A new Blender then starts only if
    there is no answer, or if the answer has errors, which the node's environment may have caused.

    Raises `Refused` if the file is not a .blend, or if Blender cannot be started.
    """
    blendfile, saved_by = await drives.run(blendfile, check_blend_file, blendfile)
    async with temporary_folder() as folder, AsyncExitStack() as stack:
        # The order matters: Blender applies an option only to the arguments after it.
        argv = [*blender_argv, "-b", "--factory-startup", "--disable-autoexec"]
        argv += ["--python-expr", f"import bpy; print({_STARTED!r}, flush=True)", str(blendfile)]
        argv += call_arguments(calls.answer_questions, str(folder / _ANSWER))
        blender = running_blender(argv, folder / _LOG)
        start = partial(stack.enter_async_context, blender)
        process = None if ask_node else await start()
        yield OpenScene(blender_argv, blendfile, saved_by, folder, ask_node, process, start)


class KeptBlenders(AsyncExitStack):
    """Keeps Blenders running to read further files, as a start takes longer than most files."""

    def __init__(self) -> None:
        super().__init__()
        self._idle: dict[tuple[str, ...], list[tuple[OpenScene, AsyncExitStack]]] = {}

    @asynccontextmanager
    async def opened_scene(
        self, argv: Sequence[str], blendfile: Path, ask_node: AskNode | None
    ) -> AsyncIterator[OpenScene]:
        """Open a .blend in an idle Blender or a new one. After an error, that Blender is ended."""
        async with AsyncExitStack() as stack:
            if idle := self._idle.setdefault(tuple(argv), []):
                scene, kept = idle.pop()
                stack.push_async_exit(kept)
                checked = await drives.run(blendfile, check_blend_file, blendfile)
                scene.blendfile, scene.saved_by = checked
            else:
                scene = await stack.enter_async_context(opened_scene(argv, blendfile, ask_node))
            scene.stays = True
            yield scene
            if scene.process is not None:
                idle.append((scene, self.push_async_exit(stack.pop_all())))


@dataclass(slots=True)
class OpenScene:
    """A Blender that opens a .blend, and then answers requests. See `opened_scene`."""

    blender: Sequence[str]  # This is the command that starts Blender.
    blendfile: Path
    saved_by: tuple[int, int]
    folder: Path  # Blender writes its answer and its log here.
    ask_node: AskNode | None
    process: asyncio.subprocess.Process | None
    start: Callable[[], Awaitable[asyncio.subprocess.Process]]
    stays: bool = False  # If this is true, Blender keeps running for further requests.

    async def contents(self, idle_s: float, on_wait: Callable[[float], None]) -> Contents:
        """Return the file's scenes, cameras, view layers and variants.

        `idle_s` and `on_wait` work as in `evaluate`.
        """
        request = ContentsQuestion(blendfile=str(self.blendfile), contents=True, stays=True)
        # The node's Blender may fail to answer later. The Blender that is started in its place must
        # then keep running for further requests, too.
        self.stays = True
        found = await self._ask_node(request, Contents)
        return found or await self._ask_blender(request, Contents, idle_s, on_wait)

    async def evaluate(
        self,
        *,
        job_type: AvailableJobType,
        given: Mapping[str, Any],
        job_name: str,
        overrides: Mapping[str, OverrideValue] = MappingProxyType({}),
        scene_output: bool = False,
        idle_s: float = IDLE_S,
        on_wait: Callable[[float], None] = lambda _: None,
    ) -> SceneAnswer:
        """Determine the settings that `given` lacks, in the scene with its overrides.

        The values in `given` are kept, except that `blendfile` is always the file's own path. A
        given scene name selects the scene. With `scene_output`, the frames are saved at the scene's
        own output path.

        Blender may take as long as it needs, but is stopped if it uses neither processor nor disk
        for `idle_s` seconds. `on_wait` is called every second with the seconds so far. Raises
        `Refused` if the file lacks that scene, if Blender hangs, if an override does not fit the
        scene, or if a setting has no value.
        """
        for key in given:
            _find_setting(job_type, key)
        settings = job_type.settings
        given = dict(given)
        if any((s.key, s.type) == ("blendfile", "string") for s in settings):
            given["blendfile"] = str(self.blendfile)
        names = (given.get(one.key) for one in settings if one.eval == "C.scene.name")
        # An empty name selects the active scene.
        chosen = next((name for name in names if isinstance(name, str)), "")
        frames = parse_frames(str(given["frames"])) if scene_output and given.get("frames") else []
        request: SettingsQuestion = {
            "job_name": job_name,
            "job_type": job_type.name,
            "scene": chosen,
            "blendfile": str(self.blendfile),
            "settings": msgspec.to_builtins(settings),
            "given": given,
            "overrides": {
                name: override_script({name: value}) for name, value in overrides.items()
            },
            "stays": self.stays,
            "scene_output": scene_output,
            "ends": [*frames[:1], *frames[-1:]],
        }
        answer = await self._ask_node(request, SceneAnswer)
        if answer is None or answer.errors or answer.wrong_overrides:
            answer = await self._ask_blender(request, SceneAnswer, idle_s, on_wait)
        if chosen and chosen != answer.scene.name:
            scenes = ", ".join(answer.scene.scenes)
            raise Refused(
                f'“{self.blendfile}” has no scene "{chosen}".', remedy=f"It has: {scenes}."
            )
        for name, why in answer.wrong_overrides.items():
            raise Refused(
                f"The override {describe_overrides({name: overrides[name]})} does not fit the "
                f"scene: {why.removesuffix('.')}.",
                remedy="Compare it with the scene in Blender."
                + " Properties of add-ons are not known here." * ("has no attribute" in why),
            )
        if answer.refusal:
            raise Refused(answer.refusal[0], remedy=answer.refusal[1])
        if answer.errors:
            listed = " ".join(f'"{key}": {why}' for key, why in answer.errors.items())
            raise Refused(
                f"The scene has no value for these settings of the job. {listed}",
                remedy="Set them yourself, or fix the job type's expressions.",
            )
        return answer

    async def _ask_node[T](self, request: SceneQuestion, kind: type[T]) -> T | None:
        if self.ask_node is not None and self.process is None:
            with suppress(msgspec.DecodeError):
                return msgspec.json.decode(await self.ask_node({**request}), type=kind)
        return None

    async def _ask_blender[T](
        self, request: SceneQuestion, kind: type[T], idle_s: float,
        on_wait: Callable[[float], None],
    ) -> T:  # fmt: skip
        process = self.process = self.process or await self.start()
        file = self.folder / _ANSWER
        if process.stdin is None:
            raise AssertionError("started without a pipe")
        try:
            async with idle_timeout(idle_s, on_wait) as watch:
                watch(process.pid)
                with suppress(ConnectionError):  # If Blender has ended, its exit status tells why.
                    process.stdin.write(msgspec.json.encode(request) + b"\n")
                    await process.stdin.drain()
                while process.returncode is None and not await asyncio.to_thread(file.exists):
                    with suppress(TimeoutError):
                        async with asyncio.timeout(_POLL_S):
                            await process.wait()
        except TimeoutError:
            raise Refused(
                f"Blender hangs while reading “{self.blendfile}”: it has used neither processor "
                f"nor disk for {describe_duration(round(idle_s * 1000))}.",
                remedy="Open the file in Blender to see what it waits for, such as a disconnected "
                "network drive. Or increase --idle-limit.",
            ) from None
        with suppress(FileNotFoundError, msgspec.DecodeError):
            answer = await asyncio.to_thread(read_when_free, file)
            await asyncio.to_thread(delete_file, file)  # The next answer gets the same name.
            return msgspec.json.decode(answer, type=kind)
        log = await asyncio.to_thread((self.folder / _LOG).read_text, "utf-8", "replace")
        raise _no_answer(self, process.returncode or 0, log.splitlines())


@asynccontextmanager
async def running_blender(
    argv: Sequence[str], log: Path, environ: Mapping[str, str] = os.environ
) -> AsyncIterator[asyncio.subprocess.Process]:
    """Run Blender, and kill it when this context ends. Raises `Refused` if it cannot be started.

    Blender's temporary files go beside `log`, because a killed Blender cannot delete them.
    """
    temporary = dict.fromkeys(("TMPDIR", "TEMP", "TMP"), str(log.parent))
    with await asyncio.to_thread(log.open, "wb") as output:
        try:
            process = await asyncio.create_subprocess_exec(
                *argv,
                stdin=asyncio.subprocess.PIPE,
                stdout=output,
                stderr=output,
                env={**environ, **temporary},
                start_new_session=sys.platform != "win32",
            )
        except OSError as error:
            raise Refused(
                f'Cannot start Blender as "{argv[0]}": {error.strerror}.',
                remedy="Install Blender, or set the path to it.",
            ) from error
    try:
        yield process
    finally:
        if process.returncode is None:
            if sys.platform == "win32":
                process.kill()
            else:  # Some systems start Blender through a wrapper, so the whole group is killed.
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
            await process.wait()


def _find_setting(job_type: AvailableJobType, key: str) -> AvailableJobSetting:
    for setting in job_type.settings:
        if setting.key == key:
            return setting
    known = ", ".join(setting.key for setting in job_type.settings) or "none"
    raise Refused(
        f'The job type "{job_type.name}" has no setting "{key}".', remedy=f"It has: {known}."
    )


def _number(setting: AvailableJobSetting, text: str) -> float:
    key, is_whole = setting.key, setting.type == "int32"
    try:
        number = int(text) if is_whole else float(text)
    except ValueError:
        raise _invalid_value(key, text, f"Use a {'whole ' if is_whole else ''}number.") from None
    if is_whole and not -(2**31) <= number < 2**31:
        raise _invalid_value(key, text, "Use a whole number of 32 bits.")
    if not math.isfinite(number):
        raise _invalid_value(key, text, "Use a finite number.")
    limits = setting.propargs or {}
    if number < (low := limits.get("min", -math.inf)):
        raise _invalid_value(key, text, f"It must be at least {low}.")
    if number > (high := limits.get("max", math.inf)):
        raise _invalid_value(key, text, f"It must be at most {high}.")
    return number


def _invalid_value(key: str, text: str, remedy: str) -> Refused:
    return Refused(f'The setting "{key}" cannot be "{text}".', remedy=remedy)


def _no_answer(scene: OpenScene, status: int, lines: Sequence[str]) -> Refused:
    outcome = (
        f"crashed (signal {-status})" if status < 0 else f"gave no answer (exit code {status})"
    )
    said = quote_error(line for line in lines if line != _STARTED)
    if _STARTED not in lines:
        return Refused(
            f'Blender {outcome} while starting as "{scene.blender[-1]}". {said}',
            remedy="The file is not the cause. Repair that Blender. If a script starts it, put "
            "the script into PATH, or name it in this machine's settings.",
        )
    saved = "Blender {}.{}".format(*scene.saved_by)
    return Refused(
        f'Blender {outcome} while reading "{scene.blendfile}". {said}',
        remedy=f"Open it in {saved}, which saved it, or a newer one. If that fails, it is damaged.",
    )
