"""The report of the self-test, and what it must not contain."""

import pytest

from flamenco_p2p.cli.selftest_report import STEPS, Report, Step, render_report
from flamenco_p2p.common.redaction import Redactions, redact
from flamenco_p2p.farm.cluster import Finding

TOKEN = "0f" * 32
LINUX = Redactions(
    {"/home/anna": "~", "/tmp/selftest-1": "(temporary folder)"},
    {"anna": "(user)", "annas-pc.lan": "(this machine)", "annas-pc": "(this machine)"},
)
WINDOWS = Redactions(
    {r"C:\Users\Anna Lee": "~", r"C:\Users\Anna Lee\Temp\1": "(temporary folder)"},
    {"Anna Lee": "(user)"},
)


def test_each_step_has_a_result_also_those_that_were_not_run() -> None:
    report = Report(
        steps=[
            Step("machine", passed=True, seconds=1.24, message="It renders with Blender 4.5."),
            Step("start", passed=False, seconds=3, message="No room.", remedy="Make room."),
        ]
    )
    lines = render_report(report, LINUX).splitlines()
    assert "failed" in lines[0]
    assert lines[2] == f"- passed: {STEPS['machine']} (1.2 s). It renders with Blender 4.5."
    assert lines[3] == f"- failed: {STEPS['start']} (3.0 s). No room. Make room."
    assert lines[4] == f"- not run: {STEPS['render']}."
    assert not report.passed


def test_a_report_passes_only_if_all_steps_were_run() -> None:
    steps = [Step(name, passed=True, seconds=1, message="") for name in STEPS]
    assert Report(steps=steps).passed
    assert not Report(steps=steps[:-1]).passed


def test_no_part_of_the_report_has_private_data() -> None:
    private = f"anna@annas-pc.lan: /home/anna/key {TOKEN} http://192.168.1.7:8080 fe80::1"
    report = Report(
        machine={"Programs": private},
        steps=[Step("start", passed=False, seconds=1, message=private, remedy=private)],
        findings=[Finding("network", "problem", private, private)],
        logs={"The node's log": [private]},
    )
    text = render_report(report, LINUX)
    for secret in ("anna", TOKEN, "192.168", "fe80", "/home"):
        assert secret not in text
    assert text.count("(user)@(this machine): ~/key (key) http://(address):8080 (address)") == 6
    assert "This report leaves out" in text


@pytest.mark.parametrize(
    ("text", "private", "shown"),
    [
        ("/tmp/selftest-1/node.log", LINUX, "(temporary folder)/node.log"),
        ("/home/bob/blender", LINUX, "~/blender"),
        ("my_anna.blend, Anna, joanna", LINUX, "my_(user).blend, (user), joanna"),
        (r"C:\Users\Anna Lee\Temp\1\x.log", WINDOWS, r"(temporary folder)\x.log"),
        (r'"c:\\Users\\Anna Lee\\x"', WINDOWS, r'"~\\x"'),
        ("C:/Users/Anna Lee/x", WINDOWS, "~/x"),
        (r"C:\Users\ANNALE~1\Temp", WINDOWS, r"~\Temp"),
        ("at 00:1a:2b:3c:4d:5e", LINUX, "at (address)"),
    ],
)
def test_private_data_is_replaced_in_every_spelling(
    text: str, private: Redactions, shown: str
) -> None:
    assert redact(text, private) == shown


@pytest.mark.parametrize(
    "text",
    [
        "2026-12-20 07:29:14.123 INFO flamenco_p2p.node: http://127.0.0.1:8080, ::1",
        "The driver is 31.0.15.5222, std::string, task 019400e2-aaaa-7bbb-8ccc-0123456789ab",
        "Open the ports, as root: ufw allow 8080/tcp",
    ],
)
def test_text_without_private_data_is_not_changed(text: str) -> None:
    assert redact(text, Redactions({"/": "~"}, {"root": "(user)", "": "(user)"})) == text
