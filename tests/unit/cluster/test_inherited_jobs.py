"""How long a new branch leaves the existing jobs to the machines that it misses."""

from msgspec.structs import replace

from flamenco_p2p.cluster.manager_role import inherited_jobs_delay_s
from tests.simulation.consensus.machine import INITIAL_STATUS
from tests.unit.cluster.replicas import node_id


def test_jobs_are_left_to_a_voter_that_goes_on_with_another_version() -> None:
    of_two = replace(INITIAL_STATUS, incomplete=False, missing_voters=(node_id(2) + b"vote",))
    assert inherited_jobs_delay_s(of_two, {node_id(2)}) >= 300
    assert inherited_jobs_delay_s(of_two, {node_id(3)}) == 0
