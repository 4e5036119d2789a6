"""Nights of a farm in virtual time, in which an artist accepts the samples that are offered.

The true times have another form than those of `sample_search`: preparation and denoising run on
the processor, samples on the card, and pixels converge sooner in some frames than in others.
Machines take whole frames, and must open a file first.
`python -m tests.simulation.queue.nights COUNT FIRST_SEED`: judge a change by seeds that it was not
tuned on.
"""

import sys
from dataclasses import dataclass, field
from math import exp, sin
from random import Random
from statistics import fmean, median
from typing import NamedTuple

from flamenco_p2p.farm.deadlines import DeadlineState
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.jobs import Tally
from flamenco_p2p.rules.jobs.estimates import TaskDuration, estimate_step
from flamenco_p2p.rules.queue.forecast import Period, Queue, Remaining, end_with
from flamenco_p2p.rules.queue.order import QueuedJob
from flamenco_p2p.rules.queue.sample_search import Finding, Shot, Timing, search

NIGHT_S = 12 * 3600.0
OPENING_S = 20.0


class Outcome(NamedTuple):
    """`used`: the share of the time between the answer and the deadline."""

    samples: int
    answered_s: float
    used: float

    @property
    def is_good(self) -> bool:
        return 0.7 <= self.used <= 1


@dataclass(eq=False)
class Machine:
    card: float
    processor: float
    free_s: float = 0.0
    work: Timing | float | None = None  # a number: a frame of the other job
    opened: int = -1


@dataclass
class OtherJob:
    frames: int
    frame_s: float
    account: str  # the artist's own job is ahead; that of a colleague takes turns
    took: list[float] = field(default_factory=list)


class Night:
    def __init__(self, seed: int, too_long: float = 0, fixed: float = 0) -> None:
        """`too_long`: how many nights the job would take as it is. `fixed`: without samples."""
        self.luck = luck = Random(seed)
        self.machines = [
            Machine(exp(luck.uniform(-0.8, 0.8)), exp(luck.uniform(-0.4, 0.4)))
            for _ in range(luck.randint(2, 10))
        ]
        self.frames = range(1, luck.randint(25, 60) * len(self.machines))
        self.samples = self.own = luck.choice((128, 512, 1024, 4096))
        phase, waves, cut = luck.uniform(0, 6), luck.uniform(2, 9), luck.choice(self.frames)
        jump = luck.uniform(0.6, 1.7)
        self.detail = {
            frame: (1 + 0.35 * sin(phase + waves * frame / len(self.frames)))
            * (jump if frame > cut else 1) * luck.lognormvariate(0, 0.08)
            for frame in self.frames
        }  # fmt: skip
        self.converges = luck.choice((0.3, 1, 100)) * self.own
        self.fixed, self.scale = fixed or luck.uniform(0.01, 0.08), 1.0
        rate = sum(
            1 / fmean(self._true_s(f, self.own, m) for f in self.frames) for m in self.machines
        )
        self.scale = (too_long or luck.uniform(1.3, 3.5)) * NIGHT_S * rate / len(self.frames)
        frame_s, share = luck.uniform(60, 400), luck.choice((0, 0.1, 0.25))
        count = round(share * NIGHT_S * len(self.machines) / frame_s)
        self.other = OtherJob(count, frame_s, luck.choice(("anna", "ben")))
        self.other.took = [self._other_s(one) for one in self.machines * 3]
        self.now_s = self.lead_s = 0.0
        self.waiting, self.timings = [*self.frames], list[Timing]()
        self.probes, self.tried = list[tuple[int, int]](), set[int]()
        self.finding = Finding(DeadlineState.MEASURING)

    def _true_s(self, frame: int, samples: int, machine: Machine) -> float:
        limit = self.converges * self.detail[frame]
        taken = 0.15 * samples + 0.85 * limit * (1 - exp(-samples / limit))
        tracing = self.detail[frame] * taken / self.own * machine.card
        return self.scale * (self.fixed * machine.processor + tracing)

    def _other_s(self, machine: Machine) -> float:
        return self.other.frame_s * machine.card * self.luck.lognormvariate(0, 0.2)

    def _running(self) -> list[Timing]:
        return [one.work for one in self.machines if isinstance(one.work, Timing)]

    def _begin(self, machine: Machine) -> None:
        other, is_first = self.other, self.finding.state is DeadlineState.MEASURING
        if other.frames and not is_first and (other.account == "anna" or self.lead_s > 0):
            other.frames -= 1
            machine.work = seconds = self._other_s(machine)
            self.lead_s, samples = self.lead_s - seconds, 0
        elif self.probes or self.waiting:
            is_probe = bool(self.probes)
            frame, samples = self.probes.pop(0) if is_probe else (self.waiting.pop(0), self.samples)
            seconds = self._true_s(frame, samples, machine) * self.luck.lognormvariate(0, 0.06)
            machine.work = Timing(frame, samples, machine, seconds, is_probe)
            self.lead_s += seconds
        else:
            return
        machine.free_s = self.now_s + seconds + OPENING_S * (machine.opened != samples)
        machine.opened = samples

    def _step(self) -> None:
        for machine in self.machines:
            if machine.work is None:
                self._begin(machine)
        machine = min((one for one in self.machines if one.work), key=lambda one: one.free_s)
        self.now_s, work, machine.work = machine.free_s, machine.work, None
        if isinstance(work, Timing):
            self.timings.append(work)
        elif work:
            self.other.took.append(work)

    def _search(self) -> Finding:
        left, other = [*self.waiting, *(one.frame for one in self._running())], self.other
        done = Tally(total=other.frames + len(other.took), done=len(other.took))
        step_time = estimate_step(done, [TaskDuration(one, 1) for one in other.took])
        entry = QueuedJob(0, JobId(b"other"), 50, other.account)
        queue = Queue(
            [Remaining(entry, other.frames, other.frames, step_time)],
            [Period(0, {0: len(self.machines)})], {"anna": self.lead_s, "ben": 0},
            {}, {}, {}, frozenset(), is_fair=True,
        )  # fmt: skip

        def play(frame_s: float, anew: bool) -> float:
            count = len(self.frames if anew else left)
            job = Remaining(QueuedJob(1, JobId(b"own"), 50, "anna"), count, count, None)
            return end_with(queue, job, frame_s)

        ready = {*self.frames} - {*left}
        shot = Shot(self.frames, left, ready, self.samples, self.timings, self.machines, self.tried)
        return search(shot, play, NIGHT_S - self.now_s, was_on_time=False)

    def answer(self, not_before_s: float = 0) -> Finding:
        """Run until the farm has an answer at or after this time."""
        while True:
            self._step()
            is_due = self.now_s >= not_before_s
            if self.probes or any(one.is_probe for one in self._running()):
                continue
            if is_due or self.finding.state is DeadlineState.MEASURING or self.luck.random() < 0.1:
                self.finding = found = self._search()
                self.probes = [(frame, found.samples) for frame in found.probes]
                self.tried |= {samples for _, samples in self.probes}
                if is_due and found.state is not DeadlineState.MEASURING:
                    return found

    def accept(self, not_before_s: float = 0) -> Outcome:
        return self.finish(self.answer(not_before_s))

    def finish(self, found: Finding) -> Outcome:
        self.finding, answered_s = found, self.now_s
        if found.state is DeadlineState.OFFER:
            self.samples, self.waiting = found.samples, [*self.frames]
            for machine in self.machines:
                machine.work = None if isinstance(machine.work, Timing) else machine.work
        while self.waiting or self._running():
            self._step()
        return Outcome(
            found.samples, answered_s, (self.now_s - answered_s) / (NIGHT_S - answered_s)
        )


def nights_with_a_choice(count: int, first_seed: int = 0) -> list[Night]:
    """Return the first nights in which one sample would truly need at most 60 % of the time."""
    fewest = Finding(DeadlineState.OFFER, samples=1)
    candidates = range(first_seed, first_seed + 100 * count)
    seeds = (seed for seed in candidates if Night(seed).finish(fewest).used <= 0.6)
    return [Night(next(seeds)) for _ in range(count)]


if __name__ == "__main__":
    nights = [night.accept() for night in nights_with_a_choice(*map(int, sys.argv[1:]))]
    print(  # noqa: T201
        f"{sum(one.is_good for one in nights)} of {len(nights)} good, "
        f"{sum(one.used > 1 for one in nights if one.samples)} late, "
        f"{sum(not one.samples for one in nights)} without an offer; "
        f"median use {median(one.used for one in nights):.2f}, "
        f"median answer after {median(one.answered_s for one in nights) / 60:.0f} min"
    )
