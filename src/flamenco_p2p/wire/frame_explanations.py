"""Why a frame was rendered again: how the inputs of its key differ from the version before."""

from msgspec import Struct


class FrameWanted(Struct, frozen=True, kw_only=True):
    """One of a job's frames."""

    frame: int


class ChangedBlock(Struct, frozen=True, kw_only=True):
    """A data-block that differs, such as `Object "Cube"`.

    `changes`: a line for each of the most telling ones. `more`: how many others it has.
    """

    name: str
    changes: tuple[str, ...]
    more: int = 0


class FrameExplanation(Struct, frozen=True, kw_only=True):
    """What Blender gets differently for a frame, compared with the job `earlier_job_id`.

    `code`: for programs; one of `differs`, `same`, `kept`, `no-earlier-version`, `files-gone` and
    `no-keys`. `blocks`: the most telling of those that differ. `more`: how many others differ.
    `notes`: sentences on what else has made the farm render the frame, or may have.
    """

    code: str
    sentence: str
    earlier_job_id: str = ""
    blocks: tuple[ChangedBlock, ...] = ()
    more: int = 0
    notes: tuple[str, ...] = ()


class FrameInputs(Struct, frozen=True, kw_only=True):
    """All that goes into a frame's key, as sorted lines for people. Their wording may change."""

    lines: tuple[str, ...]
