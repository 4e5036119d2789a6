"""Send notifications about jobs by mail, one message per person."""

import asyncio
import hashlib
import logging
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import Executor
from email import policy
from email.message import EmailMessage
from email.utils import format_datetime
from typing import Final

from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.integrations.delivery import DeliveryFailed
from flamenco_p2p.integrations.notifier import Audience, PartlyDelivered
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.rules import notifications as rules
from flamenco_p2p.rules.notifications import WELCOME_MESSAGE, JobNews
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.system.background import run_cancellable

log = logging.getLogger(__name__)

TIMEOUT_S: Final = 60.0  # for all messages together
PERMANENT_FAILURE: Final = 500  # SMTP status codes from here on are permanent


class MailChannel(Struct):
    settings: Settings
    reads: FarmReads
    threads: Executor
    machines: Callable[[], Collection[str]]  # the names of the farm's machines

    name = "mail"
    problem = "Mail about jobs does not arrive"

    def destination(self) -> str:
        """Return all settings whose change requires a new test message."""
        now = self.settings.now
        return f"{now.mail_server} {now.mail_from} {now.mail_to}" if now.mail_server else ""

    async def send(self, news: Sequence[JobNews], url: str, *, is_new: bool, to: Audience) -> None:
        """Raises `DeliveryFailed` if all must be sent again, `PartlyDelivered` if some must."""
        now = self.settings.now
        server = rules.parse_mail_server(now.mail_server)
        mail_to = rules.parse_mail_addresses(now.mail_to)
        by_recipient = await self._by_recipient(news, mail_to, is_new=is_new)
        sender = rules.sender_address(now.mail_from, server)
        messages = {
            address: _build_message(sender, address, entries, url)
            for address, entries in by_recipient.items()
            if to(address)
        }
        if not messages and not is_new:
            return
        from flamenco_p2p.integrations.smtp import SmtpSession  # not before the first mail

        session, failures = SmtpSession(server, messages), []
        try:
            async with asyncio.timeout(TIMEOUT_S):
                await run_cancellable(self.threads, session.send_all, session.abort)
        except TimeoutError:
            failures.append(f"{server.host} is too slow.")
        except DeliveryFailed as error:
            failures.append(str(error))
        missed = messages.keys() - session.accepted
        for address, (code, why) in session.refused.items():
            remedy = rules.refusal_remedy(code, why)
            refusal = f"{server.host} refuses mail for {address}: “{code} {why}”. {remedy}".strip()
            if code < PERMANENT_FAILURE or remedy:
                failures.append(refusal)
            elif address in mail_to:
                failures.append(f"{refusal} Correct or remove it in mail.to.")
            else:  # nobody can correct the address of a job's owner
                log.warning("%s", refusal)
                missed.remove(address)
        if failures and len(missed) == len(messages):
            raise DeliveryFailed(failures[0])
        if missed:
            raise PartlyDelivered(failures[0], frozenset(missed))

    async def _by_recipient(
        self, news: Sequence[JobNews], mail_to: Sequence[str], *, is_new: bool
    ) -> dict[str, list[JobNews]]:
        """Return the news for each address; one without any gets the welcome."""
        by_recipient: dict[str, list[JobNews]] = {address: [] for address in mail_to if is_new}
        for one in news:
            job = await self.reads.job(JobId(one.entry.about))
            owner = "" if job is None else rules.job_owner_address(job.spec, self.machines())
            for address in (owner,) if owner else mail_to:
                by_recipient.setdefault(address, []).append(one)
        return by_recipient


def _build_message(sender: str, to: str, news: Sequence[JobNews], url: str) -> EmailMessage:
    message = EmailMessage(policy=policy.SMTP.clone(cte_type="7bit"))  # all servers accept it
    message["From"], message["To"] = sender, to
    entries = [one.entry for one in news]
    message["Subject"] = rules.mail_subject(entries) if news else "This farm sends mail about jobs"
    message["Date"] = format_datetime(clock.local_now())
    # Equal messages have the same id: mail programs may hide one that two managers sent.
    contents = b"".join([to.encode(), *(one.entry.id for one in news)])
    digest = hashlib.sha256(contents).hexdigest()[:32]
    message["Message-ID"] = f"<{digest}@{sender.partition('@')[2]}>"
    message["Auto-Submitted"] = "auto-generated"  # prevents automatic replies
    message.set_content(rules.notification_text(news, url) if news else WELCOME_MESSAGE)
    for number, one in enumerate(news, start=1):
        if one.picture:
            message.add_attachment(
                one.picture, maintype="image", subtype="jpeg", filename=f"job {number}.jpg"
            )
    return message
