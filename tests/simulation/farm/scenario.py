"""What happens in a run: the machines, and a list of steps. A seed decides all of it.

A step that makes no sense when its time comes does nothing, so any step can be left out.
"""

import random
from typing import NamedTuple

NAMES = ("laptop", "desk", "tower", "attic", "cellar")
STATUS_REQUESTS = ("pause", "resume", "cancel", "requeue")
FAULTS = ("split", "join", "crash", "start", "wall", "fail")  # "fail": the machine's next task


class Hardware(NamedTuple):
    """`frame_s`: 0 if it does not render. `batch`: how many frames it reserves."""

    name: str
    frame_s: float = 3.0
    batch: int = 0
    ahead_ms: int = 0
    thread_s: float = 0.0
    download_s: float = 0.05


class Fix(NamedTuple):
    """Frames to keep of an earlier job. On some machines, the `checked` frame may differ."""

    earlier: str
    kept: tuple[int, ...]
    checked: int
    differs_on: tuple[str, ...]


class Plan(NamedTuple):
    """What is submitted. `jobs`: more than 1 for a set. Jobs of a machine may share a `folder`."""

    frames: int = 3
    chunk: int = 1
    video: bool = False
    jobs: int = 1
    folder: str = "out"
    fix: Fix | None = None


class Wall(NamedTuple):
    """A firewall that drops some machines' calls. Call backs through it may fail, too."""

    against: tuple[str, ...]
    calls_back: bool


class Step(NamedTuple):
    """After `wait_s`, a fault or a request on a machine. `target`: a job, or a set in capitals.

    `value`: a `Plan`; a `Wall`; frames; samples; for a split, the machines that leave together.
    """

    wait_s: float
    kind: str
    machine: str = ""
    target: str = ""
    value: object = None

    def __str__(self):
        at = self.machine and f"on {self.machine}"
        return " ".join(str(one) for one in (self.kind, self.target, self.value, at) if one)


class Drive(NamedTuple):
    """Where an artist's project is. `is_coarse`: its files' times have no fractions."""

    is_shared: bool
    is_coarse: bool
    has_hard_links: bool


class Scenario(NamedTuple):
    """`drive`: only in the runs of `artist_scenario`."""

    seed: int
    machines: tuple[Hardware, ...]
    steps: tuple[Step, ...]
    drive: Drive | None = None

    def __str__(self):
        steps = (f"  after {one.wait_s:g} s: {one}" for one in self.steps)
        return "\n".join((*(f"  {one}" for one in (*self.machines, self.drive) if one), *steps))


def jobs_of(target: str) -> list[str]:
    """Return the jobs of a set, or the job itself. A set may get a third one later."""
    return [f"{target.lower()}{no}" for no in (1, 2)] if target.isupper() else [target]


def derive(seed: int) -> Scenario:
    rng = random.Random(seed)
    machines = [_hardware(rng, name) for name in NAMES[: rng.choice((2, 2, 2, 3, 3, 5))]]
    if rng.random() < 0.3:
        machines[0] = machines[0]._replace(frame_s=0)
    names = [one.name for one in machines]
    author = _Author(rng, names)
    steps = author.write_fixes() if seed % 5 == 1 else author.write()
    if seed % 4 == 3:
        at = rng.choice((0, 0, rng.randrange(len(steps))))
        steps = (*steps[:at], *_walls(rng, names), *steps[at:])
    return Scenario(seed, tuple(machines), steps)


def _walls(rng, names):
    """Return the steps after which one machine cannot be dialled, or two that a third connects."""
    first, *others = rng.sample(names, len(names))
    if len(others) > 1 and rng.random() < 0.4:
        pairs = (first, others[0]), (others[0], first)
        return [Step(0, "wall", one, value=Wall((other,), calls_back=True)) for one, other in pairs]
    against = others if rng.random() < 0.7 else others[:1]
    return [Step(0, "wall", first, value=Wall(tuple(against), calls_back=rng.random() < 0.4))]


def _hardware(rng, name):
    batch = rng.choice((0, 0, 0, 1, 3))
    return Hardware(
        name, frame_s=round(rng.uniform(0.6, 1.5) if batch > 1 else rng.uniform(1.5, 5), 2),
        batch=batch, ahead_ms=rng.choice((0, rng.randint(-300, 300))),
        thread_s=rng.choice((0, 0, 0.003)), download_s=rng.choice((0.05, 0.05, 1.5)),
    )  # fmt: skip


class _Author:
    """Writes steps that meet: most requests come while the farm is split, and concern one job."""

    def __init__(self, rng, names):
        self._rng, self._names = rng, names
        self._steps, self._plans = [], {}
        self._away, self._off = (), []

    def write(self):
        rng = self._rng
        self._submit(wait_s=0)
        if rng.random() < 0.5:  # a new version, while or after the first one fills the folder
            first = self._steps[0]
            self._plans[name := "B" if first.target.isupper() else "b"] = first.value
            self._add("submit", first.machine, name, first.value, rng.uniform(3, 12))
        for _ in range(rng.choice((1, 1, 1, 2, 2, 3))):
            self._time_apart()
        if rng.random() < 0.2:
            self._last_word()
        self._heal()
        return tuple(self._steps)

    def write_fixes(self):
        """Return steps in which each version of a shot keeps frames of the one before."""
        rng, home = self._rng, self._machine()
        self._plans["a"] = plan = Plan(rng.randint(3, 5), rng.choice((1, 2)), rng.random() < 0.5)
        self._add("submit", home, "a", plan, wait_s=0)
        for earlier, name in rng.choice((["ax"], ["ax"], ["ax", "xy"])):
            if rng.random() < 0.2:
                self._fault()
            self._submit_fix(home, earlier, name)
            if rng.random() < 0.5:  # while the job is stored, or before its check has ended
                self._fault(rng.uniform(0, rng.choice((0.05, 2))))
            if rng.random() < 0.4:
                self._add(rng.choice(("cancel", "delete", "purge")), self._machine(), earlier)
            if rng.random() < 0.7:
                self._time_apart()
            self._heal()
        return tuple(self._steps)

    def _submit_fix(self, machine, earlier, name):
        rng, plan = self._rng, self._plans[earlier]
        checked, *kept = rng.sample(range(1, plan.frames + 1), rng.randint(2, plan.frames))
        differs_on = rng.choice(((), tuple(self._names), (self._machine(),)))
        fix = Fix(earlier, tuple(sorted(kept)), checked, differs_on)
        self._plans[name] = plan._replace(chunk=1, folder=rng.choice(("out", "new")), fix=fix)
        self._add("submit", machine, name, self._plans[name], rng.uniform(6, 20))

    def _last_word(self):
        """One part stops the newest job, while the other one has the time to finish it."""
        self._heal()
        rng, target, machine = self._rng, [*self._plans][-1], self._machine()
        self._add("requeue", machine, target, wait_s=3)
        self._away = (machine,)
        self._add("split", value=self._away, wait_s=rng.uniform(0.5, 4))
        kind = rng.choice(("cancel", "cancel", "cancel", "delete", "pause"))
        self._add(kind, machine, target, wait_s=0)
        self._heal(rng.uniform(10, 30))

    def _time_apart(self):
        rng = self._rng
        if rng.random() < 0.2:  # a machine leaves while it waits for an answer
            self._requests()
            self._away = (self._steps[-1].machine,)
            self._add("split", value=self._away, wait_s=rng.uniform(0, 0.008))
        else:
            self._fault()
        for _ in range(rng.randint(1, 3)):
            self._requests()
            if rng.random() < 0.1:
                self._fault()
            elif rng.random() < 0.1:  # while the request is on its way
                self._fault(rng.uniform(0, 0.008))
            elif rng.random() < 0.05:
                self._add("fail", self._machine(), wait_s=0)
        if rng.random() < 0.8:
            self._heal()
            if rng.random() < 0.2:  # while the parts merge
                self._fault(rng.uniform(0.3, 2))
        if rng.random() < 0.4:
            self._requests()

    def _add(self, kind, machine="", target="", value=None, wait_s=None):
        rng = self._rng
        if wait_s is None:
            wait_s = rng.choice((rng.uniform(0, 1), rng.uniform(1, 4), rng.uniform(4, 12)))
        self._steps.append(Step(round(wait_s, 3), kind, machine, target, value))

    def _machine(self):
        on = [one for one in self._names if one not in self._off]
        return on[0] if self._rng.random() < 0.3 else self._rng.choice(on)

    def _fault(self, wait_s=None):
        rng, on = self._rng, [one for one in self._names if one not in self._off]
        if rng.random() < 0.25 and len(on) > 1:
            self._off.append(rng.choice(on))
            self._add("crash", self._off[-1], wait_s=wait_s)
            if rng.random() < 0.3:
                self._add("start", self._off.pop())
            return
        away = rng.sample(self._names, rng.randint(1, len(self._names) // 2))
        self._away = ("laptop",) if rng.random() < 0.4 else tuple(sorted(away))
        self._add("split", value=self._away, wait_s=wait_s)

    def _heal(self, wait_s=None):
        if self._away:
            self._add("join", wait_s=wait_s)
        while self._off:
            self._add("start", self._off.pop())
        self._away = ()

    def _submit(self, wait_s=None):
        rng = self._rng
        plan = Plan(
            frames=rng.randint(2, 5), chunk=rng.choice((1, 1, 2)), video=rng.random() < 0.5,
            jobs=rng.choice((1, 1, 1, 1, 1, 2, 3)), folder="out" if rng.random() < 0.75 else "new",
        )  # fmt: skip
        name = "abcdefgh"[len(self._plans)]
        self._plans[name := name.upper() if plan.jobs > 1 else name] = plan
        machine = "laptop" if rng.random() < 0.7 else self._machine()
        self._add("submit", machine, name, plan, wait_s)

    def _requests(self):
        """Add a request, and often one that meets it on the other side of the split."""
        rng = self._rng
        if len(self._plans) < 3 and rng.random() < 0.1:
            self._submit()
            return
        target = rng.choice([*self._plans, *[*self._plans][-1:] * 3])
        plan, machine = self._plans[target], self._machine()
        job, late = rng.choice(jobs_of(target)), f"{target.lower()}3"
        family = rng.choice(("status", "status", "status", "frames", "frames", "samples", "bin"))
        if family in ("frames", "samples") or rng.random() < 0.3:
            target = job
        self._request(family, machine, target, plan, is_first=True)
        others = [one for one in self._names if (one in self._away) != (machine in self._away)]
        if rng.random() < 0.55:
            self._request(family, rng.choice(others or self._names), target, plan, is_first=False)
        if plan.jobs == 3 and all(one.target != late for one in self._steps):
            home = next(one.machine for one in self._steps if one.target == late[0].upper())
            self._add("submit", home, late, plan)

    def _request(self, family, machine, target, plan, *, is_first):
        rng = self._rng
        if family == "status":
            kind = rng.choices(STATUS_REQUESTS, (3, 1, 3, 1) if is_first else (1, 3, 1, 2))[0]
            self._add(kind, machine, target)
        elif family == "frames":
            new, old = plan.frames + 1, rng.randint(1, plan.frames)
            frames = rng.choice(((new,), (new,), (old,), (old,), (new, new + 1), (old, new)))
            self._add("render", machine, target, frames)
        elif family == "samples":
            self._add("override", machine, target, rng.choice((8, 16, 32)))
        elif is_first:
            self._add("delete" if rng.random() < 0.85 else "purge", machine, target)
        else:
            self._add("restore", machine, target)
