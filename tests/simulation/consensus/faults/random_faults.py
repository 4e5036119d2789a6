"""Random faults: partitions, crashes, sleep, departures, slow disks, wrong clocks."""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from flamenco_p2p.raft.effects import MemberRole
from tests.simulation.consensus.network import Link

if TYPE_CHECKING:
    from tests.simulation.consensus.machine import Environment, Machine

LEAVE_TIMEOUT_S = 2.0
WALL_JUMPS_MS = (-3_600_000, -5_000, 5_000, 600_000, 86_400_000 * 365 * 20)


class Faults:
    """Causes a random fault every few seconds, and ends it again."""

    def __init__(self, env: Environment) -> None:
        self.on = True
        self._env = env
        self._rng = env.world.rng("faults")
        self._duration_factor = env.options.reach
        self._kinds: dict[str, Callable[[], None]] = {
            "halves": lambda: self._partition(2),
            "thirds": lambda: self._partition(3),
            "one way": self._one_way,
            "leader alone": self._leader_alone,
            "crash": lambda: self._crash(1),
            "crash some": lambda: self._crash(self._rng.randint(1, len(env.machines))),
            "crash all": self._crash_all,
            "suspend": self._suspend,
            "stall": self._stall,
            "leave": self._leave,
            "sleep": self._sleep,
            "slow disk": self._slow_disk,
            "wall jump": self._wall_jump,
            "slow link": self._slow_link,
            "disconnect": self._disconnect,
        }

    def start(self) -> None:
        """Cause faults from now on."""
        if self._env.options.faults:
            self._schedule_next()

    def _schedule_next(self) -> None:
        pause = self._rng.expovariate(1 / self._env.options.pause_s) + 0.1
        self._env.world.after(pause, self._cause_fault)

    def _cause_fault(self) -> None:
        if self.on:
            self._kinds[self._rng.choice(self._env.options.faults)]()
            self._schedule_next()

    # --- the network

    def _partition(self, count: int) -> None:
        parts: list[list[int]] = [[] for _ in range(count)]
        for machine in self._env.machines:
            self._rng.choice(parts).append(machine.number)
        self.split(parts, self._duration_s(0.5, 25))

    def split(self, parts: list[list[int]], seconds: float) -> None:
        """Partition the machines into groups for a while."""
        groups = [frozenset(part) for part in parts if part]
        numbers = range(len(self._env.machines))
        links = [
            (a, b)
            for a in numbers
            for b in numbers
            if a != b and not any(a in group and b in group for group in groups)
        ]
        self._note("cut: " + " | ".join(" ".join(f"n{n}" for n in sorted(g)) for g in groups))
        self._cut(links, seconds)

    def _one_way(self) -> None:
        numbers = range(len(self._env.machines))
        links = [(a, b) for a in numbers for b in numbers if a != b]
        cut = self._rng.sample(links, min(len(links), self._rng.randint(1, len(numbers))))
        self._note("cut one way: " + ", ".join(f"n{a} -> n{b}" for a, b in cut))
        self._cut(cut, self._duration_s(0.5, 15))

    def _leader_alone(self) -> None:
        leader_number = self._leader_or_any().number
        rest = [m.number for m in self._env.machines if m.number != leader_number]
        self.split([[leader_number], rest], self._duration_s(0.5, 20))

    def _cut(self, links: Iterable[Link], seconds: float) -> None:
        restore = self._env.network.cut(links)

        def end() -> None:
            restore()
            self._note("a cut has ended")

        self._env.world.after(seconds, end)

    def _slow_link(self) -> None:
        a, b = (self._rng.choice(self._env.machines).number for _ in range(2))
        network = self._env.network
        network.slow_down((a, b), self._rng.choice((0.05, 0.3, 1.0)))
        self._note(f"n{a} -> n{b} is slow")
        self._env.world.after(self._duration_s(1, 15), network.slow_down, (a, b), 0.0)

    # --- the machines

    def _crash(self, count: int) -> None:
        for machine in self._rng.sample(self._env.machines, count):
            machine.crash()
            self._env.world.after(self._duration_s(0.1, 30), machine.start)

    def _crash_all(self) -> None:
        """Crash all machines; they restart in any order, or nearly at once."""
        spread = self._rng.choice((0.5, 25.0))
        for machine in self._env.machines:
            machine.crash()
            self._env.world.after(self._duration_s(0.1, spread), machine.start)

    def _disconnect(self) -> None:
        """Close all connections of a machine; they open again soon."""
        machine = self._leader_or_any()
        self._note(f"{machine.name}'s connections end")
        machine.report_connections(connected=False)
        self._env.world.after(
            self._rng.uniform(0.1, 1.0), lambda: machine.report_connections(connected=True)
        )

    def _suspend(self) -> None:
        self._env.machines[self._random_number()].stall(
            self._duration_s(2, 25),
            clock_stops=self._rng.random() < 0.5,
            keeps=self._rng.choice((0, 0.3)),
        )

    def _stall(self) -> None:
        self._env.machines[self._random_number()].stall(self._rng.uniform(0.1, 3))

    def _leave(self) -> None:
        """Stop a node in order: once the farm has let it go, or after two seconds."""
        machine = self._leader_or_any()
        if machine.awake and not machine.leaving:
            machine.leave()
            now = self._env.world.now
            self._stop_when_released(machine, machine.starts, now + LEAVE_TIMEOUT_S, machine.start)

    def _stop_when_released(
        self, machine: Machine, starts: int, deadline: float, restart: Callable[[], None]
    ) -> None:
        if machine.starts != starts or not self.on:
            return
        if machine.status.has_left or self._env.world.now >= deadline:
            machine.crash(clean=True)
            self._env.world.after(self._duration_s(0.5, 30), restart)
        else:
            self._env.world.after(
                0.05, self._stop_when_released, machine, starts, deadline, restart
            )

    def _sleep(self) -> None:
        """Suspend a machine after a warning; its node continues afterwards."""
        machine = self._leader_or_any()
        if machine.awake and not machine.leaving:
            machine.leave()
            self._env.world.after(self._rng.uniform(0.2, 2), self._suspend_after_leaving, machine)

    def _suspend_after_leaving(self, machine: Machine) -> None:
        if self.on and machine.leaving and machine.awake:
            machine.leaving = False
            machine.stall(self._duration_s(2, 30), clock_stops=True, keeps=0)

    def _slow_disk(self) -> None:
        disk = self._env.machines[self._random_number()].disk
        disk.slowness = self._rng.choice((10.0, 40.0))
        self._note("a disk is slow")

        def end() -> None:
            disk.slowness = 1.0

        self._env.world.after(self._duration_s(1, 15), end)

    def _wall_jump(self) -> None:
        machine = self._env.machines[self._random_number()]
        machine.wall_skew_ms = self._rng.choice(WALL_JUMPS_MS)
        self._note(f"{machine.name}'s wall clock is {machine.wall_skew_ms / 1000:.0f} s ahead")

    # --- the end

    def heal(self) -> None:
        """End all faults and start every machine."""
        self.on = False
        self._env.step_faults.on = False
        self._env.network.heal()
        self._note("all faults have ended")
        for machine in self._env.machines:
            machine.disk.slowness = 1.0
            machine.disk.spikes = False
            machine.wake_now()
            if machine.leaving and machine.up:
                machine.crash(clean=True)
            machine.start()

    def _random_number(self) -> int:
        return self._rng.randrange(len(self._env.machines))

    def _leader_or_any(self) -> Machine:
        """Return the leader in most cases, because its faults are the interesting ones."""
        leaders = [m for m in self._env.machines if m.status.role is MemberRole.LEADER]
        if leaders and self._rng.random() < 0.6:
            return self._rng.choice(leaders)
        return self._rng.choice(self._env.machines)

    def _duration_s(self, low: float, high: float) -> float:
        return self._rng.uniform(low, high) * self._duration_factor

    def _note(self, what: str) -> None:
        self._env.world.note("", what)
