"""The child process in which a node submits saved files; see `submit/shot_submissions`.

It reads a `ShotsOrder` from stdin, and writes a `ShotsSubmission` in a line after each step. When
stdin closes, it stops.
"""

import asyncio
import os
import signal
import sys
import threading
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
from msgspec import structs

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.machine.blender_variables import COLOUR_VARIABLES, colour_variables
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.library.job_builder import JobRequest
from flamenco_p2p.library.set_submission import plan
from flamenco_p2p.library.shots import Shots
from flamenco_p2p.library.submission import Planned, Submitted, Submitter
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.submit.shot_submissions import ShotsOrder
from flamenco_p2p.wire.jobs import parse_submitted_job
from flamenco_p2p.wire.shots import ShotFailure, ShotsSubmission
from flamenco_p2p.wire.submissions import BlenderProfile, ChangedFrames


class _Child(Submitter):
    def __init__(self, order: ShotsOrder) -> None:
        super().__init__(TargetNode(Path(os.fsdecode(order.data_dir)), is_named=True))
        self._order, self._state = order, ShotsSubmission(id=order.id)
        self._backups, self._changes = 0, ""

    async def run(self) -> None:
        wanted, notice = self._order.wanted, ""
        try:
            shots = Shots(self, [*map(Path, wanted.paths)], self._request)
            await shots.check(changed=wanted.changed)
            for shot in shots.due if (scene := self._order.scene) else ():
                if shot.planned[0].job["settings"].get("scene") != scene:
                    settings = {**shot.request.settings, "scene": scene}
                    shot.planned = await plan(self, replace(shot.request, settings=settings))
            done = await shots.submit()
            failed, notice = done.failed, " ".join([shots.summary, *shots.caveats])
        except FarmError as error:
            failed = [("", error)]
        self._report(
            state="failed" if failed and not self._state.job_ids else "done",
            notice=notice,
            failures=[ShotFailure(file=n, message=e.problem, remedy=e.remedy) for n, e in failed],
        )

    def _request(self, file: Path) -> JobRequest:
        wanted = self._order.wanted
        given: dict[str, Any] = {"name": "", "type": JobRequest.job_type, "submitter_platform": ""}
        given |= wanted.job
        job = parse_submitted_job(msgspec.json.encode(given))
        request = JobRequest(
            file=file, job_type=job.type, name=given["name"], overrides=dict(job.overrides),
            settings={key: str(value) for key, value in given.get("settings", {}).items()},
            metadata=job.metadata, conditions=given.get("conditions", {}), comment=job.comment,
            priority=job.wanted_priority, paused=job.initial_status == "paused", owner=job.owner,
            tag=job.worker_tag, allow_cpu=job.device.cpu_allowed, holds=job.holds,
            same_blender_only=bool(job.blender and not job.blender.newer_allowed),
            scene_output=wanted.scene_output, way=wanted.way,
            missing_ok=wanted.missing_ok, whole_folders=wanted.whole_folders, each=wanted.each,
            draft=wanted.draft, only=self._order.only, blender_path=wanted.blender_path,
            only_frames=wanted.only_frames, changed_frames=wanted.changed_frames,
        )  # fmt: skip
        return request.with_shortcuts(output=wanted.output or None)

    async def with_consent(self, profile: BlenderProfile, *, wanted: bool | None) -> BlenderProfile:
        """The node has neither the artist's environment nor the add-on's choices."""
        profile = await super().with_consent(profile, wanted=wanted)
        if (given := self._order.wanted.profile) is None:
            return profile
        allowed = (one for one in profile.addons if one.module in self._order.wanted.copied_addons)
        copied = (structs.replace(one, copy=True) for one in allowed)
        addons = {one.module: one for one in (*profile.addons, *copied, *given.addons)}
        return structs.replace(given, addons=tuple(addons.values()))

    async def send(self, planned: Planned) -> Submitted:
        self.show_step(f"Submitting {planned.job['name']}")
        submitted = await super().send(planned)
        self._report(job_ids=(*self._state.job_ids, submitted.job.id))
        if submitted.backups:
            self._backups += submitted.backups
            files = count_noun(self._backups, "file")
            renamed = f"{files} not written by the farm will get the ending “.old”."
            self._report(warning=self._changes + renamed)
        return submitted

    def show_step(self, text: str) -> None:
        self._report(notice=text)

    def show_changes(self, changes: ChangedFrames, name: str = "") -> None:
        if changes.is_current or not changes.kept:  # a job says itself what it keeps
            self._changes += f"{name}: {changes.sentence} " if name else f"{changes.sentence} "
            self._report(warning=self._changes.strip())

    def inform(self, text: str) -> None:
        """The job keeps the warnings that last."""

    def _report(self, **changes: Any) -> None:
        self._state = structs.replace(self._state, **changes)
        sys.stdout.buffer.write(msgspec.json.encode(self._state) + b"\n")
        sys.stdout.flush()


async def _run(order: ShotsOrder, pipe: int) -> None:
    def cancel_at_the_end() -> None:
        os.read(pipe, 1)
        with suppress(RuntimeError):  # the loop is closed
            task.get_loop().call_soon_threadsafe(task.cancel)

    async with asyncio.TaskGroup() as group:
        task = group.create_task(_Child(order).run())
        threading.Thread(target=cancel_at_the_end, daemon=True).start()


def main() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # on Ctrl-C the node ends, and stops this process
    order = msgspec.json.decode(sys.stdin.buffer.readline(), type=ShotsOrder)
    if (profile := order.wanted.profile) is not None:  # the artist's colours, not the node's
        for name in COLOUR_VARIABLES:
            os.environ.pop(name, None)
        os.environ.update(profile.colour_context, **colour_variables(profile.colours))
    # On Windows, a pending read of stdin would block imports and the start of programs.
    pipe = os.dup(0)
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    asyncio.run(_run(order, pipe))


if __name__ == "__main__":
    main()
