"""Send messages to a mail server, in a thread."""

import smtplib
import socket
import ssl
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from email.message import EmailMessage
from typing import Any, Final

from flamenco_p2p.integrations.delivery import DeliveryFailed
from flamenco_p2p.rules.errors import explain_certificate_error
from flamenco_p2p.rules.notifications import MailServer, explain_login_error, refusal_remedy
from flamenco_p2p.rules.settings.validation import shorten

REPLY_TIMEOUT_S: Final = 10.0  # for each reply
TOO_LARGE: Final = 552


class _Connection(smtplib.SMTP):
    """A connection that its session can abort even before the server's first reply."""

    def __init__(self, session: SmtpSession, **how: Any) -> None:
        self._session = session
        session.connection = self
        super().__init__(session.server.host, session.server.port, timeout=REPLY_TIMEOUT_S, **how)

    def getreply(self) -> tuple[int, bytes]:
        """Read a reply, unless the session was aborted. A later abort finds the socket."""
        if self._session.is_aborted:
            self.close()
            raise smtplib.SMTPServerDisconnected
        return super().getreply()


class _TlsConnection(_Connection, smtplib.SMTP_SSL):
    pass


@dataclass(eq=False)
class SmtpSession:
    """`accepted` and `refused` show its progress, even if it breaks."""

    server: MailServer
    messages: Mapping[str, EmailMessage]  # by recipient
    connection: smtplib.SMTP | None = None
    is_aborted: bool = False
    accepted: set[str] = field(default_factory=set)
    refused: dict[str, tuple[int, str]] = field(default_factory=dict)  # code and reason

    def send_all(self) -> None:
        """Send all messages. Blocks. Raises `DeliveryFailed`."""
        try:
            self._send_all()
        except OSError as error:  # also those of smtplib and ssl
            raise DeliveryFailed(f"{self.server.host} {_explain(error)}") from None

    def _send_all(self) -> None:
        server = self.server
        tls = ssl.create_default_context() if server.encrypted or server.user else None
        connection = _TlsConnection(self, context=tls) if server.encrypted else _Connection(self)
        with connection:
            if server.user:
                if not server.encrypted:
                    connection.starttls(context=tls)
                connection.login(server.user, server.password)
            for address, message in self.messages.items():
                try:
                    _send(connection, address, message)
                except smtplib.SMTPRecipientsRefused as error:
                    code, why = error.recipients[address]
                    self.refused[address] = code, _reply_text(why)
                except smtplib.SMTPDataError as error:
                    self.refused[address] = error.smtp_code, _reply_text(error.smtp_error)
                else:
                    self.accepted.add(address)

    def abort(self) -> None:
        """End the session from another thread."""
        self.is_aborted = True
        sock = None if self.connection is None else self.connection.sock
        if sock is not None:
            with suppress(OSError):
                socket.socket.shutdown(sock, socket.SHUT_RDWR)


def _send(connection: smtplib.SMTP, address: str, message: EmailMessage) -> None:
    """Send a message; without its pictures if it is too large."""
    try:
        connection.sendmail(message["From"], [address], message.as_bytes())
    except (smtplib.SMTPDataError, smtplib.SMTPSenderRefused) as error:  # the size comes with both
        if error.smtp_code != TOO_LARGE or not message.is_multipart():
            raise
        text = next(message.iter_parts()).get_content()
        message.clear_content()
        message.set_content(text)
        connection.sendmail(message["From"], [address], message.as_bytes())


def _explain(error: OSError) -> str:
    """Return why a session failed, as the end of a sentence about the server."""
    match error:
        case smtplib.SMTPAuthenticationError():  # its text may contain the password
            return explain_login_error(_reply_text(error.smtp_error))
        case smtplib.SMTPNotSupportedError():
            return (
                "offers no encrypted login, so no password is sent. "
                "Use smtps:// in mail.server, or remove the user."
            )
        case smtplib.SMTPResponseException(smtp_code=code):
            why = _reply_text(error.smtp_error)
            return f"answers “{code} {why}”. {refusal_remedy(code, why)}".strip()
        case smtplib.SMTPServerDisconnected() | TimeoutError():
            return "does not answer."
        case smtplib.SMTPException():
            return "sent an invalid SMTP reply."
        case ssl.SSLCertVerificationError():
            return f"cannot be trusted: {explain_certificate_error(error.verify_message)}"
        case ssl.SSLError():
            return f"does not support a secure connection ({error.reason or 'no TLS'})."
        case _:
            return f"cannot be reached ({error.strerror})."


def _reply_text(reply: bytes | str) -> str:
    return shorten(reply.decode(errors="replace") if isinstance(reply, bytes) else reply)
