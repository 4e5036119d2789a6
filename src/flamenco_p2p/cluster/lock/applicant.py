"""Get this node into a locked farm, by asking until a person admits it, or with a code."""

import asyncio
import hmac
import logging
import secrets
from collections.abc import Awaitable, Callable
from contextlib import suppress
from http import HTTPStatus
from typing import Final, NamedTuple

import aiohttp
import msgspec
from msgspec import structs
from yarl import URL

from flamenco_p2p import clock, routes
from flamenco_p2p.client.connection import Connection, new_session
from flamenco_p2p.client.errors import FarmUnreachable
from flamenco_p2p.client.lines import probe
from flamenco_p2p.client.node_key import sign_with_link
from flamenco_p2p.cluster.membership import Membership
from flamenco_p2p.cluster.network.addresses import resolve, url_of
from flamenco_p2p.common.errors import Conflict, Refused, TemporarilyUnavailable
from flamenco_p2p.farm.ids import FarmId, NodeId, format_id
from flamenco_p2p.rules import lock as rules
from flamenco_p2p.wire.cluster.peer_protocol import NODE_HEADER, Address
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.lock import LOCKED_HEADER, Application, Invitation

log = logging.getLogger(__name__)

ASK_EVERY_S: Final = 2.0
# The asked node delays its answer by up to ten seconds while its farm has no manager.
ANSWER_TIMEOUT_S: Final = 14.0
SEARCH_S: Final = 8.0
# The farm counts each try with a wrong invitation code, so a code is tried at only a few nodes.
MAX_TRIED: Final = 4
MAX_ANSWER_BYTES: Final = 1 << 20
_WITH_CODE: Final = (
    "press “Make a code” there (the command `invite`), and enter it here, under “Access” in the "
    "settings (`flamenco-p2p join CODE`)"
)


class _Answer(NamedTuple):
    status: int
    invitation: Invitation | None = None
    message: str = ""


class Applicant:
    """Asks the locked farms that this node has met to let it in.

    `note` tells people why this node is not in the farm yet. The function `renew_key` restarts the
    node with a new key. With the setting `code`, this node joins only a farm that proves that it
    knows the code.
    """

    def __init__(self, membership: Membership, renew_key: Callable[[], Awaitable[None]]) -> None:
        self._membership = membership
        self._identity, self._config = membership.identity, membership.config
        self._lock = membership.lock
        self._code_refused_by: set[bytes] = set()
        self._code_refusal = ""
        self._renew_key = renew_key
        # The nodes of locked farms that have refused this node. They are asked in turn, from the
        # front.
        self._locked_nodes: dict[Address, NodeId | None] = {}
        self._found = asyncio.Event()
        self.note, self.is_removed = "", False

    def on_locked_out(self, node: NodeId | None, at: Address) -> None:
        if self._locked_nodes.get(at, node) is not None or at not in self._locked_nodes:
            self._locked_nodes[at] = node
        self._membership.on_locked_node(url_of(at))
        self._found.set()

    async def require_open(self, farm: FarmId, url: str) -> None:
        """Raise `Conflict` if another farm has been locked since this node met it.

        Unless `url` is empty, the farm's node at that address is asked first.
        """
        if url:
            headers = {NODE_HEADER: format_id(self._identity.node)}
            with suppress(FarmUnreachable):  # A person may accept a farm that is switched off.
                async with Connection(url) as node:
                    answer = await node.call(
                        "GET", routes.CONNECT_PEER.path, headers=headers, limit_s=SEARCH_S
                    )
                if LOCKED_HEADER in answer.headers:
                    self._membership.on_locked_node(url)
        if farm in self._membership.locked_farms:
            raise Conflict(
                "That farm is locked, so it cannot be accepted.",
                remedy="Press “Admit” (the command `admit`) on one of its machines, or "
                f"{_WITH_CODE}.",
            )

    async def run(self) -> None:
        """Ask to join the locked farms that this node has met, until cancelled."""
        while True:
            self._found.clear()
            wanted = (at for at, node in self._locked_nodes.items() if self._wants(node, at))
            if (at := next(wanted, None)) is None:
                self._set_note("")
                await self._found.wait()
                continue
            self._locked_nodes[at] = self._locked_nodes.pop(at)
            try:
                await self._ask(at)
            except aiohttp.ClientError, OSError:
                self._locked_nodes.pop(at, None)
            else:
                await asyncio.sleep(ASK_EVERY_S)

    def _wants(self, node: NodeId | None, at: Address) -> bool:
        # A member of a locked farm asks to join only if all its connections are gone, as it may
        # have been removed. Otherwise the refusing node has probably just not heard of its
        # admission yet.
        if self._lock.connector.locked:
            return not self._is_connected()
        return node is None or self._membership.would_join(node, at.host)

    def _is_connected(self) -> bool:
        return bool(self._membership.transport.connected())

    async def _ask(self, at: Address) -> None:
        key = await probe(URL(url_of(at)))
        if not self._lock.connector.admits(key):
            self._locked_nodes.pop(at, None)
            return
        # The farm forgets a temporary node that was away, so that node needs its invitation code
        # again.
        may_need_code = not self._lock.connector.locked or self._config.temporary
        if self._config.code and may_need_code:
            await self._use_own_code(at, key)
            self._set_note(self._code_refusal)
            return
        answer = await self._send(at, key, routes.ASK_TO_JOIN.path, self._application())
        if answer.invitation is not None:
            if not self._lock.has_missed_removal(key, answer.invitation.locks):
                await self._accept(answer.invitation, at)
        elif answer.status == HTTPStatus.ACCEPTED:
            self._set_note(
                "A locked farm was found, and this machine asks to join it. Admit "
                f"“{self._config.name}” ({rules.fingerprint(self._identity.public_key)}) on "
                f"the page of one of its machines, or {_WITH_CODE}."
            )
        elif answer.status == HTTPStatus.GONE:
            await self._lock.record_removal(key)
            self._set_note(
                f"This machine was removed from its locked farm. To return, {_WITH_CODE}.",
                is_removed=True,
            )
        elif answer.status == HTTPStatus.FORBIDDEN:
            self._set_note(f"The farm at {at.host} is locked. To join it, {_WITH_CODE}.")
        elif answer.status == HTTPStatus.UNAUTHORIZED:
            # The farm is open, but does not trust this network.
            self._set_note(f"A farm was found at {at.host}. {rules.closed_network()}")
        elif answer.status == HTTPStatus.CONFLICT:  # The farm is open again, or has another lock.
            self._locked_nodes.pop(at, None)
            self._membership.transport.retry_rejected()

    async def _use_own_code(self, at: Address, key: bytes) -> None:
        """Try the configured invitation code at one node, unless too many nodes have refused it.

        A few nodes get a try each, because some of them may belong to another farm.
        """
        if key in self._code_refused_by or len(self._code_refused_by) >= MAX_TRIED:
            return
        try:
            answer = await self._send_code(at, *rules.parse_secret(self._config.code))
        except Refused as error:
            answer = _Answer(0, message=str(error))
        if answer.invitation is not None:
            await self._accept(answer.invitation, at)
        elif answer.status < HTTPStatus.INTERNAL_SERVER_ERROR:
            self._code_refused_by.add(key)
            self._code_refusal = (
                "The setting `code` (FLAMENCO_P2P_CODE) does not let this machine in: "
                f"{answer.message} Enter a valid code or link here, under “Access” in the "
                "settings or with `flamenco-p2p join CODE`."
            )

    def _set_note(self, note: str, *, is_removed: bool = False) -> None:
        if note and not self.note:
            log.warning("%s", note)
        self.note, self.is_removed = note, is_removed

    async def join(self, typed: str, named: Address | None) -> str:
        """Join a locked farm with the code or link that a person has typed; return its name.

        `named` is the address of one of its machines; with None, nearby farms are tried. Raises
        `FarmError`.
        """
        (code, link), refusal = rules.parse_secret(typed), ""
        if self._lock.connector.locked and not self._locked_nodes and self._is_connected():
            raise Conflict(
                f"This machine is in the locked farm “{self._membership.farm_name}” already.",
                remedy="Enter the code on the new machine. To change farms, `leave` first.",
            )
        tried = 0
        for at in await self._candidates(named):
            try:
                answer = await self._send_code(at, code, link)
            except aiohttp.ClientError, OSError:
                self._locked_nodes.pop(at, None)  # The machine is off, or has another address now.
                continue
            if answer.invitation is not None:
                await self._accept(answer.invitation, at)
                return answer.invitation.name
            if answer.status == HTTPStatus.GONE:
                await self._renew_key()
                raise TemporarilyUnavailable(
                    "This machine was removed from the farm, so it restarts with a new key.",
                    remedy="Enter the code again in a moment.",
                )
            refusal = answer.message or refusal
            if (tried := tried + 1) == MAX_TRIED:
                break
        if refusal:
            raise Refused(refusal, is_for_other_machine=True)
        if named is not None:
            raise Refused(
                f"No node of a locked farm answers at {named.host}, port {named.port}.",
                remedy="Check the address, and that no firewall blocks the port.",
            )
        raise Refused(
            "This machine is in a locked farm already, and no other one was found nearby."
            if self._lock.connector.locked and not self.note
            else "No locked farm was found nearby.",
            remedy="Name one of its machines in “Join by address”, or with `flamenco-p2p join "
            "CODE HOST[:PORT]`.",
        )

    async def _candidates(self, named: Address | None) -> list[Address]:
        if named is not None:
            return await resolve(named)
        self._membership.transport.retry_rejected()
        until_s = clock.steady_s() + SEARCH_S
        while not (found := self._nearby()) and clock.steady_s() < until_s:  # noqa: ASYNC110 -- `run` clears the event
            await asyncio.sleep(0.1)
        return secrets.SystemRandom().sample(found, len(found))

    def _nearby(self) -> list[Address]:
        # On an undecided network, this node dials nobody, and so cannot tell who is locked.
        return [*{*self._locked_nodes, *self._membership.neighbours.addresses()}]

    async def _send_code(self, at: Address, code: str, link: str) -> _Answer:
        key, nonce = await probe(URL(url_of(at))), secrets.token_bytes(16)
        proofs = await asyncio.to_thread(
            rules.code_proofs, code, newcomer=self._identity.public_key, member=key, nonce=nonce
        )
        application = structs.replace(self._application(), nonce=nonce, proof=proofs.newcomer)
        if link:
            signature = sign_with_link(link, proofs.newcomer)
            application = structs.replace(application, link=rules.link_id(code), proof=signature)
        answer = await self._send(at, key, routes.JOIN_WITH_CODE.path, application)
        if answer.invitation and not hmac.compare_digest(answer.invitation.proof, proofs.farm):
            return _Answer(0, message=f"The machine at {at.host} does not know this code.")
        # The answer “removed” makes this node discard its key, so only a member may give it.
        if answer.status == HTTPStatus.GONE and not self._lock.connector.admits(key):
            remedy = (
                "If it is the right one, press “Unlock” or run `flamenco-p2p unlock` here first."
            )
            return _Answer(0, message=f"The machine at {at.host} refuses this one. {remedy}")
        return answer

    def _application(self) -> Application:
        return Application(
            node=format_id(self._identity.node), name=self._config.name,
            locks=tuple(self._lock.locks), temporary=self._config.temporary,
        )  # fmt: skip

    async def _send(self, at: Address, key: bytes, path: str, body: Application) -> _Answer:
        headers = {"Content-Type": "application/json"}
        options = self._lock.connector.options(URL(url_of(at) + path), key, headers)
        data, content = msgspec.json.encode(body), bytearray()
        async with (
            asyncio.timeout(ANSWER_TIMEOUT_S),
            new_session() as session,
            session.post(**options, data=data, allow_redirects=False) as answer,
        ):
            while len(content) < MAX_ANSWER_BYTES and (chunk := await answer.content.readany()):
                content += chunk
        with suppress(msgspec.DecodeError, UnicodeError):
            if answer.status == HTTPStatus.OK:
                return _Answer(answer.status, msgspec.json.decode(content, type=Invitation))
            return _Answer(answer.status, message=msgspec.json.decode(content, type=Error).message)
        return _Answer(answer.status)

    async def _accept(self, invitation: Invitation, at: Address) -> None:
        log.info("the locked farm “%s” has admitted this machine", invitation.name)
        self._locked_nodes.clear()
        self._code_refusal = ""
        self._set_note("")
        await self._lock.accept(
            rules.KnownLock(
                locks=frozenset(invitation.locks), keys=frozenset(invitation.keys),
                farms=frozenset(invitation.farms), outside=invitation.outside, invited=True,
            )
        )  # fmt: skip
        self._membership.transport.connect_to(*at)
