"""One run of the simulation: faults, the calm after them, and the result."""

import traceback
from dataclasses import dataclass, field
from time import perf_counter

from flamenco_p2p.farm.ids import NodeId
from tests.simulation.consensus.checks import after_faults
from tests.simulation.consensus.checks.while_running import Checks, Violation
from tests.simulation.consensus.faults.protocol_step_faults import StepFaults
from tests.simulation.consensus.faults.random_faults import Faults
from tests.simulation.consensus.locks import Locks
from tests.simulation.consensus.machine import Environment, Machine
from tests.simulation.consensus.network import Network
from tests.simulation.consensus.options import Options
from tests.simulation.consensus.transcript import Names, Transcript
from tests.simulation.consensus.updates import Updates
from tests.simulation.consensus.workload import Workload
from tests.simulation.consensus.world import World

APART_S = (6.0, 15.0)
MAX_FAILOVER_S = 3.0
STARTED_S = 15.0


@dataclass(frozen=True)
class Outcome:
    """The result of a run. `broken`: the broken rule; `healed_s`: time to one generation."""

    options: Options
    broken: str = ""
    verdict: str = "all held"
    transcript: str = ""
    trace: int = 0
    healed_s: float = 0.0
    virtual_s: float = 0.0
    real_s: float = 0.0
    counts: dict[str, int] = field(default_factory=dict)
    failovers_s: tuple[float, ...] = ()


class Run:
    """One run."""

    def __init__(self, options: Options, *, verbose: bool = False) -> None:
        self.options = options
        self.transcript = Transcript(verbose=verbose)
        world = World(seed_of(options), self.transcript)
        ids = world.rng("ids")
        nodes = [ids.randbytes(16) for _ in range(options.nodes)]
        machines: list[Machine] = []
        names = Names(nodes)
        step_faults = StepFaults(on=options.step_faults)
        checks = Checks(names)
        network = Network(world, options)
        self.env = Environment(world, network, step_faults, options, names, machines, checks)
        for number, node in enumerate(nodes):
            machines.append(Machine(self.env, number, NodeId(node)))
            network.connect(machines[-1].receive)
        checks.set_machines(machines)
        step_faults.attach(self.env)
        self.workload = Workload(self.env)
        self.faults = Faults(self.env)
        self.locks = Locks(self.env, self.workload) if options.profile == "locks" else None
        self.updates = Updates(self.env) if options.profile == "updates" else None
        self.healed_s = 0.0
        self.failovers_s: list[float] = []

    def run(self) -> None:
        """Run the simulation; raise Violation if a rule is broken."""
        world = self.env.world
        self._start_machines()
        self.workload.start()
        if self.options.profile == "quiet":
            self._kill_leaders()
        else:
            self.faults.start()
            world.run(self.options.duration_s)
        if self.updates is not None:
            self.updates.finish()
        self.faults.heal()
        if self.locks is not None:
            self.locks.bring_all_back()
        self.healed_s = after_faults.wait_for_one_generation(self.env)
        self.env.checks.counts["healed"] += 1
        self.workload.busy = False
        world.run(world.now + 1)
        if not after_faults.one_generation(self.env):
            self.healed_s += after_faults.wait_for_one_generation(self.env)
        after_faults.check_databases(self.env, self.workload.operations)
        if "wall jump" not in self.options.faults:
            farm = self.env.machines[0].disk.database.live
            after_faults.later_writer_won(farm, self.workload.operations)
        self.env.checks.check_generation_order()

    def _start_machines(self) -> None:
        """Start the machines: together, staggered, or in groups that found farms of their own."""
        options, env = self.options, self.env
        rng = env.world.rng("start")
        for machine in env.machines:
            delay = rng.uniform(0, 10.0 if options.start == "staggered" else 0.05)
            env.world.after(delay, machine.start)
        if options.start == "apart":
            groups: list[list[int]] = [[] for _ in range(rng.choice((2, 2, 3)))]
            for machine in env.machines:
                rng.choice(groups).append(machine.number)
            self.faults.split(groups, rng.uniform(*APART_S))

    def _kill_leaders(self) -> None:
        """Crash leaders; with a quorum alive there must soon be another one."""
        world, machines = self.env.world, self.env.machines
        world.run(STARTED_S)
        while world.now < self.options.duration_s:
            leader = next((m for m in machines if m.status.accepts_proposals), None)
            if leader is None:
                raise Violation("quick failover", "no leader, though no fault has happened")
            voters = len(leader.status.voters)
            leader.crash()
            started_at = world.now
            while not any(m.status.accepts_proposals for m in machines):
                world.run(world.now + 0.01)
                if world.now - started_at > MAX_FAILOVER_S:
                    raise Violation(
                        "quick failover",
                        f"no leader {MAX_FAILOVER_S} s after one of {voters} voters failed",
                    )
            self.failovers_s.append(world.now - started_at)
            world.run(world.now + 3)
            leader.start()
            world.run(world.now + 8)


def seed_of(options: Options) -> int:
    """Return the seed of all random numbers; of the options only `rng_offset` changes it."""
    return options.seed * 1000 + options.rng_offset


def simulate(options: Options, *, verbose: bool = False) -> Outcome:
    """Run once and return the result."""
    started_at = perf_counter()
    run = Run(options, verbose=verbose)
    broken, verdict = "", "all held"
    try:
        run.run()
    except Violation as violation:
        broken, verdict = violation.rule, str(violation)
    except Exception as error:  # any error, in the core or here, is a finding
        broken, verdict = type(error).__name__, traceback.format_exc(limit=-6)
    world = run.env.world
    counts = run.env.checks.counts
    counts["takeovers"] = sum(1 for lineage in run.env.checks.lineages.values() if len(lineage) > 1)
    return Outcome(
        options=options,
        broken=broken,
        verdict=verdict,
        transcript=run.transcript.text() if broken else "",
        trace=world.trace,
        healed_s=run.healed_s,
        virtual_s=world.now,
        real_s=perf_counter() - started_at,
        counts={**counts, "events": world.events, "requested": len(run.workload.operations)},
        failovers_s=tuple(run.failovers_s),
    )
