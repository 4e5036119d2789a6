"""Hands a message to the address or command of a hook or provider. Raises `DeliveryFailed`."""

import asyncio
import os
from collections.abc import Mapping
from contextlib import suppress
from datetime import timedelta
from http import HTTPStatus
from pathlib import Path
from typing import Final
from urllib.parse import urljoin, urlsplit

import aiohttp
import msgspec

from flamenco_p2p import __version__, clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import end_sentence, normalize_name
from flamenco_p2p.common.units import format_duration
from flamenco_p2p.farm.hooks import PROVIDER, Hook
from flamenco_p2p.integrations.context import HookContext
from flamenco_p2p.integrations.delivery import DeliveryFailed, NothingDone, post
from flamenco_p2p.integrations.executables import find_program, load_command
from flamenco_p2p.rules.hooks import MAX_PAUSE_S, MAX_REQUESTED_PAUSE_S, without_secrets
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import PRIVATE_FOLDER_MODE
from flamenco_p2p.wire.hooks import HookMessage
from flamenco_p2p.wire.provider import MachineRequest
from flamenco_p2p.worker import process

ADDRESS_TIMEOUT_S: Final = 30
COMMAND_TIMEOUT_S: Final = 600
_KEPT_LINES: Final = 200
_KEPT_BYTES: Final = 64 * 1024
_READ_BYTES: Final = 4096
_BODY_LIMIT_S: Final = 1.0
_MAX_QUOTED: Final = 200
_TRY_LATER: Final = (HTTPStatus.TOO_MANY_REQUESTS, HTTPStatus.SERVICE_UNAVAILABLE)
_EXIT_TRY_LATER: Final = 75  # `EX_TEMPFAIL`


async def send(
    name: str,
    hook: Hook,
    context: HookContext,
    message: HookMessage | MachineRequest,
    variables: Mapping[str, str],
) -> None:
    """Send a message to the hook's address or command. Only a command gets the `variables`."""
    body = msgspec.json.encode(message)
    if hook.address:
        await _post(hook, message.id, body)
    else:
        await _run_command(name, hook, context, body, variables)


async def _post(hook: Hook, id_: str, body: bytes) -> None:
    host, timeout_s = urlsplit(hook.address).hostname, hook.timeout_s or ADDRESS_TIMEOUT_S
    headers = {
        "Content-Type": "application/json", "User-Agent": f"flamenco-p2p/{__version__}",
        "Idempotency-Key": id_,
    }  # fmt: skip
    try:
        async with post(hook.address, body, headers | hook.headers, timeout_s) as response:
            if response.status >= HTTPStatus.MULTIPLE_CHOICES:
                raise await _refusal(hook, response)
    except aiohttp.ClientConnectorError as error:
        raise NothingDone(f"{error.host} cannot be reached.") from None
    except TimeoutError:
        limit = format_duration(timeout_s * 1000)
        raise DeliveryFailed(f"{host} has not answered after {limit}.") from None
    except (aiohttp.ClientError, OSError, ValueError) as error:  # its text may contain secrets
        raise DeliveryFailed(f"{host} gives no answer ({type(error).__name__}).") from None


async def _refusal(hook: Hook, response: aiohttp.ClientResponse) -> DeliveryFailed:
    text = f"{urlsplit(hook.address).hostname} answers with status {response.status}"
    if response.status < HTTPStatus.BAD_REQUEST and (place := response.headers.get("Location")):
        to = urlsplit(urljoin(hook.address, place))
        path = _quoted(without_secrets(to.path, hook))
        shown = f"{to.scheme}://{_quoted(to.netloc.rpartition('@')[2])}{path}"
        text += f", and redirects to “{shown}”. Add it again with that address."
    else:
        body = bytearray()
        with suppress(aiohttp.ClientError, OSError):  # the status is reason enough
            async with asyncio.timeout(_BODY_LIMIT_S):
                while piece := await response.content.read(_READ_BYTES - len(body)):
                    body += piece
        said = _quoted(without_secrets(body.decode("utf-8", "replace"), hook))
        text += f": “{said}”." if said else "."
    pause = response.headers.get("Retry-After", "")
    is_number = pause.isascii() and pause.isdecimal()
    pause_s = min(int(pause[:9]), MAX_REQUESTED_PAUSE_S) if is_number else 0
    if pause_s > MAX_PAUSE_S:
        due = clock.local_now() + timedelta(seconds=pause_s)
        text += f" It asks for a pause: the next try is at {due:%H:%M %Z}."
    return (NothingDone if response.status in _TRY_LATER else DeliveryFailed)(text, pause_s)


def _quoted(text: str) -> str:
    return normalize_name(" ".join(text.encode("utf-8", "replace").decode().split()))[:_MAX_QUOTED]


async def _run_command(
    name: str, hook: Hook, context: HookContext, body: bytes, variables: Mapping[str, str]
) -> None:
    data_dir = context.data_dir
    command = await asyncio.to_thread(load_command, data_dir, name)
    if command is None or command.id != hook.command_id or not command.argv:
        raise NothingDone("Its command is not on its machine. Add it there again.")
    if not await drives.run(command.folder, Path(command.folder).is_dir):
        raise NothingDone(
            f"The folder {command.folder}, in which it was added, is gone. Restore the folder, or "
            "add it again in another one."
        )
    try:
        await asyncio.to_thread(find_program, command.argv[0])  # it may have been edited since
    except Refused as error:
        raise NothingDone(str(error)) from None
    timeout_s, output = hook.timeout_s or COMMAND_TIMEOUT_S, bytearray()
    variables = {"FLAMENCO_P2P_DATA_DIR": str(data_dir), **variables}
    failure = DeliveryFailed

    def keep(chunk: bytes) -> None:
        output.extend(chunk)
        del output[:-_KEPT_BYTES]

    def write(stdin: asyncio.WriteTransport) -> None:
        stdin.write(body + b"\n")
        stdin.write_eof()

    try:
        async with asyncio.timeout(timeout_s):
            status = await process.run(
                command.argv, on_output=keep, on_line=lambda _: asyncio.sleep(0),
                cwd=Path(command.folder), env={**os.environ, **variables}, on_stdin=write,
                on_start=context.commands.add, on_end=context.commands.remove,
            )  # fmt: skip
    except process.CannotStart as error:
        raise NothingDone(end_sentence(f"The node {error}")) from None
    except TimeoutError:
        outcome = f"The command was ended after {format_duration(timeout_s * 1000)}"
    else:
        if status == 0:
            return
        outcome = f"The command ended with status {status}"
        failure = NothingDone if status == _EXIT_TRY_LATER else DeliveryFailed
    text = context.settings.secrets.mask(output.decode("utf-8", "replace"))
    lines = text.splitlines()[-_KEPT_LINES:]
    log_name = "provider.txt" if name == PROVIDER else f"hook-{name}.txt"
    await asyncio.to_thread(_save_output, data_dir / "logs" / log_name, lines)
    last = next(filter(None, map(normalize_name, reversed(lines))), "")[:_MAX_QUOTED]
    raise failure(f"{outcome}: “{last}”." if last else f"{outcome}.")


def _save_output(path: Path, lines: list[str]) -> None:
    with suppress(OSError):  # the last line is reported anyway
        path.parent.mkdir(mode=PRIVATE_FOLDER_MODE, exist_ok=True)
        path.write_text("".join(f"{line}\n" for line in lines), "utf-8", "replace")
