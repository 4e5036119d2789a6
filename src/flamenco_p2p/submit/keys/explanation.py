"""Explain why a frame was rendered again, from the inputs of its key in two versions of a shot."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from flamenco_p2p import routes
from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE
from flamenco_p2p.common.protocol.frame_inputs import InputLine
from flamenco_p2p.common.protocol.keys import KeySet
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.kept import KeptFrames
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames
from flamenco_p2p.rules.frames.input_changes import changed_blocks
from flamenco_p2p.submit import earlier_versions
from flamenco_p2p.submit.context import SubmissionContext, awaited_ids
from flamenco_p2p.submit.job_sources import JobSource
from flamenco_p2p.submit.keys.key_blender import KeyBlender
from flamenco_p2p.submit.keys.stored_keys import read_keys
from flamenco_p2p.submit.keys.versions import files_of
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.wire.blender_versions import parse_need
from flamenco_p2p.wire.frame_explanations import ChangedBlock, FrameExplanation, FrameInputs

_MOST_VERSIONS: Final = 20
_MOST_BLOCKS: Final = 10
_MOST_CHANGES_PER_BLOCK: Final = 4
_OTHER_CAUSES: Final = (
    "The farm renders some unchanged frames as a check, and all of them if a check fails. It also "
    "renders a frame whose old file is missing or retouched, or that it had no time to compare."
)
_MAY_BE_MOVED: Final = (
    "If the frame has changed, that version has its picture under another number."
)
_CHECKED: Final = "The frame was rendered as a check, and compared with that picture."
_ONLY_LOOK: Final = "Only the finishing differs, which needs no render if raw passes are at hand."


class _Inputs(NamedTuple):
    keys: KeySet
    lines: Sequence[InputLine]


class _NoInputs(Conflict):
    """Blender cannot list what goes into a frame's key. The explanation gets the code `no-keys`."""


class _FilesGone(_NoInputs):
    """This machine no longer has a job's files as they were rendered."""


@dataclass(eq=False)
class FrameQuestion:
    """Answers why a frame was rendered again, or what went into its key.

    The job must have been submitted on this machine. The methods raise `FarmError`.
    """

    _context: SubmissionContext
    _comparison: Comparison
    _source: JobSource
    _frame: int

    async def inputs(self) -> FrameInputs:
        await self._require_frame()
        found = await self._inputs_of(self._source)
        return FrameInputs(lines=tuple(map(str, found.lines)))

    async def explanation(self) -> FrameExplanation:
        await self._require_frame()
        frame = f"Frame {self._frame} of {await self._title(self._source)}"
        if origin := await self._kept_from():
            sentence = f"{frame} was not rendered again. It is kept from “{origin}”."
            return FrameExplanation(code="kept", sentence=sentence, notes=(_MAY_BE_MOVED,))
        versions = await self._earlier_versions()
        if (old := await self._first_with_frame(versions)) is None:
            sentence = (
                f"{frame} has no earlier version: no earlier job that this machine has submitted "
                "from that file has the frame."
            )
            return FrameExplanation(code="no-earlier-version", sentence=sentence)
        try:
            after = await self._inputs_of(self._source)
            # After an undone fix or a retiming, another version or frame may have the same picture.
            if same := await self._known_picture(versions, after.keys):
                return await self._as_same(frame, *same)
            before = await self._inputs_of(old)
        except _NoInputs as error:
            return FrameExplanation(
                code="files-gone" if isinstance(error, _FilesGone) else "no-keys",
                sentence=f"{frame} cannot be compared with {await self._title(old)}.",
                earlier_job_id=old.job_id,
                notes=(error.problem, *await self._known_causes(old)),
            )
        if before.keys == after.keys:
            return await self._as_same(frame, old, self._frame)
        return await self._as_different(frame, old, before, after)

    async def _as_same(self, frame: str, old: JobSource, old_frame: int) -> FrameExplanation:
        other = "" if old_frame == self._frame else f"frame {old_frame} of "
        kept = await self._kept_frames()
        is_check = kept is not None and self._frame in listed_frames(kept.checked)
        causes = [_CHECKED] if is_check else await self._known_causes(old)
        return FrameExplanation(
            code="same",
            sentence=f"{frame} does not differ from {other}{await self._title(old)}.",
            earlier_job_id=old.job_id,
            notes=tuple(causes or [_OTHER_CAUSES]),
        )

    async def _as_different(
        self, frame: str, old: JobSource, before: _Inputs, after: _Inputs
    ) -> FrameExplanation:
        changed = changed_blocks(before.lines, after.lines)
        blocks = (
            ChangedBlock(
                name=name,
                changes=(*some[:_MOST_CHANGES_PER_BLOCK],),
                more=len(some[_MOST_CHANGES_PER_BLOCK:]),
            )
            for name, some in changed[:_MOST_BLOCKS]
        )
        is_only_look = before.keys.of_render == after.keys.of_render
        about_look = [await self._about_look()] if is_only_look else []
        return FrameExplanation(
            code="differs",
            sentence=f"{frame} differs from {await self._title(old)}.",
            earlier_job_id=old.job_id,
            blocks=tuple(blocks),
            more=len(changed[_MOST_BLOCKS:]),
            notes=(*about_look, *await self._known_causes(old)),
        )

    async def _require_frame(self) -> None:
        title, frames = await self._title(self._source), self._source.frames
        if self._source.job.get("type") != DEFAULT_JOB_TYPE:
            raise Refused(
                f"The frames of {title} have no keys, as it has another job type.",
                remedy="Ask about a job of the type “Simple Blender Render”.",
            )
        if self._frame not in frames:
            listed = join_names(format_frames(frames).split(","))
            raise Refused(
                f"{title} was submitted with the frames {listed}, and not {self._frame}.",
                remedy="Name one of them.",
            )

    async def _kept_frames(self) -> KeptFrames | None:
        job = await self._comparison.farm.call(routes.FETCH_JOB_DETAILS, self._source.job_id)
        return job.kept or None

    async def _kept_from(self) -> str:
        """Return the name of the job from which the frame is kept; "" if it is not kept."""
        kept = await self._kept_frames()
        versions = kept.versions if kept else ()
        return next((one.name for one in versions if self._frame in listed_frames(one.frames)), "")

    async def _earlier_versions(self) -> list[JobSource]:
        """Return earlier jobs, preferring the same settings and file, then the newest."""
        new = self._source
        jobs = await self._comparison.jobs_of_numbered_files(new.wanted.blendfile)

        def preference(old: JobSource) -> tuple[bool, bool, int]:
            reverted_ms = old.reverted_ms if old.reverted_ms < new.scanned_ms else 0
            return (
                earlier_versions.has_same_settings(old, new),
                old.is_its_blend(new.wanted.blendfile),
                max(old.scanned_ms, reverted_ms),
            )

        earlier = (one for one in jobs if one.scanned_ms < new.scanned_ms)
        alike = (one for one in earlier if one.job.get("type") == DEFAULT_JOB_TYPE)
        return sorted(alike, key=preference, reverse=True)

    async def _first_with_frame(self, versions: Sequence[JobSource]) -> JobSource | None:
        for old in versions:
            if self._frame in old.frames and await self._has_finished(old, self._frame):
                return old
        return None

    async def _has_finished(self, source: JobSource, frame: int) -> bool:
        if (status := await self._comparison.status(source.job_id)) in ("completed", "deleted"):
            return status == "completed"
        finished = await self._comparison.finished_frames(source.job_id)
        return any(one.frame == frame for one in finished.frames)

    async def _known_picture(
        self, versions: Sequence[JobSource], keys: KeySet
    ) -> tuple[JobSource, int] | None:
        """Return an earlier job and its finished frame with the same recorded keys, or None."""
        for old in versions[:_MOST_VERSIONS]:
            stored = await asyncio.to_thread(read_keys, self._comparison.sources, old.job_id)
            finished = (await self._comparison.finished_frames(old.job_id)).frames
            known = stored.keys | {one.frame: one.key.keys for one in finished if one.key}
            frames = [frame for frame, one in known.items() if one == keys]
            for frame in sorted(frames, key=lambda one: abs(one - self._frame)):
                if await self._has_finished(old, frame):
                    return old, frame
        return None

    async def _known_causes(self, old: JobSource) -> list[str]:
        """Return sentences on why the old picture could not be kept even with an equal key."""
        new, title, causes = self._source, await self._title(old), []
        if new.wanted.only_frames:
            if self._frame in listed_frames(new.wanted.only_frames):
                causes.append("The job was told to render this frame, with --only.")
        elif not new.wanted.changed_frames:
            causes.append(
                "The job renders all frames, as it was submitted without --changed-frames."
            )
        if not earlier_versions.has_same_settings(old, new):
            causes.append(f"No frame is kept from {title}, as it has other settings or overrides.")
        if others := earlier_versions.other_surroundings(old, new):
            causes.append(f"No frame is kept from {title}, as {join_names(others)}.")
        if awaited_ids(old.job) or awaited_ids(new.job):
            causes.append("Keys keep no frames of jobs that wait for another one.")
        if any([await self._comparison.other_overrides(one) for one in (old, new)]):
            causes.append("Overrides were changed after a submission, which is not compared here.")
        finished = await self._comparison.finished_frames(old.job_id)
        own = await earlier_versions.frames_of_submitted_files(
            self._comparison, old, finished.frames
        )
        if self._frame in {one.frame for one in finished.frames} - own:
            causes.append(
                f"The old picture may not show the files of {title}: it was kept on request, or "
                "rendered after they were saved again."
            )
        return causes

    async def _about_look(self) -> str:
        finished = await self._comparison.finished_frames(self._source.job_id)
        if any(one.frame == self._frame and one.is_finished_again for one in finished.frames):
            return "Only the finishing differs, so the frame was made from its raw passes."
        return _ONLY_LOOK

    async def _inputs_of(self, source: JobSource) -> _Inputs:
        """Have Blender open a job's files, and return the frame's keys and what went into them.

        Raises `_NoInputs`.
        """
        title, blender = await self._title(source), await self._blender()
        has_store, has_failed = blender.opens_stored_files, False
        for files in await files_of(self._comparison, source, has_store=has_store):
            if files.manifest and not await asyncio.to_thread(self._is_stored, files.manifest):
                continue
            opened = files._replace(is_earlier=source is not self._source)
            answer = await blender.ask(opened, [self._frame], limit_s=0, with_inputs=True)
            # The artist may have saved while Blender was reading, so check the files again.
            if files.manifest or files in await files_of(self._comparison, source, has_store=False):
                if answer and answer["obstacle"]:
                    raise _NoInputs(f"{title} has no keys because of {answer['obstacle']}.")
                if answer:
                    return _Inputs(answer["keys"][self._frame], answer["inputs"])
                has_failed = True
        if has_failed:
            raise _NoInputs(
                f"This machine could not open the files of {title}: its copies are gone, or "
                "Blender has failed. The node's log says which."
            )
        raise _FilesGone(
            f"The files of {title} have changed since, and this machine has no copies."
        )

    def _is_stored(self, blob: Blob) -> bool:
        return all(self._context.target.has_each([blob]))

    async def _blender(self) -> KeyBlender:
        """Return one Blender for both versions, as keys from different Blenders are not comparable.

        Raises `_NoInputs` if this machine has no suitable Blender.
        """
        job = await self._comparison.farm.call(routes.FETCH_JOB, self._source.job_id)
        need = parse_need(job.blender) if job.blender else None
        saved_by = (need.major, need.minor) if need else (0, 0)
        blender = await KeyBlender.find(self._context, self._source.wanted.blender_path, saved_by)
        if blender.is_missing:
            raise _NoInputs("This machine has no Blender 4.5 or newer that can open the file.")
        return blender

    async def _title(self, source: JobSource) -> str:
        return f"“{await self._comparison.title(source.job_id)}”"
