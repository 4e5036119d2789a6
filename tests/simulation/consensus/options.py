"""The options of a run: derived from profile and seed, and printed with a failure.

A change of one option does not affect the others, so that runs can be reduced.
"""

from dataclasses import dataclass, replace
from random import Random

FAULTS = (
    "halves", "thirds", "one way", "leader alone", "crash", "crash some", "crash all",
    "suspend", "stall", "leave", "sleep", "slow disk", "wall jump", "slow link", "disconnect",
)  # fmt: skip
PROFILES = ("generations", "raft", "many", "quiet", "locks", "updates")


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The options of one run. `start`: together, staggered, or apart.

    `rng_offset`: gives the same run other random numbers. `pause_s`: mean time between faults.
    `reach`: factor on their duration. `step_faults`: also faults exactly at steps of the protocol.
    `coded`: messages are encoded and decoded.
    """

    seed: int
    profile: str
    rng_offset: int = 0
    nodes: int
    duration_s: float
    start: str
    faults: tuple[str, ...]
    pause_s: float
    reach: float
    step_faults: bool
    loss: float
    double: float
    stray: float
    delay_s: tuple[float, float]
    fsync_s: tuple[float, float]
    spikes: bool
    drift: float
    coded: bool
    client_s: tuple[float, float]

    @property
    def quiet(self) -> bool:
        """Whether only the faults of the profile itself happen."""
        return self.profile == "quiet"


def derive(seed: int, profile: str = "generations") -> Options:
    """Return the options of a seed."""
    rng = Random(f"options/{profile}/{seed}")
    derivations = (_generations, _raft, _many, _quiet, _locks, _updates)
    return derivations[PROFILES.index(profile)](seed, rng)


def _fault_kinds(rng: Random) -> tuple[str, ...]:
    """Return the kinds of faults of a run. With fewer kinds, rare mixtures come up more often."""
    share = rng.choice((0.3, 0.6, 0.9))
    chosen = tuple(fault for fault in FAULTS if rng.random() < share)
    return chosen or (rng.choice(FAULTS),)


def _generations(seed: int, rng: Random) -> Options:
    return Options(
        seed=seed,
        profile="generations",
        nodes=rng.choice((1, 2, 2, 3, 3, 4, 5, 5, 7, 9)),
        duration_s=rng.choice((30.0, 60.0, 120.0)),
        start=rng.choice(("together", "together", "staggered", "apart")),
        faults=_fault_kinds(rng),
        pause_s=rng.choice((2.0, 4.0, 8.0)),
        reach=1.0,
        step_faults=rng.random() < 0.5,
        loss=rng.choice((0.0, 0.0, 0.01, 0.05)),
        double=rng.choice((0.0, 0.01)),
        stray=rng.choice((0.0, 0.0, 0.005)),
        delay_s=(0.0002, rng.choice((0.002, 0.005, 0.02, 0.08))),
        fsync_s=rng.choice(((0.0005, 0.002), (0.001, 0.02), (0.005, 0.06))),
        spikes=rng.random() < 0.5,
        drift=rng.choice((0.0, 0.05)),
        coded=seed % 4 == 0,
        client_s=(0.02, 0.2),
    )


def _locks(seed: int, rng: Random) -> Options:
    """Return options for a small farm that is locked, loses laptops and gets them back."""
    nodes, pause_s = rng.choice((2, 3, 3, 4, 5)), rng.choice((4.0, 8.0, 16.0))
    options = replace(_generations(seed, rng), profile="locks", start="together", duration_s=90.0)
    return replace(options, nodes=nodes, pause_s=pause_s, client_s=(0.05, 0.4))


def _updates(seed: int, rng: Random) -> Options:
    """Return options for a small farm whose machines change their versions."""
    nodes, pause_s = rng.choice((1, 2, 3, 3, 4, 5)), rng.choice((4.0, 8.0, 16.0))
    options = replace(_generations(seed, rng), profile="updates", duration_s=90.0)
    return replace(options, nodes=nodes, pause_s=pause_s, client_s=(0.05, 0.4))


def _raft(seed: int, rng: Random) -> Options:
    """Return options for mostly one generation: faults are heavy, frequent and short."""
    return Options(
        seed=seed,
        profile="raft",
        nodes=rng.choice((3, 3, 4, 5)),
        duration_s=rng.choice((25.0, 40.0)),
        start="together",
        faults=_fault_kinds(rng),
        pause_s=rng.choice((0.3, 0.6, 1.2)),
        reach=0.08,
        step_faults=rng.random() < 0.5,
        loss=rng.choice((0.0, 0.05, 0.2)),
        double=rng.choice((0.0, 0.1)),
        stray=rng.choice((0.0, 0.02)),
        delay_s=(0.0002, rng.choice((0.01, 0.05, 0.15))),
        fsync_s=rng.choice(((0.0005, 0.002), (0.005, 0.05), (0.02, 0.2))),
        spikes=False,
        drift=rng.choice((0.0, 0.05)),
        coded=seed % 4 == 0,
        client_s=(0.01, 0.1),
    )


def _many(seed: int, rng: Random) -> Options:
    return Options(
        seed=seed,
        profile="many",
        nodes=rng.randint(15, 30),
        duration_s=30.0,
        start=rng.choice(("together", "staggered", "apart")),
        faults=_fault_kinds(rng),
        pause_s=rng.choice((2.0, 4.0)),
        reach=1.0,
        step_faults=rng.random() < 0.5,
        loss=rng.choice((0.0, 0.01)),
        double=0.0,
        stray=0.0,
        delay_s=(0.0002, rng.choice((0.002, 0.02))),
        fsync_s=(0.001, 0.02),
        spikes=False,
        drift=0.05,
        coded=False,
        client_s=(0.05, 0.3),
    )


def _quiet(seed: int, rng: Random) -> Options:
    """Return options for a decent LAN, where only leaders fail, to measure the failover."""
    return Options(
        seed=seed,
        profile="quiet",
        nodes=rng.choice((3, 5, 7)),
        duration_s=60.0,
        start="together",
        faults=(),
        pause_s=1000.0,
        reach=1.0,
        step_faults=False,
        loss=0.0,
        double=0.0,
        stray=0.0,
        delay_s=(0.0002, 0.005),
        fsync_s=(0.001, 0.02),
        spikes=False,
        drift=0.05,
        coded=seed % 4 == 0,
        client_s=(0.02, 0.2),
    )
