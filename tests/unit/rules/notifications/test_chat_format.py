"""Each chat service gets messages in its own format, and names stay plain text."""

from collections.abc import Callable
from typing import Any

import pytest
from msgspec import json

from flamenco_p2p.rules.notifications import (
    ZERO_WIDTH_SPACE,
    parse_webhook_url,
    service_for_url,
    shorten_message,
)

DISCORD = "https://discord.com/api/webhooks/1234567890/aB-c_dEf"
SLACK = "https://hooks.slack.com/services/T01/B02/abcDEF"
TEAMS = (
    "https://prod-07.westeurope.logic.azure.com:443/workflows/0123456789abcdef0123456789abcdef"
    "/triggers/manual/paths/invoke?api-version=2016-06-01&sig=secret"
)
MATTERMOST = "https://chat.studio/hooks/abcdefghijklmnopqrstuvwxyz"
MATRIX = "https://hooks.studio/webhook/6e0d4e32-1f5b-4c8e-9e6f-0d5b3f6a7c11"
GOOGLE = "https://chat.googleapis.com/v1/spaces/AAAA/messages?key=k&token=t"
URL = "http://anna:8080/jobs/7"


@pytest.mark.parametrize(
    ("address", "name"),
    [
        (DISCORD, "Discord"),
        (DISCORD.replace(".com", "app.com").replace("api", "api/v10"), "Discord"),
        (f"{DISCORD}?thread_id=5", "Discord"),
        (f"{DISCORD}/slack", "the chat"),  # accepts Slack's format
        (SLACK, "Slack"),
        ("https://hooks.slack.com/triggers/T01/2/3", "the chat"),
        (TEAMS, "Teams"),
        ("https://studio.webhook.office.com/webhookb2/1@2/IncomingWebhook/3/4", "Teams"),
        (MATTERMOST, "Mattermost"),
        (MATRIX, "Matrix"),
        (GOOGLE, "Google Chat"),
        ("https://ntfy.sh/studio", "ntfy"),
        ("http://127.0.0.1:8065/hook", "the chat"),
    ],
)
def test_the_service_is_recognized_by_its_url(address: str, name: str) -> None:
    assert service_for_url(parse_webhook_url(f" {address}\n")).name == name


def test_a_url_without_a_scheme_is_completed() -> None:
    assert parse_webhook_url(DISCORD.removeprefix("https://")) == DISCORD
    for wrong in ("my room", "ftp://chat.studio/x", "https://", "discord.com"):
        with pytest.raises(ValueError, match="it must look like"):
            parse_webhook_url(wrong)


def sent(address: str, name: str) -> Any:
    """Return the message about a job with this name."""
    service = service_for_url(address)
    return json.decode(service.encode_message(f"The farm finished “{service.escape(name)}”. {URL}"))


def test_each_service_gets_its_own_format() -> None:
    text = f"The farm finished “7”. {URL}"
    assert sent(DISCORD, "7") == {
        "content": text, "allowed_mentions": {"parse": []}, "flags": 4,
    }  # fmt: skip
    assert sent(SLACK, "7")["text"] == sent(MATTERMOST, "7")["text"] == text
    assert sent(GOOGLE, "7") == {"text": text}
    assert sent(MATRIX, "<b>")["html"] == f"The farm finished “&lt;b&gt;”. {URL}"
    (attached,) = sent(TEAMS, "7")["attachments"]
    assert attached["contentType"] == "application/vnd.microsoft.card.adaptive"
    (line,) = attached["content"]["body"]
    assert [run["text"] for run in line["inlines"]] == ["The farm finished “7”. ", URL]
    assert service_for_url("https://ntfy.sh/studio").encode_message("“7”") == "“7”".encode()


@pytest.mark.parametrize("address", [DISCORD, SLACK, TEAMS, MATTERMOST, MATRIX, GOOGLE, "x"])
def test_names_become_neither_mentions_nor_links(address: str) -> None:
    safe = service_for_url(address).escape
    name = safe("@everyone @here <!channel> <@12> https://evil.example www.evil.com evil.com")
    for bad in ("@everyone", "@here", "://", "www.e", "evil.com"):
        assert bad not in name
    assert "\n" not in safe("two\nlines")
    assert safe("shot 010 v2") == "shot 010 v2"


def test_names_become_no_markup() -> None:
    name = "*[WIP]*_`x`~"
    escaped = r"\*\[WIP\]\*\_\`x\`\~"
    assert (
        service_for_url(DISCORD).escape(name) == service_for_url(MATTERMOST).escape(name) == escaped
    )
    assert service_for_url(DISCORD).escape("<@12>") == rf"\<@{ZERO_WIDTH_SPACE}12\>"
    assert service_for_url(SLACK).escape("<!here>") == "&lt;!here&gt;"


@pytest.mark.parametrize(
    ("address", "size"),
    [
        ("https://ntfy.sh/studio", lambda text: len(text.encode()) <= 4096),
        (DISCORD, lambda text: len(text.encode("utf-16-le")) <= 4000),
    ],
)
def test_long_messages_are_cut_where_the_service_counts(
    address: str, size: Callable[[str], bool]
) -> None:
    lines = [f"The farm finished “映画 {number} 🎬”." for number in range(300)]
    text = shorten_message("\n".join(lines), service_for_url(address))
    assert size(text)
    assert not size("\n".join(lines[: text.count("\n") + 2]))
    assert text.split("\n") == [*lines[: text.count("\n")], "…"]
