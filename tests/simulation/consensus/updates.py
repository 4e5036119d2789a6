"""Updates: machines change to the next version, go back, or stay behind until the end.

Machines of different versions exchange no message. Each version applies an entry in its own way,
so the databases differ in the end if a machine ever applies an entry that another version has
applied elsewhere, and keeps the result.
"""

from typing import TYPE_CHECKING

from flamenco_p2p.raft.new_version import branch_off

if TYPE_CHECKING:
    from tests.simulation.consensus.machine import Environment, Machine

CANARY_S = (3.0, 25.0)
FAILING_SHARE = 0.4


class Updates:
    """Changes the version of a machine every few seconds, while `on`."""

    def __init__(self, env: Environment) -> None:
        self.on = True
        self._env = env
        self._rng = env.world.rng("updates")
        machines = env.machines
        env.network.admits = lambda a, b: machines[a].version == machines[b].version
        self._schedule_next()

    def _schedule_next(self) -> None:
        self._env.world.after(self._rng.uniform(1, 12), self._change_one)

    def _change_one(self) -> None:
        if not self.on:
            return
        self._schedule_next()
        machine, dice = self._rng.choice(self._env.machines), self._rng.random()
        newest = max(one.version for one in self._env.machines)
        if machine.way_back is not None:
            return
        if dice < 0.15:  # by hand, or undone with the same format
            self._restart_as(machine, max(0, machine.version + self._rng.choice((-1, 1))))
        elif machine.version == newest:
            self._restart_as(machine, newest + (dice < 0.5))
        else:
            self._restart_as(machine, newest, as_canary=True)
            self._env.world.after(self._rng.uniform(*CANARY_S), self._end_canary, machine)

    def _end_canary(self, machine: Machine) -> None:
        if machine.way_back is None:
            return
        if self._rng.random() < FAILING_SHARE:
            self._go_back(machine)
        else:
            machine.way_back = None
            machine.report_health()
            machine.note("has passed its canary period")

    def _restart_as(self, machine: Machine, version: int, *, as_canary: bool = False) -> None:
        machine.crash(clean=self._rng.random() < 0.5)
        if version != machine.version:
            if as_canary:
                machine.way_back = machine.version, machine.disk.save()
            machine.note(f"changes to version {version}" + " as a canary" * as_canary)
            machine.version = machine.disk.database.live.version = version
            self._env.checks.counts["updates"] += 1
            migrate(machine)
        self._env.world.after(self._rng.uniform(0.1, 3), machine.start)

    def _go_back(self, machine: Machine) -> None:
        machine.crash()
        (machine.version, saved), machine.way_back = machine.way_back, None
        machine.note(f"goes back to version {machine.version}, with its data")
        self._env.checks.counts["rollbacks"] += 1
        machine.disk.restore(saved)
        self._env.checks.on_restored(machine)
        self._env.world.after(self._rng.uniform(0.1, 3), machine.start)

    def finish(self) -> None:
        """Bring all machines to the newest version."""
        self.on = False
        for machine in self._env.machines:
            if machine.way_back is not None:
                self._end_canary(machine)
        newest = max(one.version for one in self._env.machines)
        for machine in self._env.machines:
            if machine.version != newest:
                self._restart_as(machine, newest)


def migrate(machine: Machine) -> None:
    """Do what a node does with the data of another version, before it takes part."""
    disk = machine.disk
    database = disk.database
    for entry in disk.initial_state(listen_s=0).entries:
        database.apply(entry)
    if database.live.metadata.index:
        branch = branch_off(database.live.metadata, machine.id, machine.rng, machine.wall_ms())
        machine.env.checks.on_persist(machine, branch)
        database.apply(*branch.entries)
        for log in (disk.written, disk.synced):
            log.write(branch)
            log.cut(log.last)
    database.sync()
    machine.env.checks.on_synced(machine)
