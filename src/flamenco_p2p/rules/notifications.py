"""Notifications about jobs: their texts, and their formats for chat, mail and MQTT.

Names of jobs stay plain text in a chat: they mention nobody, and become neither links nor markup.
"""

import re
from collections.abc import Callable, Collection, Sequence
from typing import Any, Final, Literal, NamedTuple
from urllib.parse import unquote, urlsplit

from msgspec import Struct, json

from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm.ids import UUID, format_id
from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.farm.journal import JournalEntry

MAX_JOBS_PER_MESSAGE: Final = 20
_MIN_DURATION_MS: Final = 1000
WELCOME_MESSAGE: Final = "From now on this farm reports its finished and failed jobs here."

_HOURS: Final = re.compile(r"([01]?\d|2[0-3]):([0-5]\d)\s*[-–]\s*([01]?\d|2[0-3]):([0-5]\d)")  # noqa: RUF001 -- people type both

ZERO_WIDTH_SPACE: Final = "\u200b"  # This invisible character breaks up links, mentions and markup.
# This also matches emoji codes such as `:smile:`.
_LINK: Final = re.compile(r"(?i):(?=//)|(?<=\bwww)\.|:(?=[\w+-]+:)")
_DOMAIN: Final = re.compile(r"(?i)(?<=[\w-])\.(?=(?:com|net|org|info|io|app|dev|xyz|[a-z]{2})\b)")
_MARKDOWN: Final = re.compile(r"([\\`*_~|<>\[\]#])")
_ENTITIES: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;"})
_CARD: Final = "application/vnd.microsoft.card.adaptive"

MAX_ADDRESSES: Final = 50

_ADDRESS: Final = re.compile(
    r"(?=.{3,254}\Z)[\w+'&=-]+(?:\.[\w+'&=-]+)*@([a-z\d-]+(?:\.[a-z\d-]+)+)", re.A | re.I
)
_HOST: Final = re.compile(r"[a-z\d:._-]+", re.A | re.I)

# For each scheme of an MQTT address: whether it uses a WebSocket, whether it is encrypted, and its
# default port.
_SCHEMES: Final = {
    "tcp": (False, False, 1883),
    "mqtt": (False, False, 1883),
    "ssl": (False, True, 8883),
    "tls": (False, True, 8883),
    "mqtts": (False, True, 8883),
    "ws": (True, False, 80),
    "wss": (True, True, 443),
}


def parse_quiet_hours(text: str) -> tuple[int, int]:
    """Return the start and the end in minutes after midnight. Raises `ValueError`."""
    if (match := _HOURS.fullmatch(text.strip())) is None:
        raise ValueError("it must look like 22:00-07:00")
    hour, minute, until_hour, until_minute = map(int, match.groups())
    return hour * 60 + minute, until_hour * 60 + until_minute


def is_quiet_time(hours: str, minute: int) -> bool:
    """Return whether quiet hours include this minute of the day; "" means no quiet hours."""
    if not hours:
        return False
    start, end = parse_quiet_hours(hours)
    return start <= minute < end if start <= end else minute >= start or minute < end


class JobNews(Struct, frozen=True, kw_only=True):
    entry: JournalEntry
    submitter: str = ""
    took_ms: int = 0  # The time since the job was submitted.
    reason: str = ""  # Why the job has failed.
    picture: bytes = b""  # The job's newest frame, as a JPEG.
    set_id: str = ""  # This is set if the news is about the job's whole set.


def notification_text(news: Sequence[JobNews], url: str, escape: Callable[[str], str] = str) -> str:
    """Return the text of a message about these jobs, with links to the farm's page at `url`.

    `escape` turns names into plain text for the receiving service.
    """
    lines = [_sentences(one, url, escape) for one in news[:MAX_JOBS_PER_MESSAGE]]
    if (more := len(news) - MAX_JOBS_PER_MESSAGE) > 0:
        lines.append(f"And {more} more.")
    return "\n".join(lines)


def _sentences(news: JobNews, url: str, escape: Callable[[str], str]) -> str:
    if news.entry.deed == "provider-stopped":
        return f"The farm {escape(news.entry.what)} {url}/machines"
    if news.entry.deed == "deadline":  # This entry already ends with a full stop.
        return f"The farm {escape(news.entry.what)} {url}/jobs/{format_id(news.entry.about)}"
    ago = f" {describe_duration(news.took_ms)} earlier" if news.took_ms >= _MIN_DURATION_MS else ""
    who = f" by {escape(news.submitter)}" if news.submitter else ""
    submitted = f", submitted{who}{ago}" if who or ago else ""
    why = f" {escape(news.reason)}" if news.reason else ""
    link = f"{url}/jobs/{news.set_id or format_id(news.entry.about)}"
    return f"The farm {escape(news.entry.what)}{submitted}.{why} {link}"


class ChatService(NamedTuple):
    name: str
    escape: Callable[[str], str]  # This turns names into plain text.
    encode_message: Callable[[str], bytes]  # This returns the body of the request.
    max_length: int = 4000
    count: Callable[[str], int] = len  # This measures a text as the service does.
    content_type: str = "application/json"
    picture: Literal["form", "body"] | None = None
    """How a picture is sent to the service, or None if it takes no pictures.

    With "form", the picture and the message are parts of a form. With "body", the picture is the
    request's body, and the message is in a header.
    """


def parse_webhook_url(text: str) -> str:
    text = text.strip()
    if "://" not in text and re.match(r"[\w-]+(\.[\w-]+)+(:\d+)?/.", text):
        text = f"https://{text}"  # Browsers hide the scheme, so people paste addresses without it.
    parts = urlsplit(text)
    if parts.scheme not in ("http", "https") or not parts.hostname or not text.isascii():
        raise ValueError("it must look like https://chat.studio/hooks/…")
    return text


def escape_html(text: str) -> str:
    """Return a text without HTML markup, links and mentions."""
    return _defuse_links_and_mentions(text.translate(_ENTITIES))


def service_for_url(address: str) -> ChatService:
    parts = urlsplit(address)
    host = parts.hostname or ""
    for hosts, path, service in _SERVICES:
        if (hosts and re.search(hosts, host)) or (path and re.search(path, parts.path)):
            return service
    return _DEFAULT_SERVICE


def shorten_message(text: str, service: ChatService) -> str:
    """Shorten a text to the service's limit: keep the whole lines that fit, and add "…"."""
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
    return json.encode({"content": text, "allowed_mentions": {"parse": []}, "flags": no_previews})


def _hookshot_body(text: str) -> bytes:
    return json.encode({"text": text, "html": text.translate(_ENTITIES).replace("\n", "<br>")})


def _teams_body(text: str) -> bytes:
    """Return a message for Microsoft Teams, as a card of text runs, which have no markup."""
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
     count=_count_utf16, picture="form")),
    (None, r"^/services/T\w+/B\w+/\w+/?$", ChatService("Slack", escape_html, _slack_body)),
    (r"(\.logic\.azure\.com|\.powerplatform\.com|\.webhook\.office\.com|^outlook\.office\.com)$",
     r"/workflows/[0-9a-f]{32}/triggers/|/webhookb2/", ChatService("Teams",
     _defuse_links_and_mentions, _teams_body)),
    (r"^chat\.googleapis\.com$", r"^/v1/spaces/[^/]+/messages$",
     ChatService("Google Chat", _defuse_markup, _text_body)),
    (r"^ntfy\.", None, ChatService("ntfy", _defuse_links_and_mentions, str.encode,
    max_length=4096, count=_count_bytes, content_type="text/plain", picture="body")),
    (None, r"/hooks/[a-z0-9]{26}$", ChatService("Mattermost", _escape_mattermost, _text_body)),
    (None, rf"/{UUID}/?$", ChatService("Matrix", _defuse_links_and_mentions, _hookshot_body)),
)  # fmt: skip
"""A chat service is recognised by the host or the path of its webhook.

Discord's URLs that end in `/slack` accept Slack's format, so they do not match Discord.
"""


class MailServer(Struct, frozen=True):
    host: str
    port: int
    encrypted: bool  # True for TLS from the first byte on, unlike STARTTLS.
    user: str = ""
    password: str = ""

    def __repr__(self) -> str:
        """Return the server without the password."""
        return f"MailServer({self.host!r}, {self.port}, {self.encrypted}, {self.user!r})"


def parse_mail_server(text: str) -> MailServer:
    """Return the mail server from an address like smtp://mail.studio. Raises `ValueError`."""
    try:
        parts = urlsplit(text)
        host, port = parts.hostname or "", parts.port
    except ValueError:  # The error is dropped, as its message may contain the password.
        host, port = "", None
        parts = urlsplit("")
    rest = parts.path.strip("/") + parts.query + parts.fragment
    if parts.scheme not in ("smtp", "smtps") or not _HOST.fullmatch(host) or rest:
        raise ValueError(
            "it must look like smtp://mail.studio or smtps://user:password@mail.studio, "
            "with / in a password as %2F, # as %23 and ? as %3F"
        )
    encrypted, user = parts.scheme == "smtps", unquote(parts.username or "")
    default_port = 465 if encrypted else 587 if user else 25
    return MailServer(host, port or default_port, encrypted, user, unquote(parts.password or ""))


def parse_mail_address(text: str) -> str:
    if not _ADDRESS.fullmatch(text.strip()):
        raise ValueError("it must look like ana@studio.example")
    return text.strip()


def parse_mail_addresses(text: str) -> tuple[str, ...]:
    """Return mail addresses that are separated by commas or spaces. Raises `ValueError`."""
    words = re.findall(r"[^\s,;]+", text)
    addresses = tuple(dict.fromkeys(map(parse_mail_address, words)))
    if len(addresses) > MAX_ADDRESSES:
        raise ValueError(f"it has more than {MAX_ADDRESSES} addresses; use a mailing list")
    return addresses


def sender_address(address: str, server: MailServer) -> str:
    """Return the sender's address: `address` if set, else one that the server probably accepts."""
    if address or _ADDRESS.fullmatch(server.user):
        return address or server.user
    return f"farm@{'localhost' if ':' in server.host else server.host}"


def explain_login_error(reply: str) -> str:
    """Return why a mail server accepts no login, as the end of a sentence about it."""
    text = reply.lower()
    if "5.7.139" in text or "authentication is disabled" in text:  # Microsoft 365 answers so.
        return (
            "accepts no passwords from programs, whichever is set. An administrator can allow "
            "“Authenticated SMTP” for the mailbox, or use another mail server."
        )
    if "application-specific password" in text or "5.7.9" in text:  # Google answers so.
        return "wants an app password. Create one in the account's security settings."
    return "refuses the user and password in mail.server."


def refusal_remedy(code: int, reply: str) -> str:
    """Return which setting helps after a mail server's refusal; "" if none is known to help."""
    text = reply.lower()
    if code < 500:
        return ""
    if code == 530 or "authentication required" in text or "relay" in text:
        return "It wants a login: set mail.server to smtps://user:password@HOST."
    # The codes 5.1.x are about an address itself, not about who may send.
    if "sender" in text or (code == 553 and "5.1." not in text):
        return "Set mail.from to an address that may send mail there."
    return ""


def job_owner_address(job: JobSpec, machines: Collection[str]) -> str:
    """Return the mail address of a job's owner, or "".

    Programs submit as `user@machine`, which is no mail address. It is recognised by `machines`, the
    names of the farm's machines.
    """
    user_metadata = [text for key, text in job.metadata.items() if key.startswith("user.")]
    for candidate in (*user_metadata, job.owner):
        if _ADDRESS.fullmatch(candidate):
            return candidate
    if (match := _ADDRESS.fullmatch(job.submitter)) is None:
        return ""
    host = match[1].lower()
    is_machine = host.split(".")[0] in {name.lower() for name in machines}
    return "" if is_machine or host.endswith(".local") else job.submitter


def mail_subject(entries: Sequence[JournalEntry]) -> str:
    """Return the subject of a mail: one line, whatever a job's name is."""
    # An entry about the provider, which starts temporary machines, is the most urgent news.
    entries = [one for one in entries if one.deed == "provider-stopped"][-1:] or entries
    if len(entries) != 1:
        failed = sum(entry.deed == "failed" for entry in entries)
        return f"News about {len(entries)} jobs" + (f", {failed} failed" if failed else "")
    text = "".join(char if char.isprintable() else " " for char in f"The farm {entries[0].what}")
    return text if len(text) <= 150 else f"{text[:149]}…"


class MqttAddress(Struct, frozen=True):
    host: str
    port: int
    websocket: bool = False
    encrypted: bool = False
    path: str = ""  # Only an address of a WebSocket has a path.


def parse_mqtt_address(text: str) -> MqttAddress:
    """Return the parts of an address like tcp://broker.lan:1883. Raises `ValueError`."""
    parts = urlsplit(text.strip())
    if parts.scheme not in _SCHEMES or not parts.hostname:
        raise ValueError("it must look like tcp://broker.lan:1883 or ws://broker.lan/mqtt")
    if parts.username is not None or parts.password is not None:
        raise ValueError("user name and password are separate settings")
    websocket, encrypted, default_port = _SCHEMES[parts.scheme]
    path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "") if websocket else ""
    return MqttAddress(parts.hostname, parts.port or default_port, websocket, encrypted, path)
