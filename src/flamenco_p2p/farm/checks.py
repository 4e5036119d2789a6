"""Records about the check of frames that a job takes from earlier versions."""

from typing import Annotated, Final

from msgspec import Meta, Struct

# These are part of a job's row.
MOST_CHECKED_FRAMES: Final = 100
MOST_EDITS: Final = 4
LONGEST_EDIT: Final = 300

_Frame = Annotated[int, Meta(ge=-(1 << 31), le=1 << 31)]
_Text = Annotated[str, Meta(max_length=LONGEST_EDIT)]


class CheckedFrame(Struct, frozen=True, array_like=True):
    """A frame that is rendered although an earlier job has its picture or its raw passes."""

    frame: _Frame
    job_id: _Text
    earlier_frame: _Frame


class CheckPlan(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The frames to compare with their earlier pictures, and those to compare with raw passes.

    The first frame that could be finished again is checked, too, whichever machine has its passes.
    `edits`: what has changed in the files, in words; after a difference, the keys have missed one.
    """

    kept: Annotated[tuple[CheckedFrame, ...], Meta(max_length=MOST_CHECKED_FRAMES)] = ()
    finished_again: Annotated[tuple[_Frame, ...], Meta(max_length=MOST_CHECKED_FRAMES)] = ()
    edits: Annotated[tuple[_Text, ...], Meta(max_length=MOST_EDITS)] = ()
