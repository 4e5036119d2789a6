"""Mail goes to a job's owner, through the right server."""

from typing import Any

import pytest

from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.rules.notifications import (
    MailServer,
    explain_login_error,
    job_owner_address,
    mail_subject,
    parse_mail_addresses,
    parse_mail_server,
    sender_address,
)
from tests.unit.rules.notifications.test_messages import line

ANA = "ana@studio.example"


def spec(**details: Any) -> JobSpec:
    """Return a job with this owner, submitter or metadata."""
    usual = {"name": "7", "type": "t", "priority": 50, "settings": b"{}", "metadata": {}}
    return JobSpec(**{**usual, "submitter_platform": "linux", **details})


@pytest.mark.parametrize(
    ("details", "person"),
    [
        ({"submitter": ANA}, ANA),
        ({"owner": ANA, "submitter": "pipeline@studio.example"}, ANA),
        ({"metadata": {"user.email": ANA}, "owner": "somebody"}, ANA),
        ({"metadata": {"client": "boss@client.example"}}, ""),
        ({"submitter": "ana@desk"}, ""),
        ({"submitter": "ana@mac.local"}, ""),
        ({"submitter": "ana@Desk7.studio.example"}, ""),
        ({"owner": f"{ANA}\nBcc: all@studio.example"}, ""),
        ({"owner": f"{ANA}, all@studio.example"}, ""),
    ],
)
def test_the_owners_address_is_found_in_the_job(details: dict[str, Any], person: str) -> None:
    assert job_owner_address(spec(**details), {"desk7"}) == person


@pytest.mark.parametrize(
    ("text", "server"),
    [
        ("smtp://mail.lan", MailServer("mail.lan", 25, False)),
        ("smtp://ana:x@mail.lan", MailServer("mail.lan", 587, False, "ana", "x")),
        (f"smtps://{ANA}:a%2Fb%40@mail.lan:99", MailServer("mail.lan", 99, True, ANA, "a/b@")),
    ],
)
def test_mail_servers_are_parsed(text: str, server: MailServer) -> None:
    assert parse_mail_server(text) == server


@pytest.mark.parametrize(
    "text",
    ["mail.lan", "http://mail.lan", "smtp://", "smtp://a:secret/b@mail.lan", "smtp://a:25#b@mail"],
)
def test_the_error_for_an_invalid_server_hides_the_password(text: str) -> None:
    with pytest.raises(ValueError, match=r"smtp://mail\.studio") as refusal:
        parse_mail_server(text)
    assert "secret" not in str(refusal.value)


def test_mail_addresses_may_have_any_separator() -> None:
    assert parse_mail_addresses(f"{ANA}, b@c.de;{ANA}\tf@g.hi ") == (ANA, "b@c.de", "f@g.hi")
    with pytest.raises(ValueError, match=r"ana@studio\.example"):
        parse_mail_addresses(f"{ANA} and bert")


def test_the_sender_is_one_that_the_server_accepts() -> None:
    assert sender_address("", parse_mail_server(f"smtps://{ANA}:x@mail.lan")) == ANA
    assert sender_address("", parse_mail_server("smtp://mail.lan")) == "farm@mail.lan"
    assert sender_address("farm@a.b", parse_mail_server(f"smtps://{ANA}:x@mail.lan")) == "farm@a.b"


def test_the_subject_is_one_line_and_counts_failed_jobs() -> None:
    assert mail_subject([line("finished “7\r\nBcc: all”")]) == "The farm finished “7  Bcc: all”"
    assert len(mail_subject([line("x" * 500)])) == 150
    assert mail_subject([line(), line(deed="failed")]) == "News about 2 jobs, 1 failed"


@pytest.mark.parametrize(
    ("reply", "reason"),
    [
        ("5.7.139 Authentication unsuccessful, basic authentication is disabled", "Authenticated"),
        ("5.7.9 Application-specific password required", "wants an app password"),
        ("5.7.8 Username and Password not accepted", "refuses the user and password"),
    ],
)
def test_a_refused_login_names_its_cause(reply: str, reason: str) -> None:
    assert reason in explain_login_error(reply)
