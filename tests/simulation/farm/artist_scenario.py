"""A run of laws 5 and 6: versions of one shot, while an artist works in its folders."""

import random
from typing import NamedTuple

from tests.simulation.farm.scenario import NAMES, Drive, Hardware, Scenario, Step

FIRST_SEED = 1_000_000  # the lower ones belong to `scenario`
FILE_CHANGES = {
    "paint": 4, "dab": 4, "save": 4, "symlink": 2, "hard link": 1, "link elsewhere": 1,
    "rename": 2, "rename away": 2, "copy": 1, "copy with time": 1, "back up": 2, "remove": 2,
}  # fmt: skip
"""With their weights. To "dab" is to paint without changing the size."""
PROJECT_CHANGES = ("move project", "copy project", "copy project without times")
KILL, RIVAL = "kill", "rival"
FEW_CALLS = 5  # so that several things happen during one write
MOST_CALLS = 30  # about as many as one delivery makes


class Shot(NamedTuple):
    """What is submitted. `replaces`: the answer to "Replace?". `keeps`: frames of `earlier`."""

    frames: int
    video: bool
    folder: str = "out"
    overwrites: bool = True
    replaces: bool = False
    earlier: str = ""
    keeps: tuple[int, ...] = ()


class Touch(NamedTuple):
    """`choice` decides which files are meant.

    `at_call`: 0 for now; else it waits until the program makes this many calls for results' files.
    """

    choice: int
    at_call: int = 0


def derive(seed: int) -> Scenario:
    rng = random.Random(seed)
    drive = Drive(
        is_shared=seed % 2 == 0, is_coarse=rng.random() < 0.3, has_hard_links=rng.random() < 0.7
    )
    machines = tuple(
        Hardware(
            name, frame_s=round(rng.uniform(0.6, 2), 2), ahead_ms=rng.randint(-300, 300),
            thread_s=rng.choice((0, 0.003)), download_s=rng.choice((0.05, 0.05, 1.5)),
        )
        for name in NAMES[: rng.choice((2, 2, 2, 3))]
    )  # fmt: skip
    author = _Author(rng, [one.name for one in machines], drive, is_painting=seed % 7 != 0)
    return Scenario(seed, machines, author.write(), drive)


class _Author:
    """Writes steps that meet: nearly all jobs save to the same few names."""

    def __init__(self, rng, names, drive, *, is_painting):
        self._rng, self._names, self._drive, self._is_painting = rng, names, drive, is_painting
        self._steps, self._homes = [], {}
        self._shot = Shot(frames=rng.randint(2, 3), video=rng.random() < 0.25)

    def write(self):
        rng = self._rng
        for name in "abcde"[: rng.randint(3, 5)]:
            self._touch(rng.randint(0, 3), is_waiting=False)
            self._touch(rng.randint(0, 8), is_waiting=True)
            self._submit(name)
            for _ in range(rng.randint(0, 2)):
                self._disturb(name)
            self._add("wait", wait_s=rng.choice((0, 5, 8, 8)))
            if len(self._homes) > 1 and not self._drive.is_shared and rng.random() < 0.5:
                self._go_back()
            if rng.random() < 0.2:
                self._add(rng.choice(PROJECT_CHANGES), value=self._new_touch(rng.random() < 0.3))
        return tuple(self._steps)

    def _submit(self, name):
        rng, earlier = self._rng, [*self._homes][-1:]
        shot = self._shot._replace(
            folder="out" if rng.random() < 0.75 else "new", replaces=rng.random() < 0.7
        )
        home = self._names[0]
        if earlier and rng.random() < 0.4:
            keeps = rng.sample(range(1, shot.frames + 1), rng.randint(1, shot.frames - 1))
            shot = shot._replace(
                earlier=earlier[0], keeps=tuple(sorted(keeps)), folder=rng.choice(("out", "new"))
            )
            home = self._homes[shot.earlier]
        elif self._is_painting:  # either may set frames of the farm aside, too
            shot = shot._replace(overwrites=rng.random() < 0.85)
            home = home if rng.random() < 0.8 else rng.choice(self._names)
        self._homes[name] = home
        self._add("submit", home, name, shot)

    def _go_back(self):
        self._touch(self._rng.randint(0, 2), is_waiting=False)
        self._touch(self._rng.randint(0, 4), is_waiting=True)
        name = self._rng.choice([*self._homes][:-1])
        self._add("revert", self._homes[name], name)

    def _disturb(self, job):
        rng, machine = self._rng, self._rng.choice(self._names)
        wait_s = rng.uniform(0, 3)
        match rng.choice(("touch", "touch", "split", "crash", "cancel", "delete", "again")):
            case "touch":
                self._add("wait", wait_s=wait_s)
                self._touch(rng.randint(1, 3), is_waiting=rng.random() < 0.5)
            case "split":
                self._add("split", value=(machine,), wait_s=wait_s)
                self._add("join", wait_s=rng.uniform(4, 25))
            case "crash":
                self._add("crash", machine, wait_s=wait_s)
                self._add("start", machine, wait_s=rng.uniform(1, 6))
            case "cancel":
                self._add("cancel", machine, job, wait_s=wait_s)
                if rng.random() < 0.5:
                    self._add("requeue", machine, job, wait_s=rng.uniform(1, 4))
            case "delete":
                self._add(rng.choice(("delete", "purge")), machine, rng.choice([*self._homes]))
            case "again":
                self._add("render", machine, job, (rng.randint(1, self._shot.frames),), wait_s + 3)

    def _touch(self, count, *, is_waiting):
        weights = dict(FILE_CHANGES) if self._is_painting else {"wait": 20}
        if is_waiting:
            weights |= {KILL: 3, RIVAL: 4 * self._drive.is_shared}
        for kind in self._rng.choices([*weights], [*weights.values()], k=count):
            self._add(kind, value=self._new_touch(is_waiting))

    def _new_touch(self, is_waiting):
        rng = self._rng
        at_call = rng.randint(1, rng.choice((FEW_CALLS, MOST_CALLS))) if is_waiting else 0
        return Touch(rng.randrange(1000), at_call)

    def _add(self, kind, machine="", target="", value=None, wait_s=0):
        self._steps.append(Step(round(wait_s, 3), kind, machine, target, value))
