"""Rules that must hold once the faults have ended.

There is one generation soon, with equal databases. Nothing acknowledged is lost, nothing is
invented, and all machines keep up.
"""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from flamenco_p2p.raft.effects import MemberRole
from tests.simulation.consensus.checks.while_running import Violation
from tests.simulation.consensus.state import Farm, Key, Value
from tests.simulation.consensus.workload import Operation

if TYPE_CHECKING:
    from tests.simulation.consensus.machine import Environment

ONE_GENERATION_S = 20.0
ONE_GENERATION_OF_MANY_S = 25.0
KEEPS_UP_S = 2.0
MAX_STEPS = 1000
MANY_MACHINES = 10


def one_generation(env: Environment) -> bool:
    """Return whether all machines follow one leader that accepts proposals."""
    leaders = [m for m in env.machines if m.status.role is MemberRole.LEADER]
    if len(leaders) != 1 or not leaders[0].status.accepts_proposals:
        return False
    leader = leaders[0]
    return all(
        m.up
        and m.status.generation_id == leader.status.generation_id
        and m.status.role is not MemberRole.NON_MEMBER
        and m.status.leader == leader.id
        for m in env.machines
    )


def wait_for_one_generation(env: Environment) -> float:
    """Let time pass until there is one stable generation; return how long that took."""
    world = env.world
    started_at = world.now
    limit = ONE_GENERATION_S if len(env.machines) < MANY_MACHINES else ONE_GENERATION_OF_MANY_S
    since: float | None = None
    while True:
        world.run(world.now + 0.1)
        if not one_generation(env):
            since = None
            if world.now - started_at > limit:
                statuses = "; ".join(
                    f"{m.name} {env.names.status_text(m.status)}" for m in env.machines
                )
                raise Violation(
                    "one generation",
                    f"not one generation {limit:.0f} s after the last fault: {statuses}",
                )
        elif since is None:
            since = world.now
        elif world.now - since > 3:
            return since - started_at


def check_databases(env: Environment, operations: list[Operation]) -> None:
    """Check all databases, once the clients are silent and everything is delivered."""
    farm = _all_keep_up(env)
    for machine in env.machines:
        database = machine.disk.database.live
        if database.rows != farm.rows or database.stamps != farm.stamps:
            raise Violation(
                "equal databases in the end", f"{machine.name} and others have different rows"
            )
        if database.metadata != farm.metadata:
            raise Violation(
                "equal databases in the end",
                f"{machine.name} has {database.metadata}, another {farm.metadata}",
            )
    lost = [o for o in operations if o.acknowledged_at is not None and not is_kept(farm, o)]
    if lost:
        first = lost[0]
        raise Violation(
            "acknowledged changes stay",
            f"{len(lost)} acknowledged operations are lost; the first: {first.written}, "
            f"acknowledged by {first.acknowledged_by} at {first.acknowledged_at:.3f}",
        )
    _nothing_invented(farm, operations)


def _all_keep_up(env: Environment) -> Farm:
    """Return the database once it is equal everywhere; fail if a machine is too far behind."""
    world = env.world
    leader = next(m for m in env.machines if m.status.role is MemberRole.LEADER)
    leader_index = leader.disk.database.live.metadata.index
    world.run(world.now + KEEPS_UP_S)
    for machine in env.machines:
        if (index := machine.disk.database.live.metadata.index) < leader_index:
            raise Violation(
                "machines keep up",
                f"{machine.name} has {index} entries, "
                f"the leader {leader.name} had {leader_index} {KEEPS_UP_S} s ago",
            )
    for _ in range(MAX_STEPS):
        farms = [machine.disk.database.live for machine in env.machines]
        if len({farm.metadata.index for farm in farms}) == 1:
            return farms[0]
        world.run(world.now + 0.01)
    raise Violation("machines keep up", "without clients the databases never become equal")


def is_kept(farm: Farm, operation: Operation) -> bool:
    """Return whether the effect of an operation is there, or a legitimate later one.

    A merge may have clamped the timestamp of a register, so only its existence is certain here.
    `later_writer_won` compares timestamps where no clock was far off.
    """
    key, value = operation.written
    if key[0] in ("job", "task") and ("gone", key[1]) in farm.rows:
        return True
    present = farm.rows.get(key)
    if present is None:
        return False
    return key[0] in ("register", "gone") or present >= value


def later_writer_won(farm: Farm, operations: Iterable[Operation]) -> None:
    """Check that no register is older than an acknowledged change; needs correct wall clocks."""
    for operation in operations:
        key, value = operation.written
        if (
            operation.acknowledged_at is not None
            and key[0] == "register"
            and farm.rows[key] < value
        ):
            raise Violation(
                "acknowledged changes stay",
                f"{key} is {farm.rows[key]}, though {value} was acknowledged",
            )


def _nothing_invented(farm: Farm, operations: list[Operation]) -> None:
    """Check that clients have requested every row; those outside the farm, only rows of jobs."""
    operations = [o for o in operations if not o.outside or o.key[0] in ("job", "task")]
    requested: set[tuple[Key, Value]] = {(o.key, o.value) for o in operations}
    for key, value in farm.rows.items():
        requested_value = value[1:] if key[0] in ("register", "gone") else value
        if (key, requested_value) not in requested:
            raise Violation("no invented rows", f"no client of the farm requested {key} = {value}")
