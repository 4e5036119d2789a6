"""Run a Blender that opens one version of a shot as workers do, and makes the keys of its frames.

Keys that one Blender has made can be compared, whichever machines have rendered the frames.
"""

import asyncio
import logging
import math
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.frames.output_files import format_of_frames, saves_only_passes
from flamenco_p2p.common.machine.blender_variables import (
    colour_variables,
    environment_with,
)
from flamenco_p2p.common.protocol.shot_keys import KeyAnswer, KeyRequest, MiniatureRequest
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.files.artist_profile import profile_of_checkout
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.files.transfer_mode import CHECKOUT_REFERENCE
from flamenco_p2p.rules.frames.overrides import override_script
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.job_settings import IDLE_S, running_blender
from flamenco_p2p.submit.job_sources import JobSource
from flamenco_p2p.submit.keys.spare_blenders import Launch, StartedBlender
from flamenco_p2p.submit.profile_files import brings_addons
from flamenco_p2p.system.disk import read_json
from flamenco_p2p.system.process_activity import idle_timeout

log = logging.getLogger(__name__)

_LOGGED_BYTES: Final = 2000
_REQUEST: Final = "request.json"
_LOG: Final = "log.txt"


class ShotFiles(NamedTuple):
    """Where Blender finds the files of one version of a shot.

    With a `manifest`, they are stored blobs. Without one, they lie in the artist's folder.
    """

    source: JobSource
    blendfile: str
    overrides: Mapping[str, Any]  # Paths in these overrides are valid for `blendfile`.
    manifest: Blob | None = None
    is_earlier: bool = False  # This is true for a version that was rendered already.


class _Setup(NamedTuple):
    checkout: str = ""
    prefix: Sequence[str] = ()  # These words go before Blender on the command line.
    profile: Sequence[str] = ()  # These arguments load the add-ons that were copied with the job.
    variables: Mapping[str, str] = {}


@dataclass(eq=False)
class KeyBlender:
    """Uses a new Blender for each request, to make keys or miniatures of a version's frames.

    `opening_s` is how long Blender last took to start and open a version.
    """

    _program: Sequence[str]
    _context: SubmissionContext
    opening_s: float = math.inf

    @classmethod
    async def find(
        cls, context: SubmissionContext, named: str, saved_by: tuple[int, int]
    ) -> KeyBlender:
        """Choose the program for a file. `named` is the path of the artist's Blender, if known."""
        find = context.blender_for_keys
        return cls(await find(named, saved_by) if find else (), context)

    @property
    def is_missing(self) -> bool:
        return not self._program

    @property
    def opens_stored_files(self) -> bool:
        return self._context.workspaces is not None

    async def keep_spare(self, last: JobSource) -> None:
        """Start a Blender for a version that is submitted like `last`, and hold it for a while.

        Raises `FarmError` and `OSError`.
        """
        profile, workspaces = last.wanted.profile, self._context.workspaces
        # The path of a colour configuration is only known once the files are laid out.
        if self._program and self._context.runs_scripts() and not profile.colours:
            prefix = workspaces.command_prefix if workspaces and last.output else ()
            has_profile = bool(last.output) and brings_addons(profile)
            launch = Launch(self._command(last, prefix, has_profile=has_profile), {})
            await self._context.spare_blenders.keep(launch, self._running(launch))

    async def ask(
        self,
        files: ShotFiles,
        frames: Sequence[int],
        limit_s: float,
        *,
        miniatures: MiniatureRequest | None = None,
        with_inputs: bool = False,
    ) -> KeyAnswer | None:
        """Make the keys of as many `frames` as fit into `limit_s`, in the given order.

        Returns None if the files are gone, or if Blender fails.
        """
        if self.is_missing:
            return None
        try:
            async with self._laid_out(files) as setup:
                request = _request(files, setup, frames, limit_s)
                request["miniatures"] = miniatures
                request["with_inputs"] = with_inputs
                return await self._run(files, setup, request)
        except (FarmError, OSError) as error:
            log.info("no keys of “%s”: %r", files.source.wanted.blendfile, error)
            return None

    @asynccontextmanager
    async def _laid_out(self, files: ShotFiles) -> AsyncIterator[_Setup]:
        workspaces, manifest = self._context.workspaces, files.manifest
        if workspaces is None or manifest is None:
            yield _Setup(variables=colour_variables(files.source.wanted.profile.colours))
            return

        name = f"keys-{format_id(clock.fresh_job_id())}"

        def enter() -> _Setup:
            checkout = workspaces.enter(name, manifest, keep=False, alone=True)
            return _Setup(checkout, workspaces.command_prefix, *profile_of_checkout(checkout))

        try:
            yield await asyncio.to_thread(enter)
        finally:
            await asyncio.to_thread(workspaces.leave, name)

    async def _run(self, files: ShotFiles, setup: _Setup, request: KeyRequest) -> KeyAnswer | None:
        argv = self._command(files.source, setup.prefix, has_profile=bool(setup.profile))
        opening = _opening_arguments(files, setup)
        if self._context.runs_scripts():
            request["opening"] = ["-y", *opening]
        else:  # Only its own command line lets Blender decide by the artist's trusted folders.
            argv += opening
        launch = Launch(argv, setup.variables)
        async with (
            self._context.spare_blenders.take(launch, self._running(launch)) as blender,
            idle_timeout(IDLE_S) as watch,
        ):
            answer_path = blender.folder / "answer.json"
            request["answer_path"] = str(answer_path)
            content = msgspec.json.encode(request)
            await asyncio.to_thread((blender.folder / _REQUEST).write_bytes, content)
            watch(blender.process.pid)
            await blender.process.wait()
            answer = await asyncio.to_thread(read_json, answer_path, KeyAnswer)
            if answer is None:
                end = (await asyncio.to_thread((blender.folder / _LOG).read_bytes))[-_LOGGED_BYTES:]
                log.warning("Blender has made no keys: %s", end.decode(errors="replace"))
            else:
                running_s = clock.steady_s() - blender.began_s
                self.opening_s = running_s - answer["waiting_s"] - answer["working_s"]
            return answer

    @asynccontextmanager
    async def _running(self, launch: Launch) -> AsyncIterator[StartedBlender]:
        """Run a Blender that waits for a request to appear in its folder."""
        async with temporary_folder(self._context.folder) as folder:
            argv = [*launch.argv, *call_arguments(calls.write_shot_keys, str(folder / _REQUEST))]
            began_s = clock.steady_s()
            environ = environment_with(launch.variables)
            async with running_blender(argv, folder / _LOG, environ) as process:
                if process.stdin is not None:
                    # This byte makes Blender end when the pipe closes, as it does if this process
                    # crashes.
                    process.stdin.write(b"\n")
                yield StartedBlender(process, folder, began_s)

    def _command(self, source: JobSource, prefix: Sequence[str], *, has_profile: bool) -> list[str]:
        """Return the command that starts Blender as a worker would.

        If this machine's worker runs the scripts of submitted files, so does this Blender.
        Otherwise the artist's preferences decide. `has_profile`: the job has copies of add-ons.
        """
        argv = [*prefix, *self._program, "-b", "--python-exit-code", "1"]
        if self._context.runs_scripts():
            argv.append("-y")
            if has_profile or not source.wanted.profile.addons:
                argv.append("--factory-startup")
        return argv


def _opening_arguments(files: ShotFiles, setup: _Setup) -> list[str]:
    """Return the arguments with which Blender opens the file as a worker would."""
    settings = files.source.job["settings"]
    shown_file = str(settings.get("shown_file") or "")
    cache = files.source.wanted.profile.texture_cache
    saves = not saves_only_passes(str(settings.get("output_rules") or ""))
    return [
        *setup.profile,
        *call_arguments(calls.prepare_blender, setup.checkout),
        files.blendfile.replace(CHECKOUT_REFERENCE, setup.checkout or CHECKOUT_REFERENCE, 1),
        *call_arguments(calls.prepare_scenes, shown_file, setup.checkout, cache, has_output=saves),
    ]


def _request(files: ShotFiles, setup: _Setup, frames: Sequence[int], limit_s: float) -> KeyRequest:
    settings = files.source.job["settings"]
    addons = () if setup.profile else files.source.wanted.profile.addons
    return KeyRequest(
        opening=(),
        frames=frames,
        limit_s=limit_s,
        is_earlier=files.is_earlier,
        with_inputs=False,
        scene=settings.get("scene") or "",
        scene_library=settings.get("scene_library") or "",
        overrides=override_script(files.overrides) if files.overrides else "",
        format=format_of_frames(settings),
        addons={one.module: one.title or one.module for one in addons},
        answer_path="",
        miniatures=None,
    )
