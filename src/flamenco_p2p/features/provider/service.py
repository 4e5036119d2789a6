"""Sends the manager's requests for machines to the provider, if this machine is to: each once."""

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from msgspec import structs

from flamenco_p2p import clock, routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.hooks import PROVIDER, Hook
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.features.provider.manager import ProviderRequests
from flamenco_p2p.integrations.context import HookContext
from flamenco_p2p.integrations.delivery import DeliveryFailed, NothingDone
from flamenco_p2p.integrations.executables import command_file
from flamenco_p2p.system.disk import write_atomically
from flamenco_p2p.system.tools import text_of
from flamenco_p2p.wire.provider import FailedCall, MachineRequest, RequestClaim

log = logging.getLogger(__name__)

ROUND_S = 2.0
_MARK: Final = "provider-call"  # has the id of a request until the end of its call is settled
_INTERRUPTED: Final = FailedCall(trouble="The call was interrupted, as its node has stopped.")
# A person has looked at the provider, so as after `resume`, its successor waits for no machines.
_REPLACED: Final = FailedCall(
    trouble="The call was ended, as the provider was set again or switched off.", started_none=True
)
_MAX_JOINED: Final = 5
_MAX_TROUBLE: Final = 1000


@dataclass(eq=False)
class ProviderCaller:
    """Runs on every node. `problem`: what people should know about the provider, or ""."""

    context: HookContext
    requests: Callable[[], ProviderRequests]  # of the present term
    urls: Callable[[], list[str]]  # of the permanent machines that are on, for other machines

    def __post_init__(self) -> None:
        self._changed = asyncio.Event()
        self._mark = self.context.data_dir / _MARK
        self._unreported: tuple[str, FailedCall] | None = None
        self.problem = ""
        self.context.settings.listen(self._changed.set)

    async def run(self) -> None:
        if id_ := await asyncio.to_thread(text_of, self._mark):
            self._unreported = id_, _INTERRUPTED
        while True:
            self._changed.clear()
            if (hook := self.requests().provider()) is None:
                self.problem = ""
                await self._changed.wait()
                continue
            try:
                await self._round(hook)
            except FarmError as error:  # usually there is no manager for a moment
                log.debug("no machines are requested now: %s", error)
            except Exception:  # the ledger prevents a repetition
                log.exception("requesting machines failed")
            await clock.aligned_sleep(ROUND_S)

    async def _round(self, hook: Hook) -> None:
        await self._report()
        ledger, node = await self.requests().ledger(), format_id(self.context.node)
        self.problem = self.requests().trouble(ledger)
        if hook.node != node or not self.requests().demand.waiting_jobs():
            return
        async with FarmClient(self.context.url(), "the node") as farm:
            request = await farm.call(routes.CLAIM_MACHINE_REQUEST, body=RequestClaim(node=node))
        if request is None:
            return
        await asyncio.to_thread(_write_mark, self._mark, request.id)
        join = [urlsplit(url).netloc for url in self.urls()[:_MAX_JOINED]]
        if (failure := await self._call(hook, structs.replace(request, join=join))) is None:
            await asyncio.to_thread(_write_mark, self._mark, "")
            return
        log.warning("the request for machines has failed: %s", failure.trouble)
        self._unreported = request.id, failure
        await self._report()

    async def _report(self) -> None:
        """Tell the manager about a failed call. If that fails, the next round does."""
        if self._unreported is not None:
            request, failure = self._unreported
            async with FarmClient(self.context.url(), "the node") as farm:
                await farm.call(routes.REPORT_FAILED_CALL, request, body=failure)
            self._unreported = None
            await asyncio.to_thread(_write_mark, self._mark, "")

    async def _call(self, hook: Hook, request: MachineRequest) -> FailedCall | None:
        """Send a request, for as long as this is the provider."""
        # A new command changes only its file, and nothing in the farm.
        file, ended = command_file(self.context.data_dir, PROVIDER), asyncio.Event()
        written = await asyncio.to_thread(_written_ns, file)
        async with asyncio.TaskGroup() as group:
            call = group.create_task(self._send(hook, request))
            call.add_done_callback(lambda _: ended.set())
            while not await clock.wait_for(ended, ROUND_S):
                is_rewritten = await asyncio.to_thread(_written_ns, file) != written
                if is_rewritten or self.requests().provider() != hook:
                    call.cancel()
                    break
                self.problem = self.requests().trouble(await self.requests().ledger())
        return _REPLACED if call.cancelled() else call.result()

    async def _send(self, hook: Hook, request: MachineRequest) -> FailedCall | None:
        await asyncio.to_thread(import_module, "flamenco_p2p.integrations.receivers")
        from flamenco_p2p.integrations.receivers import send

        variables = {
            "FLAMENCO_P2P_MANAGER": self.context.url(), "FLAMENCO_REQUEST": request.id,
            "FLAMENCO_MACHINES": str(request.machines), "FLAMENCO_REASON": request.reason,
            "FLAMENCO_DURATION": str(request.duration_s), "FLAMENCO_JOIN": ",".join(request.join),
        }  # fmt: skip
        try:
            await send(PROVIDER, hook, self.context, request, variables)
        except DeliveryFailed as error:
            trouble = str(error)[:_MAX_TROUBLE]
            return FailedCall(trouble=trouble, started_none=isinstance(error, NothingDone))
        return None


def _written_ns(path: Path) -> int:
    try:
        return path.stat().st_mtime_ns
    except OSError:
        return 0


def _write_mark(path: Path, id_: str) -> None:
    with suppress(OSError):  # without it, the farm only waits for the machines in vain
        if id_:
            write_atomically(path, id_.encode())
        else:
            path.unlink(missing_ok=True)
