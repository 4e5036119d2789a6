"""What second attempts have found out about suspicious frames."""

from enum import IntEnum

from msgspec import Struct

from flamenco_p2p.farm.ids import WorkerId


class Choice(IntEnum):
    """Which of two pictures is right. Of several choices about one picture, the greatest counts."""

    SECOND = 0
    UNKNOWN = 1
    FIRST = 2
    SAME = 3


class Verdict(Struct, frozen=True, order=True, array_like=True):
    """It holds for as long as the frame has this picture, of which `picture` is a checksum.

    `erring`: the worker whose errors have spoilt its picture, or empty.
    """

    frame: int
    picture: int
    choice: Choice
    first: WorkerId
    second: WorkerId
    erring: WorkerId = WorkerId(b"")


Verdicts = tuple[Verdict, ...]


def join_verdicts(one: Verdicts, other: Verdicts) -> Verdicts:
    return tuple(sorted({*one, *other}))
