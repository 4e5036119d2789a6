"""The manager sends mail about jobs, through a real server on loopback."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from datetime import timedelta
from email import message_from_bytes, policy
from email.message import EmailMessage
from pathlib import Path
from typing import Any

import pytest
from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session

from flamenco_p2p import clock
from flamenco_p2p.integrations import smtp
from flamenco_p2p.integrations.delivery import DeliveryFailed
from flamenco_p2p.integrations.mail import MailChannel
from flamenco_p2p.integrations.notifier import Notifier
from flamenco_p2p.rules.notifications import WELCOME_MESSAGE, parse_mail_server
from tests.unit.certificates import self_signed
from tests.unit.integrations.notifying_node import speaking, until
from tests.unit.loopback import HOME
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm

ANA, BERT, CARL = "ana@studio.example", "bert@studio.example", "carl@studio.example"


class Mailboxes:
    """The mailboxes of a mail server. `unknown`: refused recipients, and the server's replies."""

    def __init__(self) -> None:
        self.messages: asyncio.Queue[EmailMessage] = asyncio.Queue()
        self.unknown: dict[str, str] = {}
        self.takes_pictures = True

    async def handle_RCPT(  # noqa: N802 -- the library's name
        self, server: SMTP, session: Session, envelope: Envelope, address: str, options: list[str]
    ) -> str:
        """Accept or refuse a recipient."""
        if address in self.unknown:
            return self.unknown[address]
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server: SMTP, session: Session, envelope: Envelope) -> str:  # noqa: N802
        """Accept a message."""
        assert isinstance(envelope.content, bytes)
        letter = message_from_bytes(envelope.content, policy=policy.default)
        assert isinstance(letter, EmailMessage)
        assert envelope.rcpt_tos == [letter["To"]]
        if letter.is_multipart() and not self.takes_pictures:
            return "552 5.3.4 Message too big"
        self.messages.put_nowait(letter)
        return "250 OK"


@asynccontextmanager
async def serving(server: asyncio.Server) -> AsyncIterator[str]:
    """Yield the server's address; stop it only after all connections have ended."""
    async with asyncio.TaskGroup() as group:
        group.create_task(server.wait_closed())
        try:
            yield f"{HOME}:{server.sockets[0].getsockname()[1]}"
        finally:
            for _ in range(5):  # rounds of the event loop, in which it accepts waiting connections
                await asyncio.sleep(0)
            server.close()


@asynccontextmanager
async def mail_server(
    mailboxes: Mailboxes, tls: ssl.SSLContext | None = None, **how: Any
) -> AsyncIterator[str]:
    """Run a mail server; yield its address."""
    loop = asyncio.get_running_loop()
    server = await loop.create_server(
        lambda: SMTP(mailboxes, hostname="mail", loop=loop, **how), HOME, 0, ssl=tls
    )
    async with serving(server) as where:
        yield where


@asynccontextmanager
async def managing(farm: SmallFarm, picture: bytes = b"") -> AsyncIterator[Notifier]:
    """Run a manager that sends mail."""
    threads = ThreadPoolExecutor(1, "mail")
    try:
        mail = MailChannel(farm.manager.settings, farm.reads, threads, lambda: {"desk"})
        async with speaking(farm, mail, picture) as teller:
            yield teller
    finally:
        await asyncio.to_thread(threads.shutdown)


async def test_a_person_gets_one_mail_about_all_jobs_of_the_quiet_hours(tmp_path: Path) -> None:
    mailboxes, now = Mailboxes(), clock.local_now()
    around = [f"{now + timedelta(hours=hours):%H:%M}" for hours in (-1, 2)]
    async with small_farm(tmp_path) as farm, mail_server(mailboxes) as where:
        async with managing(farm):
            await farm.set(**{"mail.server": f"smtp://{where}", "mail.to": BERT})
            hello = await mailboxes.messages.get()
            assert (hello["To"], hello.get_content().strip()) == (BERT, WELCOME_MESSAGE)
            await until(lambda: farm.manager.settings.stored("mail.told") is not None)
            await farm.set(quiet_hours="-".join(around))
            for number in (1, 2):
                await farm.job(Task(), name=f"night {number}", owner=ANA)
            await farm.job(Task(), name="shot\r\nBcc: all@studio.example", submitter="ana@desk")
            await farm.does_all(await farm.worker())
        async with managing(farm):  # another manager, in the morning
            await farm.set(quiet_hours="")
            letters = {
                letter["To"]: letter for letter in [await mailboxes.messages.get() for _ in "ab"]
            }
    assert letters[ANA]["Subject"] == "News about 2 jobs"
    assert "finished “night 1”. http://anna/jobs/" in letters[ANA].get_content()
    assert letters[BERT]["Subject"] == "The farm finished “shot  Bcc: all@studio.example”"
    assert letters[BERT]["Bcc"] is None
    assert mailboxes.messages.empty()


async def test_a_mail_has_the_newest_frame_of_its_job(tmp_path: Path) -> None:
    mailboxes = Mailboxes()
    async with (
        small_farm(tmp_path) as farm,
        mail_server(mailboxes) as where,
        managing(farm, b"JPEG"),
    ):
        await farm.set(**{"mail.server": f"smtp://{where}"})
        await until(lambda: farm.manager.settings.stored("mail.told") is not None)
        await farm.job(Task(), name="7", owner=ANA)
        await farm.does_all(await farm.worker())
        letter = await mailboxes.messages.get()
    (picture,) = letter.iter_attachments()
    assert (picture.get_content_type(), picture.get_content()) == ("image/jpeg", b"JPEG")


async def test_a_refused_recipient_does_not_affect_the_others(
    tmp_path: Path,
) -> None:
    mailboxes = Mailboxes()
    mailboxes.unknown = {ANA: "550 no such user", CARL: "451 come back later"}
    async with (
        small_farm(tmp_path) as farm,
        mail_server(mailboxes) as where,
        managing(farm) as mail,
    ):
        await farm.set(**{"mail.server": f"smtp://{where}"})
        await until(lambda: farm.manager.settings.stored("mail.told") is not None)
        for person in (ANA, BERT, CARL):
            await farm.job(Task(), name=f"for {person}", owner=person)
        await farm.does_all(await farm.worker())
        assert (await mailboxes.messages.get())["To"] == BERT
        await until(lambda: f"for {CARL}: “451 come back later”" in mail.problem)
        mailboxes.unknown.clear()
        assert (await mailboxes.messages.get())["To"] == CARL
        await until(lambda: not mail.problem)
        assert mailboxes.messages.empty()


async def test_a_dead_address_holds_up_nobody_and_gets_its_mail_late(tmp_path: Path) -> None:
    mailboxes = Mailboxes()
    mailboxes.unknown = dict.fromkeys((ANA, BERT), "450 greylisted")

    async def next_mail() -> tuple[str, str]:
        letter = await asyncio.wait_for(mailboxes.messages.get(), 10)
        return letter["To"], letter["Subject"]

    async with small_farm(tmp_path) as farm, mail_server(mailboxes) as where:
        worker = await farm.worker()
        async with managing(farm):
            await farm.set(**{"mail.server": f"smtp://{where}", "mail.to": f"{ANA}, {BERT}"})
            await until(lambda: "450" in (farm.manager.settings.stored("mail.told") or ""))
            await farm.job(Task(), name="1")
            await farm.does_all(worker)
        mailboxes.unknown = {BERT: "550 no such user"}
        async with managing(farm):  # after a restart
            assert await next_mail() == (ANA, "The farm finished “1”")
            await until(lambda: "550" in (farm.manager.settings.stored("mail.told") or ""))
        async with managing(farm) as mail:  # another manager
            await farm.job(Task(), name="2")
            await farm.does_all(worker)
            assert await next_mail() == (ANA, "The farm finished “2”")
            mailboxes.unknown = {}
            assert await next_mail() == (BERT, "News about 2 jobs")
            await until(lambda: not mail.problem)
            await farm.job(Task(), name="3")
            await farm.does_all(worker)
            for address in (ANA, BERT):
                assert await next_mail() == (address, "The farm finished “3”")


async def test_each_node_shows_a_refused_address_until_it_is_removed(tmp_path: Path) -> None:
    mailboxes = Mailboxes()
    mailboxes.unknown = {BERT: "550 no such user"}
    async with (
        small_farm(tmp_path) as farm,
        mail_server(mailboxes) as where,
        managing(farm) as member,
        managing(farm),
        asyncio.timeout(10),
    ):
        member.stop_managing()
        await farm.set(**{"mail.server": f"smtp://{where}", "mail.to": f"{ANA}, {BERT}"})
        await until(lambda: "remove it in mail.to" in member.problem)
        await farm.set(**{"mail.to": ANA})
        await until(lambda: not member.problem)


@pytest.mark.parametrize(
    ("reply", "remedy"),
    [("530 5.7.0 Authentication required", "user:password"), ("553 5.7.1 Not yours", "mail.from")],
)
async def test_mail_waits_for_the_setting_that_the_server_wants(
    tmp_path: Path, reply: str, remedy: str
) -> None:
    mailboxes = Mailboxes()
    mailboxes.unknown, mailboxes.takes_pictures = {ANA: reply}, False
    async with (
        small_farm(tmp_path) as farm,
        mail_server(mailboxes) as where,
        managing(farm, b"JPEG") as mail,
        asyncio.timeout(10),
    ):
        await farm.set(**{"mail.server": f"smtp://{where}"})
        await until(lambda: farm.manager.settings.stored("mail.told") is not None)
        await farm.job(Task(), name="7", owner=ANA)
        await farm.does_all(await farm.worker())
        await until(lambda: remedy in mail.problem)
        mailboxes.unknown = {}
        assert "finished “7”" in (await mailboxes.messages.get()).get_content()  # without a picture


async def test_an_unreachable_mail_server_is_reported_and_retried(
    tmp_path: Path,
) -> None:
    mailboxes = Mailboxes()
    async with small_farm(tmp_path) as farm, managing(farm) as mail:
        async with mail_server(mailboxes) as where:
            pass
        await farm.set(**{"mail.server": f"smtp://{where}", "mail.to": BERT})
        await until(lambda: f"{HOME} cannot be reached" in mail.problem)
        async with mail_server(mailboxes) as where:
            await farm.set(**{"mail.server": f"smtp://{where}"})
            assert (await mailboxes.messages.get())["To"] == BERT
            await until(lambda: not mail.problem)


@asynccontextmanager
async def silent_server() -> AsyncIterator[tuple[str, asyncio.Event]]:
    """Run a server that never replies; yield its address, and an event for its first connection."""
    called = asyncio.Event()

    async def hang(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        called.set()
        await reader.read()
        writer.close()

    async with serving(await asyncio.start_server(hang, HOME, 0)) as where:
        yield f"smtp://{where}", called


async def test_a_mail_server_that_hangs_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(smtp, "REPLY_TIMEOUT_S", 0.1)
    async with small_farm(tmp_path) as farm, silent_server() as (where, _), managing(farm) as mail:
        await farm.set(**{"mail.server": where})
        await until(lambda: f"{HOME} does not answer" in mail.problem)


async def test_a_mail_server_that_hangs_does_not_delay_the_nodes_stop(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(smtp, "REPLY_TIMEOUT_S", 3600.0)
    async with small_farm(tmp_path) as farm, silent_server() as (where, called), managing(farm):
        await farm.set(**{"mail.server": where})
        await called.wait()


async def test_a_session_that_is_aborted_before_it_connects_ends(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(smtp, "REPLY_TIMEOUT_S", 3600.0)
    async with silent_server() as (where, _):
        session = smtp.SmtpSession(parse_mail_server(where), {})
        session.abort()
        with pytest.raises(DeliveryFailed):
            await asyncio.to_thread(session.send_all)


@pytest.mark.parametrize("scheme", ["smtp", "smtps"])
async def test_passwords_are_sent_only_to_trusted_servers(
    scheme: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    passwords = []

    def authenticate(
        server: SMTP, session: Session, envelope: Envelope, way: str, login: Any
    ) -> AuthResult:
        assert isinstance(login, LoginPassword)
        passwords.append(login.password)
        return AuthResult(success=login.password == b"a/b", handled=login.password == b"a/b")

    file = self_signed(tmp_path)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(file)
    mailboxes = Mailboxes()
    how: dict[str, Any] = {"authenticator": authenticate, "auth_require_tls": False}
    how |= {"tls": tls} if scheme == "smtps" else {"tls_context": tls}
    async with small_farm(tmp_path) as farm, mail_server(mailboxes, **how) as where:
        port = where.rpartition(":")[2]
        async with managing(farm) as mail:
            address = f"{scheme}://{ANA}:{{}}@localhost:{port}"
            await farm.set(**{"mail.server": address.format("a%2Fb"), "mail.to": BERT})
            await until(lambda: "localhost cannot be trusted" in mail.problem)
            assert passwords == []
            monkeypatch.setenv("SSL_CERT_FILE", str(file))
            assert (await mailboxes.messages.get())["From"] == ANA
            await farm.set(**{"mail.server": address.format("wrong")})
            await until(lambda: "refuses the user and password" in mail.problem)
            assert "wrong" not in mail.problem
