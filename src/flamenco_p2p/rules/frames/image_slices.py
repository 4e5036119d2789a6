"""Decide how machines share an image.

The job type cuts the image into *slices*, a task each. A machine renders neighbouring slices in one
go, as a *range* of samples or rows. Each range has an overhead, so ranges are large while much is
left, and small at the end, when all machines should finish together.
"""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p.farm.files import RANGES_FOLDER
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.tasks import TaskRole

IMAGE_JOB_TYPE: Final = "render-image"
SLICES: Final = 64  # The job type cuts an image into this many slices; both numbers must agree.

SHORTEST_S: Final = 1.0
LONGEST_S: Final = 30.0
"""The longest time for a range. It limits the wait for updates and the cost of a lost machine."""

# `LONGEST_S` never limits a machine to fewer slices at once than this, as a thinner strip of the
# image would be mostly margin.
_FEWEST_SLOW_SLICES: Final = 4
# A machine gets only this part of its share of the slices at once, as later slices may be slower.
_PART_OF_SHARE: Final = 0.55
# A machine gets at least this fraction of the slices that it has rendered so far, within its share.
# The overhead of fewer slices would outweigh the better balance between machines.
_SMALLEST_PART: Final = 0.5
# A machine gets at most this many times as many slices as last time, as those may have been easy.
_MAX_GROWTH: Final = 16
_CLEARLY_FASTER: Final = 1.15


class ImagePart(msgspec.Struct, frozen=True):
    """The part of an image that a task renders: the parameter `image` of `blender-render`.

    `slices` is the first slice, the slice after the last, and the image's number of slices. With an
    empty range, the task makes a sketch; with None, it finishes the image. `is_whole` says that the
    image is not divided.
    """

    name: str
    frame: int
    slices: tuple[int, int, int] | None = None
    subframe: float = 0.0
    is_whole: bool = False


class RangeTimes(NamedTuple):
    """How fast a machine has rendered its ranges of a job so far.

    `first_s` is the time of its first range, which includes opening the scene. `slices` and
    `seconds` are the totals of the later ranges, or of the first while there is no other. `last` is
    the number of slices in its latest range.
    """

    first_s: float
    slices: int
    seconds: float
    last: int
    ranges: int = 1

    @property
    def slices_per_s(self) -> float:
        return self.slices / max(self.seconds, 0.001)

    def left_of(self, slices: int, after_s: float) -> float:
        """Return how many of `slices` this machine probably has left after `after_s` seconds."""
        return max(0.0, slices - after_s * self.slices_per_s)


def add_range(times: RangeTimes | None, slices: int, seconds: float) -> RangeTimes:
    if times is None:
        return RangeTimes(seconds, slices, seconds, slices)
    before = times if times.ranges > 1 else times._replace(slices=0, seconds=0.0)
    return RangeTimes(
        times.first_s, before.slices + slices, before.seconds + seconds, slices, times.ranges + 1
    )


def range_size(
    own: RangeTimes | None, others: Collection[RangeTimes | None], *, waiting: int, begun: float
) -> int:
    """Return how many of the waiting slices a machine gets: about half of its share.

    `others` has the times of the other machines that render the job, with None for a machine that
    has not finished a range. `begun` is the number of slices left of their present ranges.
    """
    if own is None:
        return 1
    speed, *speeds = _speeds([own, *(one or own for one in others)])
    share = (waiting + begun) * speed / (speed + sum(speeds))
    size = max(
        share * _PART_OF_SHARE, min(share, max(speed * SHORTEST_S, own.slices * _SMALLEST_PART))
    )
    longest = max(_FEWEST_SLOW_SLICES, speed * LONGEST_S)
    return max(
        1, round(min(size, waiting, longest, max(_MAX_GROWTH * own.last, speed * SHORTEST_S)))
    )


def patience_s(own: RangeTimes | None, others: Collection[RangeTimes], *, left: int) -> float:
    """Return how long a slow machine should leave a job to the others; 0 if its help saves time.

    Its help is useless if the others finish the `left` slices before it has rendered one. They need
    about as long again for the ranges that they have begun.
    """
    if not others:
        return 0.0
    speeds = _speeds([*others, *filter(None, [own])])
    own_s = min(one.first_s for one in others) if own is None else 1 / speeds.pop()
    others_s = math.ceil(left / len(others)) * len(others) / sum(speeds)
    return others_s if 2 * others_s < own_s else 0.0


def count_faster(
    own: WorkerId, others: Iterable[WorkerId], speeds: Mapping[WorkerId, float]
) -> int:
    """Count the machines that are clearly faster than `own`. Unknown speeds count as average."""
    return sum(speeds.get(one, 1.0) > _CLEARLY_FASTER * speeds.get(own, 1.0) for one in others)


def _speeds(range_times: Sequence[RangeTimes]) -> list[float]:
    """Return each machine's slices per second.

    A first range is mostly loading. So a machine that has no other range gets its speed by
    comparing that range with the first range of a machine whose speed is known.
    """
    known = next((one for one in range_times if one.ranges > 1), None)
    return [
        one.slices_per_s
        if known is None or one.ranges > 1
        else max(one.slices_per_s, known.slices_per_s * known.first_s / max(one.first_s, 0.001))
        for one in range_times
    ]


def image_part(parameters: Mapping[str, Any]) -> ImagePart | None:
    """Return which part of an image a `blender-render` command makes; None for ordinary frames."""
    try:
        return msgspec.convert(parameters.get("image"), ImagePart)
    except msgspec.ValidationError:
        return None


def following_slices(first: bytes, others: Iterable[bytes]) -> list[int]:
    """Return the slices at the start of `others` that can be rendered in one go with `first`.

    Each task is given by its commands.
    """
    found: list[int] = []
    last = _slice_of(first)
    for this in map(_slice_of, others):
        if last is None or this is None or this != (last[0], last[1] + 1):
            break
        found.append(this[1])
        last = this
    return found


def with_slices(parameters: Mapping[str, Any], more: int) -> dict[str, Any]:
    """Return the parameters of a slice's command, with more slices after its own."""
    first, end, slices = parameters["image"]["slices"]
    return {**parameters, "image": parameters["image"] | {"slices": [first, end + more, slices]}}


def is_range_file(path: str) -> bool:
    """Return whether a result is only for the farm's own use, and is never delivered.

    Such files are the parts of a divided image, and test frames that measure time for a deadline.
    """
    return path.startswith(f"{RANGES_FOLDER}/")


def _slice_of(commands: bytes) -> tuple[str, int] | None:
    match msgspec.json.decode(commands):
        case [{"parameters": {"image": {"name": str(name), "slices": [int(first), end, _]}}}]:
            return (name, first) if end == first + 1 else None
        case _:
            return None


def has_usual_time(job: Job, role: TaskRole) -> bool:
    """Return whether a task should take about as long as the job's other tasks.

    The task that finishes a divided image does not, as it may have to render all of the image.
    """
    return role is not TaskRole.IMAGE or job.tally.total <= SLICES
