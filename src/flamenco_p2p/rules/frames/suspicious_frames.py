"""Track which frames of a job look wrong, from their thumbnails and from second renders of them."""

import zlib
from bisect import bisect_left, insort
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import dropwhile, groupby, islice, takewhile
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.verdicts import Choice, Verdict
from flamenco_p2p.rules.frames import frame_faults as rules
from flamenco_p2p.rules.frames.frame_faults import FrameLook

_REACH: Final = 2  # A frame's neighbours may be this many frame steps away.
_FAR_REACH: Final = 4
_LONGEST_BLACK_END: Final = 300  # More black frames at the end of a job are not suspected.
_FAR_TOLERANCE: Final = 2.0  # Distant neighbours may differ this many times as much as near ones.
_NOBODY: Final = WorkerId(b"")


class SeenFrame(Struct, frozen=True):
    task: int
    worker: WorkerId | None
    look: FrameLook


@dataclass
class SuspiciousFrames:
    """Finds the frames of one job that another machine should render again, and judges the results.

    `faults` maps frame numbers to what looks wrong. All frames of `bad_workers` are suspicious.
    """

    step: int = 0  # This is the smallest distance between two frame numbers.
    is_film: bool = True  # False for a script's pictures, which need not resemble each other.
    tests: Collection[int] = ()  # These tasks render small test frames, which are ignored.
    frames: dict[int, SeenFrame] = field(default_factory=dict)
    faults: dict[int, str] = field(default_factory=dict)
    bad_workers: set[WorkerId] = field(default_factory=set)
    given_up: set[int] = field(default_factory=set)  # These frames get no further attempt.
    verdicts: set[Verdict] = field(default_factory=set)
    _order: list[int] = field(default_factory=list)
    _sizes: Counter[tuple[int, int]] = field(default_factory=Counter)
    # The keys are pairs of a frame number and the checksum of its picture.
    _settled: dict[tuple[int, int], Verdict] = field(default_factory=dict)

    def add(self, pictures: Mapping[int, SeenFrame]) -> None:
        for frame, seen in pictures.items():
            if seen.task in self.tests:
                continue
            if frame not in self.frames:
                at = bisect_left(self._order, frame)
                gaps = [abs(frame - one) for one in self._order[max(0, at - 1) : at + 1]]
                self.step = min(filter(None, (self.step, *gaps)), default=0)
                insort(self._order, frame)
            else:
                self._sizes[self.frames[frame].look.size] -= 1
            self._sizes[seen.look.size] += 1
            self.frames[frame] = seen
            self.given_up.discard(frame)
        self._check_around(pictures)

    def learn(self, verdicts: Iterable[Verdict]) -> None:
        """Add verdicts; neither their order nor repetitions matter."""
        if not (new := {*verdicts} - self.verdicts):
            return
        self.verdicts |= new
        kept = sorted(one for one in self.verdicts if one.choice is not Choice.SECOND)
        self._settled = {(one.frame, one.picture): one for one in kept}
        wrong = {(one.first, one.frame) for one in self.verdicts if one.choice is Choice.SECOND}
        counts = Counter(worker for worker, _ in wrong)
        bad = {by for by in counts if counts[by] >= rules.BAD_FRAMES} | {one.erring for one in new}
        if bad := bad - self.bad_workers - {_NOBODY}:
            self.bad_workers |= bad
            self._check_around(frame for frame, seen in self.frames.items() if seen.worker in bad)
        # A verdict can also clear or incriminate the neighbours of its frame.
        self._check_around(one.frame for one in new)

    def verdict(self, frame: int) -> Verdict | None:
        """Return the verdict by which a frame has kept its picture after a re-render, or None."""
        return self._settled.get((frame, _checksum(self.frames[frame].look)))

    def to_render_again(self, *, is_idle: bool) -> Iterator[tuple[int, SeenFrame]]:
        """Yield the suspicious frames that deserve a second attempt.

        After several false alarms, only an idle worker gets them, and after many, no worker does.
        The frames of a bad worker are always yielded.
        """
        alarms = sum(one.choice is not Choice.UNKNOWN for one in self._settled.values())
        is_patient = alarms < (rules.FALSE_ALARMS_WHILE_IDLE if is_idle else rules.FALSE_ALARMS)
        for frame in sorted(self.faults.keys() - self.given_up):
            seen = self.frames[frame]
            if (is_patient or seen.worker in self.bad_workers) and not self.verdict(frame):
                yield frame, seen

    def compare(
        self, looks: Mapping[int, FrameLook], first: WorkerId, second: WorkerId,
        erring: WorkerId | None, *, is_second_safer: bool,
    ) -> list[Verdict]:  # fmt: skip
        """Compare the frames of the worker `first` with the `looks` of their renders by `second`.

        `erring` is the worker whose Blender has reported errors, if only one of the two has.
        `is_second_safer` says that only `first` has had errors anywhere in the job; these may have
        changed less than thumbnails can show.
        """
        pairs = {no: (self.frames[no].look, looks[no]) for no in looks.keys() & self.frames.keys()}
        spoilt = {
            frame
            for frame, pair in pairs.items()
            if erring and rules.errors_have_spoilt(*(pair[::-1] if erring == second else pair))
        }
        is_bad = first in self.bad_workers or (bool(spoilt) and erring != second)
        undecided = (Choice.UNKNOWN, Choice.SAME) if is_second_safer else (Choice.UNKNOWN,)
        verdicts = []
        for frame, pair in sorted(pairs.items()):
            choice = rules.choose_picture(
                *pair,
                by_others=self._neighbours(frame, (first, second), others=True),
                by_first=self._neighbours(frame, [first]),
                by_second=self._neighbours(frame, [second]),
            )
            blamed = erring if erring and frame in spoilt else _NOBODY
            if blamed:
                choice = Choice.FIRST if blamed == second else Choice.SECOND
            elif is_bad and choice in undecided:
                choice = Choice.SECOND
            verdicts.append(Verdict(frame, _checksum(pair[0]), choice, first, second, blamed))
        return verdicts

    def _check_around(self, frames: Iterable[int]) -> None:
        places = (bisect_left(self._order, frame) for frame in frames)
        spans = (self._order[max(0, at - _FAR_REACH) : at + _FAR_REACH + 1] for at in places)
        for frame in sorted({near for span in spans for near in span}) if self.is_film else ():
            if fault := self._fault(frame):
                self.faults[frame] = fault
            else:
                self.faults.pop(frame, None)

    def _fault(self, frame: int) -> str:
        if verdict := self.verdict(frame):
            return "rendered differently" if verdict.choice is Choice.UNKNOWN else ""
        seen = self.frames[frame]
        # If most frames have this frame's size, the neighbours may be wrong, so ignore the size.
        is_usual = 2 * self._sizes[seen.look.size] > len(self.frames)
        look = seen.look._replace(size=(0, 0)) if is_usual else seen.look
        fault = rules.find_fault(look, *self._nearest(frame)) or rules.find_fault(
            look, *self._independent(frame), _FAR_TOLERANCE
        )
        if not fault and self._has_black_end(frame):
            fault = "black"
        if not fault and seen.worker in self.bad_workers:
            return "rendered by a machine that makes bad frames"
        return fault

    def _has_black_end(self, frame: int) -> bool:
        """Return whether one machine has made all frames black from here to an end of the job.

        The film may really end black; a second attempt tells.
        """
        seen = self.frames[frame]
        if seen.worker is None or not rules.is_black(seen.look):
            return False

        def is_alike(one: int) -> bool:
            other = self.frames[one]
            is_same = other.worker == seen.worker and rules.is_black(other.look)
            return is_same and not self.verdict(one)

        for outer in (0, 1):
            sides = self._sides(frame)
            end = list(islice(sides[outer], _LONGEST_BLACK_END + 1))
            if len(end) <= _LONGEST_BLACK_END and all(map(is_alike, end)):
                others = dropwhile(is_alike, islice(sides[1 - outer], _LONGEST_BLACK_END))
                near = [self.frames[one] for one in islice(others, 2)]
                is_elsewhere = bool(near) and near[0].worker != seen.worker
                if is_elsewhere and rules.is_suddenly_black(seen.look, [one.look for one in near]):
                    return True
        return False

    def _sides(self, frame: int) -> tuple[Iterator[int], Iterator[int]]:
        """Return iterators over the frames before and after a frame, the nearest first."""
        order = self._order
        at = bisect_left(order, frame)
        after = at + 1 if order[at : at + 1] == [frame] else at
        earlier = (order[n] for n in range(at - 1, -1, -1))
        return earlier, (order[n] for n in range(after, len(order)))

    def _nearest(self, frame: int) -> rules.Neighbours:
        """Return a frame's neighbours. For a black frame, other black frames are skipped."""
        is_dark = rules.is_black(self.frames[frame].look)

        def neighbours(side: Iterator[int]) -> Sequence[FrameLook]:
            if is_dark:
                side = dropwhile(lambda one: rules.is_black(self.frames[one].look), side)
            else:
                side = takewhile(lambda one: abs(one - frame) <= _REACH * self.step, side)
            return [self.frames[one].look for one in islice(side, 2)]

        return rules.Neighbours(*map(neighbours, self._sides(frame)))

    def _independent(self, frame: int) -> rules.Neighbours:
        """Return nearby frames of other tasks and machines, as one fault may spoil many frames."""
        seen = self.frames[frame]

        def near_ones(side: Iterator[int]) -> Iterator[FrameLook]:
            for one in takewhile(lambda one: abs(one - frame) <= _FAR_REACH * self.step, side):
                other = self.frames[one]
                if other.task != seen.task and other.worker != seen.worker:
                    yield other.look

        # Equal frames in a row count once, or else there would seem to be no motion.
        sides = ([look for look, _ in groupby(near_ones(side))] for side in self._sides(frame))
        return rules.Neighbours(*(looks[:2] for looks in sides))

    def _neighbours(
        self, frame: int, by: Collection[WorkerId], *, others: bool = False
    ) -> rules.Neighbours:
        """Return a frame's neighbours from the workers `by`; with `others`, from all the rest."""

        def neighbours(side: Iterator[int]) -> Sequence[FrameLook]:
            seen = (self.frames[one] for one in side)
            return list(islice((one.look for one in seen if (one.worker in by) is not others), 2))

        return rules.Neighbours(*map(neighbours, self._sides(frame)))


def _checksum(look: FrameLook) -> int:
    return zlib.crc32(look.cells + f"{look.size} {look.invalid}".encode())
