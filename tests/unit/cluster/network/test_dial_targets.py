"""Which nodes to dial, and when to retry."""

import random

from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.cluster.network.dialler import (
    MAX_ADDRESSES,
    NORMAL_RETRY_S,
    REJECTED_RETRY_S,
    UNREACHABLE_AFTER_FAILURES,
    UNREACHABLE_RETRY_S,
    URGENT_RETRY_S,
    DialTargets,
)
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.cluster.peer_protocol import MAX_GOSSIP, Address
from tests.unit.cluster.connected_nodes import node_id

OWN, A, B = node_id(200), node_id(1), node_id(2)
HERE, THERE, ELSEWHERE = (Address(f"192.0.2.{n}", 8080) for n in (1, 2, 3))


def new_targets() -> DialTargets:
    return DialTargets(OWN, random.Random(1))


def all_wanted(_: NodeId) -> bool:
    return True


def pause_after(targets: DialTargets, failures: int, *, rejected: bool = False) -> float:
    (target,) = targets.due(1e9, all_wanted)
    for _ in range(failures):
        targets.on_failed(target, 0.0, rejected=rejected)
    return target.due_s


def test_a_new_address_is_due_at_once_and_reported_as_new_once() -> None:
    targets = new_targets()
    assert targets.add_address(A, HERE)
    assert [target.node for target in targets.due(0.0, all_wanted)] == [A]
    assert not targets.add_address(A, HERE)


def test_unwanted_nodes_are_not_dialled() -> None:
    targets = new_targets()
    targets.add_address(A, HERE)
    targets.add_address(B, THERE)
    assert [target.node for target in targets.due(0.0, lambda node: node == B)] == [B]


def test_retry_delays_have_a_lower_limit_while_urgent() -> None:
    normal, urgent_targets = new_targets(), new_targets()
    urgent_targets.set_urgent(urgent=True)
    for targets in (normal, urgent_targets):
        targets.add_address(A, HERE)
    assert 0.2 <= pause_after(normal, 1) <= 0.3
    assert NORMAL_RETRY_S * 0.7 <= pause_after(normal, 15) <= NORMAL_RETRY_S
    assert URGENT_RETRY_S * 0.7 <= pause_after(urgent_targets, 15) <= URGENT_RETRY_S


def test_unreachable_nodes_are_dialled_rarely_and_last() -> None:
    targets = new_targets()
    targets.add_address(A, HERE)
    assert pause_after(targets, UNREACHABLE_AFTER_FAILURES + 1) >= UNREACHABLE_RETRY_S * 0.7
    targets.add_address(B, THERE)
    assert [target.node for target in targets.due(1e9, all_wanted)] == [B, A]


def test_a_new_address_is_tried_at_once() -> None:
    targets = new_targets()
    targets.add_address(A, HERE)
    assert pause_after(targets, 9) > 0
    targets.add_address(A, THERE)
    (target,) = targets.due(0.0, all_wanted)
    assert target.likeliest_first() == [THERE, HERE]


def test_the_address_that_worked_last_comes_first() -> None:
    targets = new_targets()
    for address in (HERE, THERE, ELSEWHERE):
        targets.add_address(A, address)
    (target,) = targets.due(0.0, all_wanted)
    targets.on_connected(target, A, HERE, HERE, 5.0)
    assert target.likeliest_first() == [HERE, ELSEWHERE, THERE]


def test_at_the_limit_the_oldest_address_that_never_worked_is_dropped() -> None:
    targets = new_targets()
    many = [Address(f"192.0.2.{n}", 1) for n in range(MAX_ADDRESSES + 1)]
    targets.add_address(A, many[0])
    (target,) = targets.due(0.0, all_wanted)
    targets.on_connected(target, A, many[0], many[0], 5.0)
    for address in many[1:]:
        targets.add_address(A, address)
    assert set(target.addresses) == {many[0], *many[2:]}


def test_rejected_nodes_are_retried_late_or_on_request() -> None:
    targets = new_targets()
    targets.add_address(A, HERE)
    assert pause_after(targets, 1, rejected=True) >= REJECTED_RETRY_S * 0.7
    targets.set_urgent(urgent=True)
    assert not targets.due(1.0, all_wanted)
    targets.retry_rejected()
    assert targets.due(1.0, all_wanted)


def test_an_address_is_assigned_to_the_node_that_answered_there() -> None:
    targets = new_targets()
    targets.add_unidentified(HERE)
    targets.add_address(A, THERE)
    joined = next(target for target in targets.due(0.0, all_wanted) if target.node is None)
    targets.on_connected(joined, B, HERE, ELSEWHERE, 5.0)
    (at_there,) = [target for target in targets.due(9.0, all_wanted) if target.node == A]
    targets.on_connected(at_there, B, THERE, THERE, 6.0)
    (only,) = targets.due(9.0, all_wanted)
    assert (only.node, only.likeliest_first()) == (B, [THERE, ELSEWHERE])


def test_the_own_address_is_dialled_again_only_when_it_is_lost() -> None:
    targets = new_targets()
    targets.add_unidentified(HERE)
    (target,) = targets.due(0.0, all_wanted)
    targets.on_own_address(target, HERE, THERE)
    assert not targets.add_address(OWN, THERE)
    assert not targets.due(1e9, all_wanted)
    targets.on_own_address_lost(THERE)
    assert [[*target.attempts()] for target in targets.due(0.0, all_wanted)] == [[THERE]]


def test_a_host_name_is_resolved_again_when_the_address_behind_it_fails() -> None:
    targets, name = new_targets(), Address("studio.example", 8080)
    targets.add_unidentified(name)
    targets.on_connected(*targets.due(0.0, all_wanted), A, name, HERE, 5.0)
    assert [[*target.attempts()] for target in targets.due(9.0, all_wanted)] == [[HERE, name]]


def test_an_address_that_is_heard_while_dialling_comes_next() -> None:
    targets = new_targets()
    targets.on_heard(A, THERE, 1.0)
    targets.on_heard(A, HERE, 2.0)
    attempts = targets.due(2.0, all_wanted)[0].attempts()
    assert next(attempts) == HERE
    targets.on_heard(A, ELSEWHERE, 3.0)
    assert [*attempts] == [ELSEWHERE, THERE]


def test_announcements_of_a_rejecting_node_cause_dialling_only_from_a_new_address() -> None:
    targets = new_targets()
    targets.on_heard(A, THERE, 1.0)
    targets.on_heard(A, HERE, 2.0)
    pause_after(targets, 1, rejected=True)
    targets.on_heard(A, HERE, 3.0)
    assert not targets.due(3.0, all_wanted)
    targets.on_heard(A, THERE, 4.0)
    assert targets.due(4.0, all_wanted)


@given(st.integers(3, MAX_ADDRESSES + 3), st.randoms(use_true_random=True))
def test_whoever_had_an_address_a_node_that_is_heard_there_is_dialled_at_once(size, rng) -> None:
    targets, pool = new_targets(), [Address(f"192.0.2.{n}", 8080) for n in range(size)]
    for now_s in range(100, 3000, 100):
        owners = dict(zip(rng.sample(pool, 3), (OWN, A, B), strict=True))
        if rng.random() < 0.5:
            targets.on_own_address_lost(rng.choice(pool))
        for _ in range(rng.randrange(4)):
            targets.add_address(rng.choice((OWN, A, B)), rng.choice(pool))  # outdated gossip
        for target in targets.due(now_s, all_wanted):
            for at in target.attempts():
                if owners.get(at) == OWN:
                    targets.on_own_address(target, at, at)
                elif at in owners:
                    targets.on_connected(target, owners[at], at, at, now_s)
                    break
            else:
                targets.on_failed(target, now_s, rejected=rng.random() < 0.5)
        at, node = rng.choice([*owners.items()][1:])
        targets.on_heard(node, at, now_s + 0.1)
        (target,) = targets.due(now_s + 0.1, node.__eq__)
        assert next(target.attempts()) == at
        assert len(target.addresses) <= MAX_ADDRESSES


def test_a_lost_peer_is_dialled_at_once_after_a_stable_connection() -> None:
    targets = new_targets()
    targets.add_address(A, HERE)
    targets.on_disconnected(A, HERE, 9.0, 10.0, at_once=False)
    assert not targets.due(10.0, all_wanted)
    targets.on_disconnected(A, HERE, 9.0, 10.0, at_once=True)
    assert targets.due(10.0, all_wanted)


def test_gossip_contains_a_limited_number_of_reached_nodes() -> None:
    targets = new_targets()
    for number in range(MAX_GOSSIP + 20):
        targets.add_address(node_id(number), Address("192.0.2.1", number + 1))
    assert targets.gossip_sample([]) == ()
    for target in targets.due(0.0, all_wanted):
        assert target.node is not None
        (address,) = target.addresses
        targets.on_connected(target, target.node, address, address, 5.0)
    assert len(targets.gossip_sample([])) == MAX_GOSSIP
