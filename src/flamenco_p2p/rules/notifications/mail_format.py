"""Choose the server, the sender, the recipient and the subject of mail about jobs."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from typing import Final
from urllib.parse import unquote, urlsplit

from msgspec import Struct

from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.farm.journal import JournalEntry
from flamenco_p2p.farm.patterns import lazy_pattern

MAX_ADDRESSES: Final = 50

_ADDRESS: Final = lazy_pattern(
    r"(?=.{3,254}\Z)[\w+'&=-]+(?:\.[\w+'&=-]+)*@([a-z\d-]+(?:\.[a-z\d-]+)+)", re.A | re.I
)
_HOST: Final = lazy_pattern(r"[a-z\d:._-]+", re.A | re.I)


class MailServer(Struct, frozen=True):
    """The server to which mail is sent. `encrypted`: from the first byte on."""

    host: str
    port: int
    encrypted: bool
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
    except ValueError:  # its message may contain the password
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
    """Return a valid mail address. Raises `ValueError`."""
    if not _ADDRESS.fullmatch(text.strip()):
        raise ValueError("it must look like ana@studio.example")
    return text.strip()


def parse_mail_addresses(text: str) -> tuple[str, ...]:
    """Return mail addresses that are separated by commas or spaces. Raises `ValueError`."""
    addresses = tuple(
        dict.fromkeys(parse_mail_address(one) for one in re.split(r"[\s,;]+", text) if one)
    )
    if len(addresses) > MAX_ADDRESSES:
        raise ValueError(f"it has more than {MAX_ADDRESSES} addresses; use a mailing list")
    return addresses


def sender_address(address: str, server: MailServer) -> str:
    """Return the sender's address: the one that is set, or one that the server probably accepts."""
    if address or _ADDRESS.fullmatch(server.user):
        return address or server.user
    return f"farm@{'localhost' if ':' in server.host else server.host}"


def explain_login_error(reply: str) -> str:
    """Return why a mail server accepts no login, as the end of a sentence about it."""
    text = reply.lower()
    if "5.7.139" in text or "authentication is disabled" in text:  # Microsoft 365
        return (
            "accepts no passwords from programs, whichever is set. An administrator can allow "
            "“Authenticated SMTP” for the mailbox, or use another mail server."
        )
    if "application-specific password" in text or "5.7.9" in text:  # Google
        return "wants an app password. Create one in the account's security settings."
    return "refuses the user and password in mail.server."


def refusal_remedy(code: int, reply: str) -> str:
    """Return which setting helps against a server's refusal; "" if none is known to."""
    text = reply.lower()
    if code < 500:
        return ""
    if code == 530 or "authentication required" in text or "relay" in text:
        return "It wants a login: set mail.server to smtps://user:password@HOST."
    if "sender" in text or (code == 553 and "5.1." not in text):  # 5.1.x: about an address itself
        return "Set mail.from to an address that may send mail there."
    return ""


def job_owner_address(job: JobSpec, machines: Collection[str]) -> str:
    """Return the mail address of a job's owner, or "".

    `machines`: names of the farm's machines. Programs submit as `user@machine`, which is no mail
    address.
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
    entries = [one for one in entries if one.deed == "provider"][-1:] or entries  # the most urgent
    if len(entries) != 1:
        failed = sum(entry.deed == "failed" for entry in entries)
        return f"News about {len(entries)} jobs" + (f", {failed} failed" if failed else "")
    text = "".join(
        character if character.isprintable() else " " for character in f"The farm {entries[0].what}"
    )
    return text if len(text) <= 150 else f"{text[:149]}…"
