"""The requests to a Blender that stays open, and its answers.

Each `Message` is a line of JSON on Blender's stdin. Blender prints a frame's messages as always.
After the last one comes a line with the message's mark, and with a `RenderAnswer` or `FAILED`.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import IntEnum
from typing import TYPE_CHECKING, NamedTuple, TypedDict, final

if TYPE_CHECKING:
    from .raw_passes import PassRequest
    from .scenes import SceneQuestion

FAILED = "failed"

END_BATCH = "end batch"
"""This line on stdin ends the batch that is being rendered after its present frame."""

NO_REQUESTS_STATUS = 75
"""Blender ends with this status if a program that starts it keeps stdin for itself."""

GAVE_UP_STATUS = 76
"""Blender ends with this status if its next frame could be wrong, or is one that nobody wants."""


class HoldRequest(TypedDict):
    """The permission to copy held frames, which the worker passes on from a `HoldOrder`."""

    round: str
    frames: Sequence[tuple[int, int]]
    known: int
    is_checked: bool


class SceneRequest(TypedDict):
    """The permission to keep the scene, which the worker passes on from a `SceneOrder`."""

    round: str
    frames_ahead: int


class ImageRequest(TypedDict):
    """The part of a shared image to render, which the worker passes on from an `ImagePart`."""

    slices: tuple[int, int, int] | None
    subframe: float
    is_whole: bool
    folder: str  # for the ranges


class RenderRequest(TypedDict):
    """The frames to render, and where their files belong."""

    file: str
    files_may_change: bool  # they are shared; copied files are always the same
    arguments: Sequence[str]  # Blender opens the file with these
    output: str  # the output path of the frames
    frames: Sequence[int]
    frames_before: bool  # the file's scripts must see all earlier frames first
    previews_all: bool  # each frame gets a preview, whatever that costs
    in_safe_mode: bool  # each frame gets a call of its own, and no preview
    batch_limit_s: float | None  # None: the frames are one task
    outputs: str  # the folder that is delivered; "" with shared files
    checkout: str  # the folder of the job's copied files; "" with shared files
    staging: str  # the name of staging folders; "" with copied files
    job: str  # its id, for the records of a shared folder
    outdated: Sequence[str]  # existing frames that are not skipped
    node_folders: str
    output_rules: str
    holds: HoldRequest | None
    kept_scene: SceneRequest | None
    raw_passes: PassRequest | None
    image: ImageRequest | None


@final
class RenderMessage(TypedDict):
    """A request, with a random mark that no script prints by chance."""

    mark: str
    render: RenderRequest


@final
class QuestionMessage(TypedDict):
    """A submission's question to a Blender that has no file yet. Only the mark is printed."""

    mark: str
    question: SceneQuestion
    folder: str  # the working directory of the submission
    answer_path: str


Message = RenderMessage | QuestionMessage


class CostFacts(TypedDict):
    """A Blender's record of costs, which the worker reads as `BlenderCosts`."""

    frame_s: float
    starting_s: float
    interruption_s: float
    left_out_s: float
    restart_s: float
    reused_s: float


class RenderAnswer(NamedTuple):
    """What the frames of a request took of the machine."""

    frames: int  # that were rendered; others existed already, are copies or are finished again
    seconds: float
    processor_s: float
    cards: int
    can_reopen: bool  # opening the file again would leave nothing of these frames
    draws: bool = False  # the engine is EEVEE or Workbench
    needs_all_frames: bool = False  # it would have to rehearse those of another Blender
    card_assists: bool = False  # the processor renders, and a card composites or draws
    frame_s: float = 0.0  # a steady frame, or an estimate of it
    costs: CostFacts | None = None
    keeps_scene: bool = False  # by the farm's choice
    is_steady: bool = True  # no scene was prepared to be kept, or for its check
    waiting_share: float = 0.0  # of a frame of Cycles, for preparing and saving


class HoldFinding(IntEnum):
    """What workers have found out about a job's holds. The greatest one counts."""

    NONE = 0
    NEEDS_FIXED_SEED = 1  # only the animated seed keeps frames from being held
    CHECKED = 2  # a held frame was rendered, and had the same picture
    DIFFERS = 3  # it had another one, so no copy counts


class HoldFacts(TypedDict, total=False):
    """News about holds, which the worker adds up to a `HoldReport`."""

    copied: int
    saved_s: float
    finding: HoldFinding
    found: int
    spans: Sequence[tuple[int, int]]
    repeats: Sequence[tuple[int, int]]


class SceneFacts(TypedDict, total=False):
    """A frame for which the scene is kept, which the worker adds up to a `SceneReport`."""

    frames: int
    saved_s: float
    scenes: Sequence[str]
    checked: Sequence[str]


class CheckFailure(TypedDict):
    """A frame has another picture with a shortcut than without it."""

    frame: int
    changes: Sequence[str]  # those that the key has not noticed, as far as they are known
    is_of_kept_scene: bool


class RangeFacts(TypedDict):
    """The samples or rows that a picture shows, which the worker reads as a `ShownRange`."""

    image: str
    kind: str
    first: int
    end: int
    total: int
    margin: int
