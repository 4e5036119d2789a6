"""Codes are good once, for ten minutes, on one line, and cannot be guessed."""

import asyncio
from functools import partial

import pytest

from flamenco_p2p import clock
from flamenco_p2p.client.node_key import sign_with_link, verifier_of_link
from flamenco_p2p.common.errors import NotAllowed
from flamenco_p2p.farm.lock import Link
from flamenco_p2p.manager.lock import MAX_WRONG_CODES, WaitingRoom
from flamenco_p2p.rules.lock import CodeProofs, code_proofs, parse_secret

REAL = partial(code_proofs, newcomer=b"new", member=b"member", nonce=b"nonce")


def quick(code: str) -> CodeProofs:
    return CodeProofs(code.encode(), b"farm")


async def test_ten_thousand_guesses_end_the_code_and_cost_twenty_checks() -> None:
    room, checked = WaitingRoom(), []
    code = room.new_code(outside=False)

    def counted(text: str) -> CodeProofs:
        checked.append(text)
        return quick(text)

    guesses = [*(b"%08d" % number for number in range(10_000)), code.encode()]
    answers = await asyncio.gather(
        *(room.redeem(b"new", guess, counted) for guess in guesses), return_exceptions=True
    )
    assert {type(answer) for answer in answers} == {NotAllowed}
    assert len(checked) == MAX_WRONG_CODES


async def test_only_the_machine_that_has_used_a_code_can_send_it_again() -> None:
    room = WaitingRoom()
    code = room.new_code(outside=False).encode()
    assert await room.redeem(b"new", code, quick) == await room.redeem(b"new", code, quick)
    with pytest.raises(NotAllowed):
        await room.redeem(b"other", code, quick)


async def test_a_code_ends_after_ten_minutes(monkeypatch: pytest.MonkeyPatch) -> None:
    room = WaitingRoom()
    code, later_s = room.new_code(outside=False), clock.steady_s() + 601
    monkeypatch.setattr(clock, "steady_s", lambda: later_s)
    with pytest.raises(NotAllowed):
        await room.redeem(b"new", code.encode(), quick)


async def test_a_machine_in_between_cannot_pass_a_proof_on() -> None:
    room = WaitingRoom()
    code = room.new_code(outside=False)
    overheard = await asyncio.to_thread(REAL, code, member=b"in between")
    with pytest.raises(NotAllowed):
        await room.redeem(b"new", overheard.newcomer, REAL)
    proofs = await asyncio.to_thread(REAL, code)
    assert (await room.redeem(b"new", proofs.newcomer, REAL))[1] == proofs.farm != proofs.newcomer


async def test_only_the_key_of_a_link_for_everything_serves_as_a_code() -> None:
    """A removed machine keeps what the farm stores of a link."""
    stored, key = parse_secret("http://anna:8080/as/key/")
    link = partial(Link, name="cloud", digest=stored, created_ms=0, verifier=verifier_of_link(key))
    room, message = WaitingRoom(), quick(stored).newcomer
    signed = sign_with_link(key, message)
    assert await room.check_link(link(role="everything"), signed, quick) == b"farm"
    for role, proof in (
        ("submit", signed), ("everything", message), ("everything", sign_with_link(stored, message))
    ):  # fmt: skip
        with pytest.raises(NotAllowed):
            await room.check_link(link(role=role), proof, quick)
