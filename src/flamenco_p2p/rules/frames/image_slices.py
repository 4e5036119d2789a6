"""Decide how machines share an image.

The job type cuts it into *slices*, a task each. A machine renders neighbouring slices in one go, as
a *range* of samples or rows. Each range costs some time of its own, so they are large while much is
left, and small at the end, when all machines should finish together.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p.farm.files import RANGES_FOLDER
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.tasks import TaskRole

IMAGE_JOB_TYPE: Final = "render-image"
SLICES: Final = 64  # of an image, as in the job type

SHORTEST_S: Final = 1.0
LONGEST_S: Final = 30.0
"""Limits the time between updates of the picture, and the work that a lost machine costs."""

_FEWEST_OF_LONG: Final = 4  # slices; fewer rows would mostly be margin
_OF_SHARE: Final = 0.55  # the rest makes up for slices that are harder than those so far
_SMALLEST_PART: Final = 0.5  # of a machine's work so far; less costs more than it balances
_GROWTH: Final = 16  # one range may have been much easier than the others
_CLEARLY_FASTER: Final = 1.15


class ImagePart(msgspec.Struct, frozen=True):
    """The parameter `image` of `blender-render`.

    `slices`: the first one, the one after the last, and how many there are. Without any, the task
    makes a sketch. None: it finishes the image. `is_whole`: the image has no slices.
    """

    name: str
    frame: int
    slices: tuple[int, int, int] | None = None
    subframe: float = 0.0
    is_whole: bool = False


class RangeTimes(NamedTuple):
    """What a machine has managed of a job.

    `first_s`: its first range, for which it opened the scene. `slices`, `seconds`: the later ones;
    while there are none, the first one. `last`: the slices of its last range.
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
        """Return how many slices of a range are probably left after a time."""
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

    `others`: the other machines that render the job; None: not known yet. `begun`: the slices that
    are left of their present ranges.
    """
    if own is None:
        return 1
    speed, *speeds = _speeds([own, *(one or own for one in others)])
    share = (waiting + begun) * speed / (speed + sum(speeds))
    size = max(share * _OF_SHARE, min(share, max(speed * SHORTEST_S, own.slices * _SMALLEST_PART)))
    longest = max(_FEWEST_OF_LONG, speed * LONGEST_S)
    return max(1, round(min(size, waiting, longest, max(_GROWTH * own.last, speed * SHORTEST_S))))


def patience_s(own: RangeTimes | None, others: Collection[RangeTimes], *, left: int) -> float:
    """Return how long a machine should leave a job to the others; 0: it would save time.

    It does not if they finish all that is `left` before it has rendered one slice. They need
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
    """Return how many machines are clearly faster than one; those without a speed are average."""
    return sum(speeds.get(one, 1.0) > _CLEARLY_FASTER * speeds.get(own, 1.0) for one in others)


def _speeds(range_times: Sequence[RangeTimes]) -> list[float]:
    """Return the slices per second. A first range is mostly loading, so it is only compared."""
    known = next((one for one in range_times if one.ranges > 1), None)
    return [
        one.slices_per_s
        if known is None or one.ranges > 1
        else max(one.slices_per_s, known.slices_per_s * known.first_s / max(one.first_s, 0.001))
        for one in range_times
    ]


def image_part(parameters: Mapping[str, Any]) -> ImagePart | None:
    """Return what a `blender-render` command makes of an image; None if it is an ordinary one."""
    try:
        return msgspec.convert(parameters.get("image"), ImagePart)
    except msgspec.ValidationError:
        return None


def following_slices(first: bytes, others: Iterable[bytes]) -> list[int]:
    """Return the slices of the tasks that can join a task, up to the first one that cannot.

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
    """Return whether a result stays inside the farm: a part of an image, or a probe."""
    return path.startswith(f"{RANGES_FOLDER}/")


def _slice_of(commands: bytes) -> tuple[str, int] | None:
    match msgspec.json.decode(commands):
        case [{"parameters": {"image": {"name": str(name), "slices": [int(first), end, _]}}}]:
            return (name, first) if end == first + 1 else None
        case _:
            return None


def has_usual_time(job: Job, role: TaskRole) -> bool:
    """Return whether a task is like the job's others: an image's last one may do all the work."""
    return role is not TaskRole.IMAGE or job.tally.total <= SLICES
