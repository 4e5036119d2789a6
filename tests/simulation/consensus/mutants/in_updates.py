"""Bugs in the way from one version of the program to another."""

from msgspec import msgpack, structs

from flamenco_p2p.raft import new_version
from flamenco_p2p.raft.types import GenesisPayload
from tests.simulation.consensus import machine, updates
from tests.simulation.core_mutants import replace


def _canary_votes() -> None:
    replace(machine, "NEVER_VOTES", 2)


def _leads_at_once() -> None:
    def careless(history, node, rng, wall_ms):
        branch = new_version.branch_off(history, node, rng, wall_ms)
        genesis = msgpack.decode(branch.entries[0].payload, type=GenesisPayload)
        payload = msgpack.encode(structs.replace(genesis, voters=(branch.hard_state.member_id,)))
        return structs.replace(
            branch, entries=(structs.replace(branch.entries[0], payload=payload),)
        )

    replace(updates, "branch_off", careless)


def _stays_in_its_generation() -> None:
    replace(updates, "migrate", lambda _: None)


MUTANTS = {
    "a canary of a new version votes": _canary_votes,
    "a new version leads its first generation": _leads_at_once,
    "a new version goes on with the old log": _stays_in_its_generation,
}
