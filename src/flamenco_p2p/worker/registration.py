"""Make a worker known to the farm: register it once, and sign it on at each start."""

from __future__ import annotations

import asyncio
import logging
import secrets
from pathlib import Path
from typing import Final

import msgspec
import psutil
from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system.disk import read_json, write_atomically
from flamenco_p2p.wire.blender_versions import InstalledBlender
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.programs import Programs, format_version

log = logging.getLogger(__name__)


class Registration:
    """What the farm has to know of a worker."""

    def __init__(self, farm: WorkerClient, options: WorkerOptions) -> None:
        self._farm = farm
        self._options = options
        self.task_types = tuple(options.task_types)
        # The secret and the idempotency key of a registration without an answer yet.
        self._pending: tuple[str, str] | None = None

    async def load(self) -> bool:
        """Use the saved credentials; return whether there are any."""
        credentials = await asyncio.to_thread(load_credentials, self._options.folder)
        if credentials is not None:
            self._farm.speak_for(credentials.worker, credentials.secret)
        return credentials is not None

    async def register(self) -> None:
        """Register the worker, and save its credentials."""
        # Repeat the same request until an answer arrives, so that there is never a second worker.
        self._pending = self._pending or (
            secrets.token_hex(32),
            format_id(clock.fresh_request_id()),
        )
        secret, key = self._pending
        answer = await self._farm.register(
            name=self._options.name,
            platform=os_name(),
            secret=secret,
            task_types=self.task_types,
            idempotency_key=key,
        )
        self._pending = None
        credentials = Credentials(answer.uuid, secret)
        try:
            await asyncio.to_thread(save_credentials, self._options.folder, credentials)
        except OSError as error:
            log.error(
                "the credentials cannot be saved; the next start registers this worker again: %s",
                error,
            )
        self._farm.speak_for(answer.uuid, secret)

    async def sign_on(self, programs: Programs) -> str:
        """Sign on; return the status that the farm wants the worker to have."""
        memory_mib = psutil.virtual_memory().total >> 20
        answer = await self._farm.sign_on(
            name=self._options.name,
            software=self._options.software,
            task_types=self.task_types,
            can_restart=self._options.can_restart,
            blenders=[
                InstalledBlender(
                    version=format_version(one.version),
                    kind=one.kind,
                    devices=UNSET
                    if one.devices is None
                    else structs.replace(one.devices, memory_mib=memory_mib),
                )
                for one in programs.blenders
            ],
            node=None if self._options.node_id is None else format_id(self._options.node_id),
            can_fetch=self._options.file_provider is not None,
        )
        return answer.status_requested


# --- Save the worker's id in the farm, and the secret that proves it.

_CREDENTIALS_FILE: Final = "credentials.json"


class Credentials(msgspec.Struct, frozen=True):
    """The worker's id in the farm, and the secret that proves it."""

    worker: str
    secret: str


def load_credentials(folder: Path) -> Credentials | None:
    """Return the saved credentials; None if there are none or if they cannot be read."""
    return read_json(folder / _CREDENTIALS_FILE, Credentials, warns=True)


def save_credentials(folder: Path, credentials: Credentials) -> None:
    """Save credentials so that they survive a crash."""
    write_atomically(folder / _CREDENTIALS_FILE, msgspec.json.encode(credentials), private=True)
