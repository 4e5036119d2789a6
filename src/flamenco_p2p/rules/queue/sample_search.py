"""Find the most samples with which a job meets its deadline.

A frame's time is taken as the product of three factors: for its machine, its section of the shot,
and its samples. The factor for samples follows no formula, because of preparation, denoising and
adaptive sampling. So a sample count is offered only after test frames were rendered with it.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Collection, Hashable, Sequence
from math import inf, log
from statistics import fmean
from typing import Final, NamedTuple

from flamenco_p2p.farm.deadlines import DeadlineState

# The next five values are a job's duration as a share of the time left until its deadline.

# If people have accepted fewer samples, no even lower count is searched while the job needs at most
# this share of the time until its deadline. More test frames would only delay it.
_CLOSE: Final = 1.2
# A job that was not on time counts as on time again if it needs less than this share of the time.
_SAFE: Final = 0.95
# An offer of fewer samples is withdrawn if the job would need more than this share of the time.
_MOST: Final = 0.9
_AIM: Final = 0.85
# If the offered samples would need less than this share of the time, more samples are tried.
_LEAST: Final = 0.8

_SECTIONS: Final = range(3, 13)
_FRAMES_PER_SECTION: Final = 10
_FIRST_DIVISOR: Final = 32  # The first test frames get the job's samples divided by this.
# A forecast counts only once this share of the machines has timed a frame, because the quick
# machines report first.
_QUORUM: Final = 0.8
# One test frame is enough for a sample count within this factor of a measured count.
_NEAR: Final = 1.3
# Once test frames have cost this share of the job's machine time, each further sample count is
# tested with only one frame.
_BUDGET: Final = 0.04
_FREE_ROUNDS: Final = 4  # This many sample counts are tested in full, whatever that costs.
_MOST_ROUNDS: Final = 40
_FITTING_ROUNDS: Final = 40
# The estimated speed of each machine and each section of the shot is pulled towards the average, as
# if this many average frames had been measured there.
_DOUBT: Final = 0.1
_RESTART_S: Final = 3.0  # Blender must open the file again when the samples change.
_NOISY_S: Final = 5.0  # Frames shorter than this say little about their machine and section.
# Blender's first frames are slow. It counts as warm after this many frames, or after `_WARM_S`.
_WARM_FRAMES: Final = 20
_WARM_S: Final = 10.0
_INSTANT_S: Final = 0.001

PlayQueue = Callable[[float, bool], float]
"""Simulates the queue, and returns in how many seconds the job ends.

The arguments are the time of one frame, and whether the job starts again from its first frame.
"""


class Timing(NamedTuple):
    frame: int
    samples: int
    machine: Hashable
    seconds: float
    is_probe: bool


class Shot(NamedTuple):
    frames: Sequence[int]  # The frames are in ascending order.
    remaining: Sequence[int]
    finished: Collection[int]
    samples: int
    timings: Sequence[Timing]
    machines: Collection[Hashable]  # These are the machines that may render the job.
    # These are the sample counts of all test frames, including those that have no timing.
    tried: Collection[int]
    chunk: int = 1
    start_s: float = 0.0
    rendered: float = 1.0  # This share of the frames is rendered; the others are copies.


class Finding(NamedTuple):
    """The result of a search for a sample count that meets the deadline.

    If there are `probes`, these frames should be rendered next with `samples`. Otherwise `samples`
    is the count that is offered to people.
    """

    state: DeadlineState
    end_s: float = inf
    samples: int = 0
    offered_end_s: float = inf
    probes: Sequence[int] = ()
    why: str = ""  # This tells people why no lower sample count was searched for.


def spread_frames(frames: Sequence[int]) -> list[int]:
    """Divide a shot into equal sections, and return the middle frame of each section."""
    count = min(len(frames), _SECTIONS[-1], max(_SECTIONS[0], len(frames) // _FRAMES_PER_SECTION))
    return [frames[(2 * at + 1) * len(frames) // (2 * count)] for at in range(count)]


def middle_frame(frames: Sequence[int], among: Collection[int]) -> int:
    """Return the frame of `among` that is nearest to the middle of the shot.

    People compare this frame, because the first and the last frames are often black.
    """
    return min(among, key=lambda one: (abs(one - frames[len(frames) // 2]), one))


class _Model:
    """Predicts a frame's time from fitted factors for samples, machine and section of the shot."""

    def __init__(self, shot: Shot) -> None:
        self._frames, self._sections = shot.frames, len(spread_frames(shot.frames))
        # A sample count needs several timings: a single one mostly shows how heavy its frame is.
        counts = Counter(one.samples for one in shot.timings)
        enough = min(self._sections, _SECTIONS[0])
        self.measured = sorted({n for n in counts if counts[n] >= enough} | {shot.samples})
        self._of_samples, of_machine, self._of_section = _fit([
            ((one.samples, one.machine, self._section(one.frame)), max(_INSTANT_S, one.seconds))
            for one in shot.timings
            if one.samples in self.measured
        ])  # fmt: skip
        # A machine that has not finished any frame yet is probably slow.
        slowest = max(of_machine.values())
        machines = [of_machine.get(one, slowest) for one in shot.machines] or [slowest]
        self._usual_machine = 1 / fmean(1 / one for one in machines)
        self.tail = shot.chunk * (max(machines) / self._usual_machine) / 2 * (len(machines) > 1)
        """At the end, the job waits for its slowest machine for this many average frames."""

    def _section(self, frame: int) -> int:
        return bisect_left(self._frames, frame) * self._sections // len(self._frames)

    def weight(self, frames: Sequence[int]) -> float:
        return fmean([self._of_section.get(self._section(one), 1.0) for one in frames] or [0.0])

    def frame_s(self, samples: int) -> float:
        """Return the time of an average frame with these samples on an average machine.

        Between measured sample counts, the time is interpolated by a power law.
        """
        known, seconds = self.measured, self._of_samples
        at = bisect_left(known, samples)
        low, high = (known[at - 1], known[at]) if at else (known[0], known[-1])
        power = log(seconds[high] / seconds[low]) / log(high / low) if high > low else 1.0
        return float(self._usual_machine * seconds[low] * (samples / low) ** power)


def _fit(rows: Sequence[tuple[Sequence[Hashable], float]]) -> list[dict[Hashable, float]]:
    """Fit a factor to each key, so that the product of a row's three factors matches its time.

    Returns one mapping from keys to factors for each of the three columns.
    """
    factors = [{keys[column]: 1.0 for keys, _ in rows} for column in range(3)]
    first, second, third = factors
    for _ in range(_FITTING_ROUNDS):
        for column, doubt in enumerate((0.0, _DOUBT, _DOUBT)):
            own = factors[column]
            sums, weights = dict.fromkeys(own, doubt), dict.fromkeys(own, doubt)
            for keys, seconds in rows:
                expected = first[keys[0]] * second[keys[1]] * third[keys[2]]
                weight = first[keys[0]] / (first[keys[0]] + _NOISY_S)
                sums[keys[column]] += weight * own[keys[column]] * seconds / expected
                weights[keys[column]] += weight
            own |= {key: sums[key] / weights[key] for key in own}
    return factors


def search(shot: Shot, play: PlayQueue, left_s: float, *, was_on_time: bool) -> Finding:
    """Find out whether a job ends within `left_s` seconds.

    If it does not, the result offers fewer samples, or names the test frames to render next.
    """
    # Finished frames do not prove that rendering has begun: they may be kept from an earlier
    # version.
    has_begun = shot.finished and shot.timings
    if has_begun and shot.remaining and not shot.tried and shot.samples > 1:
        spread = sorted({middle_frame(shot.frames, shot.finished), *spread_frames(shot.frames)})
        first = max(1, shot.samples // _FIRST_DIVISOR)
        return Finding(DeadlineState.MEASURING, samples=first, probes=spread)
    own_s = [one.seconds for one in shot.timings if one.samples == shot.samples]
    is_warming_up = was_on_time and len(own_s) < _WARM_FRAMES and sum(own_s) < _WARM_S
    if len(own_s) < 2 or is_warming_up:
        return Finding(DeadlineState.ON_TIME if was_on_time else DeadlineState.MEASURING)
    model = _Model(shot)
    end_s = play(model.frame_s(shot.samples) * model.weight(shot.remaining), False)
    state = DeadlineState.ON_TIME if end_s <= left_s else DeadlineState.LATE
    if end_s <= left_s * (1 if was_on_time else _SAFE):
        found = Finding(DeadlineState.ON_TIME)
    elif shot.samples in shot.tried and end_s <= _CLOSE * left_s:
        found = Finding(state, why="That is too close to start again.")
    else:
        found = _fewer_samples(shot, model, play, left_s) or Finding(state)
    has_quorum = len({one.machine for one in shot.timings}) >= _QUORUM * len(shot.machines)
    is_sure = has_quorum or was_on_time or len(shot.finished) >= 2 * len(shot.machines)
    if is_sure or found.probes:
        return found._replace(end_s=end_s)
    return Finding(DeadlineState.MEASURING)


def _fewer_samples(shot: Shot, model: _Model, play: PlayQueue, left_s: float) -> Finding | None:
    """Return an offer of fewer samples, or the next test frames; None if no sample count fits."""
    weight, restart_s = model.weight(shot.frames), max(_RESTART_S, shot.start_s)

    def end_s(samples: int) -> float:
        frame_s = model.frame_s(samples) * weight
        return restart_s + play(frame_s, True) + model.tail * frame_s

    def most_samples(share: float) -> int:
        return bisect_left(range(1, shot.samples), share * left_s, key=end_s)

    probes = [one for one in shot.timings if one.is_probe and one.samples < shot.samples]
    comparable = sorted({one.samples for one in probes if one.frame in shot.finished}, reverse=True)
    best = next((one for one in comparable if end_s(one) <= _MOST * left_s), 0)
    offer = Finding(DeadlineState.OFFER, samples=best, offered_end_s=end_s(best)) if best else None
    # Testing a sample count takes time, too. Unless that time is subtracted, each count would be
    # too high by the end of its test.
    tested = len(spread_frames(shot.frames)) / (len(shot.frames) * shot.rendered)
    testing = min(0.5, 2 * restart_s / left_s + tested / 2)
    wanted = _rounded(most_samples(_AIM * (1 - testing)) or most_samples(_MOST))
    if not shot.finished or wanted <= best or (offer and offer.offered_end_s >= _LEAST * left_s):
        return offer
    job_s = model.frame_s(shot.samples) * weight * len(shot.frames) * shot.rendered
    rounds = len(shot.tried)
    is_costly = rounds >= _FREE_ROUNDS and sum(one.seconds for one in probes) > _BUDGET * job_s
    has_failed = wanted in shot.tried and all(one.samples != wanted for one in probes)
    if rounds >= _MOST_ROUNDS or wanted in comparable or has_failed:
        return offer
    is_near = any(1 / _NEAR <= wanted / one <= _NEAR for one in model.measured)
    spread = () if is_near or is_costly else spread_frames(shot.frames)
    frames = {middle_frame(shot.frames, shot.finished), *spread}
    return Finding(DeadlineState.MEASURING, samples=wanted, probes=sorted(frames))


def _rounded(samples: int) -> int:
    """Round down to a number that people would type: 184 to 180."""
    step = 1 if samples < 100 else 5 if samples < 300 else 10
    return samples // step * step
