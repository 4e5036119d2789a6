"""Who waits to be let into a locked farm, and the codes that are valid.

Only the manager's memory has this: applicants ask again by themselves, and a new code is one click.
"""

from __future__ import annotations

import asyncio
import hmac
import secrets
from collections.abc import Callable
from typing import Final

from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.client.node_key import is_signed_by_link
from flamenco_p2p.farm.access import AdmittedMachine, Link
from flamenco_p2p.farm.errors import NotAllowed, Unknown
from flamenco_p2p.rules.access.codes import CODE_BYTES, CODE_VALID_S, CodeProofs, format_code

GONE_AFTER_S: Final = 30.0
ASK_AGAIN_S: Final = 8.0  # an applicant may first try the machine of the former manager
MAX_WAITING: Final = 500
MAX_WAITING_PER_ADDRESS: Final = 16
MAX_CODES: Final = 10
MAX_WRONG_CODES: Final = 20

ProofsOf = Callable[[str], CodeProofs]
"""Returns the proofs of a code for the line on which it came. Blocks."""


class Applicant(Struct, kw_only=True):
    """A node with its `machine`, or else one of Flamenco's workers. `admitted`: None: undecided."""

    name: str
    address: str
    machine: AdmittedMachine | None = None
    admitted: bool | None = None
    seen_s: float = 0.0


class Code(Struct, kw_only=True):
    """`outside`: it is for a distant machine. `wrong`: guesses since it was made.

    `used_by`: the key that it has let in, which may send it again if the answer was lost.
    """

    until_s: float
    outside: bool
    wrong: int = 0
    used_by: bytes | None = None


class WaitingRoom:
    """The applicants by id, and the codes."""

    def __init__(self) -> None:
        self._applicants: dict[str, Applicant] = {}
        self._codes: dict[str, Code] = {}
        self._checking = asyncio.Lock()  # strangers get one core at most
        self._complete_s = 0.0

    def take_over(self) -> None:
        """Expect the applicants of the former manager."""
        self._complete_s = clock.steady_s() + ASK_AGAIN_S

    @property
    def is_complete(self) -> bool:
        """Whether everybody who waits has had the time to ask this manager."""
        return clock.steady_s() >= self._complete_s

    def waiting(self) -> dict[str, Applicant]:
        """Return those about whom nobody has decided."""
        return {name: one for name, one in self._present().items() if one.admitted is None}

    def _present(self) -> dict[str, Applicant]:
        since_s = clock.steady_s() - GONE_AFTER_S
        self._applicants = {
            name: one for name, one in self._applicants.items() if one.seen_s > since_s
        }
        return self._applicants

    def knock(self, applicant_id: str, applicant: Applicant) -> Applicant:
        """Record that somebody waits, or still does; return their record. Raises `NotAllowed`."""
        present = self._present()
        if applicant_id not in present:
            neighbours = sum(one.address == applicant.address for one in present.values())
            if len(present) >= MAX_WAITING or neighbours >= MAX_WAITING_PER_ADDRESS:
                raise NotAllowed("Too many machines ask to join.", remedy="Use a code or a link.")
        known = present.setdefault(applicant_id, applicant)
        known.seen_s = clock.steady_s()
        return known

    async def find(self, applicant_id: str) -> Applicant:
        """Return somebody who has asked, also at the former manager. Raises `Unknown`."""
        while applicant_id not in self._present() and not self.is_complete:  # noqa: ASYNC110 -- or a time
            await asyncio.sleep(0.1)
        if (applicant := self._present().get(applicant_id)) is None:
            raise Unknown("That machine does not ask to join any more.", remedy="Is it still on?")
        return applicant

    def leave(self, applicant_id: str) -> None:
        """Forget somebody who is in, or has given up."""
        self._applicants.pop(applicant_id, None)

    def clear(self) -> None:
        """Forget everything, because the lock has ended."""
        self._applicants.clear()
        self._codes.clear()

    def new_code(self, *, outside: bool) -> str:
        """Return a new code; the oldest one ends if there are too many."""
        code = format_code(secrets.token_bytes(CODE_BYTES))
        self._codes[code] = Code(until_s=clock.steady_s() + CODE_VALID_S, outside=outside)
        used_first = sorted(self._codes.items(), key=lambda one: one[1].used_by is None)
        self._codes = dict(used_first[-MAX_CODES:])
        return code

    async def check_link(self, link: Link | None, proof: bytes, proofs_of: ProofsOf) -> bytes:
        """Return the farm's proof if a proof shows a link that may admit. Raises `NotAllowed`."""
        if link is not None and link.role == "everything":
            async with self._checking:
                proofs = await asyncio.to_thread(proofs_of, link.digest)
            if is_signed_by_link(link.verifier, proofs.newcomer, proof):
                return proofs.farm
        raise NotAllowed("Only a valid link with the role “everything” lets machines in.")

    async def redeem(self, key: bytes, proof: bytes, proofs_of: ProofsOf) -> tuple[Code, bytes]:
        """Use up the code behind a proof; return it and the farm's proof. Raises `NotAllowed`."""
        async with self._checking:
            self._codes = {
                text: code
                for text, code in self._codes.items()
                if code.until_s > clock.steady_s() and code.wrong < MAX_WRONG_CODES
            }
            codes = [one for one in self._codes.items() if one[1].used_by in (None, key)]
            for text, code in reversed(codes):
                proofs = await asyncio.to_thread(proofs_of, text)
                if hmac.compare_digest(proof, proofs.newcomer) and text in self._codes:
                    code.used_by = key
                    return code, proofs.farm
            for _, code in codes:
                code.wrong += 1
        raise NotAllowed(
            "This code is wrong, was used already, or is older than ten minutes.",
            remedy="Check it, or get a new one on a machine of the farm: `flamenco-p2p invite`.",
        )
