"""Send notifications about jobs to a chat room, through its webhook."""

import re
from base64 import b64encode
from collections.abc import Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import unquote, urlsplit

import aiohttp
from msgspec import DecodeError, Struct, json

from flamenco_p2p.integrations.delivery import DeliveryFailed, post
from flamenco_p2p.integrations.notifier import Audience, MessageRefused
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.rules import notifications
from flamenco_p2p.rules.notifications import WELCOME_MESSAGE, ChatService, JobNews
from flamenco_p2p.rules.settings.validation import shorten

TIMEOUT_S: Final = 15.0
PICTURE_NAME: Final = "frame.jpg"
MAX_REPLY_BYTES: Final = 4096  # how much of a service's reply is read
MIN_SECRET_LENGTH: Final = 6  # characters: parts of an address that are this long may be secret
INVALID_WEBHOOK_STATUSES: Final = (401, 403, 404, 410)
REFUSED_CONTENT_STATUSES: Final = (400, 413, 415, 422)


class ChatChannel(Struct):
    settings: Settings

    name = "chat"
    problem = "The chat room gets no notifications"

    def destination(self) -> str:
        """Return the webhook's address, which is a secret."""
        return self.settings.now.chat_webhook

    async def send(self, news: Sequence[JobNews], url: str, *, is_new: bool, to: Audience) -> None:
        """Send all notifications in one message, to the whole room. Raises `DeliveryFailed`."""
        address = self.destination()
        service = notifications.service_for_url(address)
        lines = [WELCOME_MESSAGE] if is_new else []
        if news:
            lines.append(notifications.notification_text(news, url, service.escape))
        text = notifications.shorten_message("\n".join(lines), service)
        try:
            picture = next((one.picture for one in news if one.picture), b"")
            await _post(address, service, text, picture if service.picture else b"")
        except (aiohttp.ClientHttpProxyError, aiohttp.ClientProxyConnectionError) as error:
            status = getattr(error, "status", 0)
            how = f"answers with status {status}" if status else "cannot be reached"
            raise DeliveryFailed(f"the proxy in https_proxy {how}.") from None
        except aiohttp.ClientConnectorError as error:
            raise DeliveryFailed(f"{error.host} cannot be reached.") from None
        except (aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
            # The error's text may contain secrets.
            raise DeliveryFailed(f"no answer came ({type(error).__name__}).") from None


async def _post(address: str, service: ChatService, text: str, picture: bytes) -> None:
    async with post(address, *_request(service, text, picture), TIMEOUT_S) as response:
        body = await response.content.read(MAX_REPLY_BYTES)
    status, reply = response.status, _reply_text(body, address)
    if status in REFUSED_CONTENT_STATUSES and picture:
        await _post(address, service, text, b"")  # the service may not accept files
    elif status >= HTTPStatus.MULTIPLE_CHOICES:
        redirect_host = urlsplit(response.headers.get("Location", "")).hostname or ""
        failure = MessageRefused if status in REFUSED_CONTENT_STATUSES else DeliveryFailed
        pause_s = _requested_pause_s(response.headers.get("Retry-After", ""), body)
        raise failure(_refusal(service, status, reply, redirect_host), pause_s)
    elif "delivery failed" in reply:  # Teams says so with status 200
        raise DeliveryFailed(f"{service.name} answers “{reply}”.")


def _request(
    service: ChatService, text: str, picture: bytes
) -> tuple[bytes | aiohttp.FormData, dict[str, str]]:
    """Return the body and the headers of a message."""
    message = service.encode_message(text)
    if not picture:
        return message, {"Content-Type": f"{service.content_type}; charset=utf-8"}
    if service.picture == "body":
        line = text.replace("\n", "\\n")
        encoded = f"=?utf-8?b?{b64encode(line.encode()).decode()}?="
        return picture, {"Message": encoded, "Filename": PICTURE_NAME}
    form = aiohttp.FormData()
    form.add_field("payload_json", message.decode(), content_type=service.content_type)
    form.add_field("files[0]", picture, filename=PICTURE_NAME, content_type="image/jpeg")
    return form, {}


def _refusal(service: ChatService, status: int, reply: str, redirect_host: str) -> str:
    problem = f"{service.name} answers with status {status}{f', “{reply}”' if reply else ''}."
    if status < HTTPStatus.BAD_REQUEST:
        where = f" to {redirect_host}" if redirect_host else " elsewhere"
        return f"{problem} The address redirects{where}: use the new address."
    if status in INVALID_WEBHOOK_STATUSES:
        return f"{problem} Copy the webhook's address from the service again."
    if status == HTTPStatus.TOO_MANY_REQUESTS or status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return f"{problem} The farm tries again later."
    return f"{problem} Check whether this is the address of a webhook for messages."


def _requested_pause_s(header: str, body: bytes) -> float:
    with suppress(ValueError):
        return max(0.0, float(header))
    with suppress(DecodeError):
        pause = json.decode(body, type=dict[str, Any]).get("retry_after")
        return max(0.0, float(pause)) if isinstance(pause, (int, float)) else 0.0
    return 0.0


def _reply_text(body: bytes, address: str) -> str:
    """Return the service's reply in one line, without the secrets in its address."""
    text = body.decode(errors="replace")
    try:
        text = _message_in(json.decode(body)) or text
    except DecodeError:
        text = re.sub(r"<(style|script|title).*?</\1>|<[^>]*>", " ", text, flags=re.DOTALL)
    parts = urlsplit(address)
    for part in re.split(r"[/&=?]", f"{parts.path}?{parts.query}"):
        if len(part) >= MIN_SECRET_LENGTH:
            text = text.replace(part, "…").replace(unquote(part), "…")
    return shorten(" ".join("".join(char if char.isprintable() else " " for char in text).split()))


def _message_in(reply: Any) -> str:
    if not isinstance(reply, dict):
        return ""
    error = reply.get("error")
    message = reply.get("message") or (error.get("message") if isinstance(error, dict) else error)
    return message if isinstance(message, str) else ""
