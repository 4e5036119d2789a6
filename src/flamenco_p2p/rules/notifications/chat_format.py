"""Format messages for chat services, which are recognized by their webhook's URL.

Names of jobs stay plain text: they mention nobody, and become neither links nor markup.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from enum import Enum
from typing import Any, Final, NamedTuple
from urllib.parse import urlsplit

from msgspec import json

from flamenco_p2p.farm.ids import UUID
from flamenco_p2p.farm.patterns import lazy_pattern

ZERO_WIDTH_SPACE: Final = "\u200b"  # invisible; breaks up links, mentions and markup
_LINK: Final = lazy_pattern(r"(?i):(?=//)|(?<=\bwww)\.|:(?=[\w+-]+:)")  # also `:smile:`
_DOMAIN: Final = lazy_pattern(r"(?i)(?<=[\w-])\.(?=(?:com|net|org|info|io|app|dev|xyz|[a-z]{2})\b)")
_MARKDOWN: Final = lazy_pattern(r"([\\`*_~|<>\[\]#])")
_ENTITIES: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;"})
_CARD: Final = "application/vnd.microsoft.card.adaptive"


class PicturePlace(Enum):
    """How a chat service takes a picture with a message."""

    FORM = "form"  # as a file in a form that also has the message
    BODY = "body"  # as the request's body, with the message in a header


class ChatService(NamedTuple):
    """A chat service.

    `escape`: turns names into plain text. `encode_message`: returns the request body. `count`:
    measures a text as the service does; it accepts `max_length`. `picture`: None if it takes no
    picture from a webhook.
    """

    name: str
    escape: Callable[[str], str]
    encode_message: Callable[[str], bytes]
    max_length: int = 4000
    count: Callable[[str], int] = len
    content_type: str = "application/json"
    picture: PicturePlace | None = None


def parse_webhook_url(text: str) -> str:
    """Return a valid webhook URL. Raises `ValueError`."""
    text = text.strip()
    if "://" not in text and re.match(r"[\w-]+(\.[\w-]+)+(:\d+)?/.", text):
        text = f"https://{text}"  # browsers hide the scheme
    parts = urlsplit(text)
    if parts.scheme not in ("http", "https") or not parts.hostname or not text.isascii():
        raise ValueError("it must look like https://chat.studio/hooks/…")
    return text


def escape_html(text: str) -> str:
    """Return a text without HTML markup, links and mentions."""
    return _defuse_links_and_mentions(text.translate(_ENTITIES))


def service_for_url(address: str) -> ChatService:
    """Return the chat service that a webhook's URL belongs to."""
    parts = urlsplit(address)
    host = parts.hostname or ""
    for hosts, path, service in _SERVICES:
        if (hosts and re.search(hosts, host)) or (path and re.search(path, parts.path)):
            return service
    return _DEFAULT_SERVICE


def shorten_message(text: str, service: ChatService) -> str:
    """Return a text that the service accepts: whole lines, as many as fit, and "…" for others."""
    if service.count(text) <= service.max_length:
        return text
    lines, room = [], service.max_length - service.count("…")
    for line in text.split("\n"):
        room -= service.count(line) + 1
        if room < 0:
            break
        lines.append(line)
    return "\n".join([*lines, "…"])


def _count_bytes(text: str) -> int:
    return len(text.encode())


def _count_utf16(text: str) -> int:
    return len(text.encode("utf-16-le")) // 2


def _defuse_links_and_mentions(text: str) -> str:
    """Return a text in which nothing becomes a mention or a link."""
    text = " ".join(text.split()).replace("@", f"@{ZERO_WIDTH_SPACE}")
    text = _LINK.sub(lambda match: f"{match[0]}{ZERO_WIDTH_SPACE}", text)
    return _DOMAIN.sub(f".{ZERO_WIDTH_SPACE}", text)


def _escape_markdown(text: str) -> str:
    return _MARKDOWN.sub(r"\\\1", _defuse_links_and_mentions(text))


def _escape_mattermost(text: str) -> str:
    return _MARKDOWN.sub(r"\\\1", escape_html(text))


def _defuse_markup(text: str) -> str:
    """Return a text without markup, for a chat that has no escape characters."""
    return re.sub(
        r"([*_~`<])", rf"{ZERO_WIDTH_SPACE}\1{ZERO_WIDTH_SPACE}", _defuse_links_and_mentions(text)
    )


def _text_body(text: str) -> bytes:
    return json.encode({"text": text})


def _slack_body(text: str) -> bytes:
    return json.encode({"text": text, "mrkdwn": False, "unfurl_links": False})


def _discord_body(text: str) -> bytes:
    no_previews = 4
    message = {"content": text, "allowed_mentions": {"parse": []}, "flags": no_previews}
    return json.encode(message)


def _hookshot_body(text: str) -> bytes:
    return json.encode({"text": text, "html": text.translate(_ENTITIES).replace("\n", "<br>")})


def _teams_body(text: str) -> bytes:
    """Return a card of text runs, which have no markup."""
    card = {
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.2",
        "body": [
            {"type": "RichTextBlock", "inlines": _teams_text_runs(line)}
            for line in text.split("\n")
        ],
    }
    attachment = {"contentType": _CARD, "contentUrl": None, "content": card}
    return json.encode({"type": "message", "attachments": [attachment]})


def _teams_text_runs(line: str) -> list[dict[str, Any]]:
    """Split a line into its text and the link to the farm's page at its end."""
    text, _, last = line.rpartition(" ")
    if not re.match(r"https?://", last):
        return [{"type": "TextRun", "text": line}]
    opens = {"type": "Action.OpenUrl", "url": last}
    link = {"type": "TextRun", "text": last, "selectAction": opens}
    return [{"type": "TextRun", "text": f"{text} "}, link]


_DEFAULT_SERVICE: Final = ChatService("the chat", escape_html, _text_body)
_SERVICES: Final = (
    (None, r"/api(/v\d+)?/webhooks/\d+/[\w-]+/?$",
     ChatService("Discord", _escape_markdown, _discord_body, max_length=2000,
     count=_count_utf16, picture=PicturePlace.FORM)),
    (None, r"^/services/T\w+/B\w+/\w+/?$", ChatService("Slack", escape_html, _slack_body)),
    (r"(\.logic\.azure\.com|\.powerplatform\.com|\.webhook\.office\.com|^outlook\.office\.com)$",
     r"/workflows/[0-9a-f]{32}/triggers/|/webhookb2/", ChatService("Teams",
     _defuse_links_and_mentions, _teams_body)),
    (r"^chat\.googleapis\.com$", r"^/v1/spaces/[^/]+/messages$",
     ChatService("Google Chat", _defuse_markup, _text_body)),
    (r"^ntfy\.", None, ChatService("ntfy", _defuse_links_and_mentions, str.encode,
    max_length=4096, count=_count_bytes, content_type="text/plain", picture=PicturePlace.BODY)),
    (None, r"/hooks/[a-z0-9]{26}$", ChatService("Mattermost", _escape_mattermost, _text_body)),
    (None, rf"/{UUID}/?$", ChatService("Matrix", _defuse_links_and_mentions, _hookshot_body)),
)  # fmt: skip
"""Recognized by host or by path. Discord's URLs with `/slack` at the end accept Slack's format."""
