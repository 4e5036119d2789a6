"""Records about kept frames: those that a job takes from an earlier version of its scene."""

from collections.abc import Iterable
from typing import Any, Final

from msgspec import Struct

from flamenco_p2p.farm.completion import OpenedFile, RecordedKey
from flamenco_p2p.farm.files import OutputFile

MAX_LIST_BYTES: Final = 32 * 1024**2  # of `Keep.files` as JSON


class FrameFiles(Struct, frozen=True, omit_defaults=True):
    """The files of a frame: `results` if the farm copies them, else `paths` in a shared folder."""

    frame: int
    results: tuple[OutputFile, ...] = ()
    paths: tuple[str, ...] = ()


class FinishedFrame(FrameFiles, frozen=True):
    """`is_proved`: the job's own file gives this picture; it was not merely kept on request.

    `key`: if its worker has made one. `opened`: the shared files that it was rendered from.
    `has_raw_passes`: its machine has saved them, and may still have them. `is_finished_again`: it
    was made from them.
    """

    ended_ms: int = 0
    is_proved: bool = False
    took_ms: int = 0
    peak_bytes: int = 0
    key: RecordedKey | None = None
    opened: tuple[OpenedFile, ...] = ()
    has_raw_passes: bool = False
    is_finished_again: bool = False


class FinishedFrames(Struct, frozen=True, kw_only=True):
    """What a later version can keep of a job.

    `blender`: the series that has rendered it, if known. `lacks_blender`: no machine has that now.
    """

    frames: list[FinishedFrame]
    settings: dict[str, Any]
    lacks_blender: bool
    blender: str = ""


class Origin(Struct, frozen=True, omit_defaults=True):
    """Where a kept frame is from. `stamps`: its new metadata, if it had another number there."""

    frame: int
    job_id: str
    earlier_frame: int
    stamps: dict[str, str] = {}


class Keep(Struct, frozen=True, kw_only=True):
    """Frames to take from an earlier job instead of rendering them, such as "1-8,13-24".

    `proved`: keys or files have shown that they are the same, and the farm checks some of them;
    otherwise a person has asked for it. Frames that cannot be kept are rendered.
    The submission of a .blend adds their `files`, with the new job's paths, and the `node` that
    has them. `origins`: of frames that may come from another job, or have another number there.
    """

    job_id: str
    frames: str
    proved: bool = False
    files: tuple[FrameFiles, ...] = ()
    node: str = ""
    origins: tuple[Origin, ...] = ()

    def origins_of(self, frames: Iterable[int]) -> dict[str, dict[int, Origin]]:
        """Return the origins of some frames, by the earlier job and then by the new frame."""
        named = {one.frame: one for one in self.origins}
        by_job: dict[str, dict[int, Origin]] = {}
        for frame in frames:
            origin = named.get(frame) or Origin(frame, self.job_id, frame)
            by_job.setdefault(origin.job_id, {})[frame] = origin
        return by_job


class KeptFrom(Struct, frozen=True, kw_only=True):
    """Kept frames, and the job that has rendered them; it may be deleted."""

    job_id: str
    name: str
    frames: str


class KeptFrames(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The frames of a job that it has not rendered itself. `versions`: where they are from.

    `checked`: the frames that it could have kept, too, but renders as a check.
    """

    count: int
    frames: str
    proved: bool
    versions: tuple[KeptFrom, ...]
    checked: str = ""
