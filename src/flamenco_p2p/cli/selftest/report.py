"""Renders the report of `selftest` as Markdown, without private data. Does no I/O."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal

from flamenco_p2p.cli.output import escape_controls
from flamenco_p2p.farm.cluster import Finding

StepName = Literal["machine", "start", "render", "restart", "results", "doctor"]

STEPS: Final[Mapping[StepName, str]] = {
    "machine": "This machine has the programs to render",
    "start": "A node starts",
    "render": "The node renders",
    "restart": "The node finishes a job after being killed",
    "results": "The frames and the video are complete",
    "doctor": "Other machines can be found from here",
}
"""The steps of the test, in order."""

_GENERIC_NAMES: Final = frozenset(
    {"admin", "administrator", "blender", "localhost", "node", "render", "root", "user"}
)
"""Common names of users and machines; they identify nobody, and the report uses these words."""

_HOME_FOLDERS: Final = re.compile(r"(?i)(?:\b[a-z]:)?[\\/]+(?:users|home)[\\/]+[^\\/\s:\"'”]+")
_SECRET: Final = re.compile(r"(?i)(?<![0-9a-z])[0-9a-f]{32,}(?![0-9a-z])")
_IPV4: Final = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?!\w|\.\d)")
_COLON_ADDRESSES: Final = re.compile(
    r"(?i)(?<![\w:.])[0-9a-f]{0,4}(?::[0-9a-f]{0,4}){2,7}(?![\w:])"
)
_MAC_ADDRESS: Final = re.compile(r"(?i)[0-9a-f]{2}(:[0-9a-f]{2}){5}")

_REDACTION_NOTE: Final = (
    "This report leaves out the names of this user and machine, home folders (~), network "
    "addresses and possible keys."
)


@dataclass(frozen=True, slots=True)
class Step:
    """The outcome of one of `STEPS`; `remedy` says what to do if it failed."""

    name: StepName
    passed: bool
    seconds: float
    message: str
    remedy: str = ""

    def __str__(self) -> str:
        """Return the outcome as one line."""
        verdict = "passed" if self.passed else "failed"
        text = f"{self.message} {self.remedy}".strip()
        return f"{verdict}: {STEPS[self.name]} ({self.seconds:.1f} s). {text}".rstrip()


@dataclass(slots=True)
class Report:
    """The results so far. `logs`: the last lines of each log, by title."""

    machine: dict[str, str] = field(default_factory=dict)
    steps: list[Step] = field(default_factory=list)
    findings: Sequence[Finding] = ()
    logs: dict[str, Sequence[str]] = field(default_factory=dict)

    @property
    def passed(self) -> bool:
        """Whether all steps were run and passed."""
        return len(self.steps) == len(STEPS) and all(step.passed for step in self.steps)


@dataclass(frozen=True, slots=True)
class Redactions:
    """Private folders and names, with their replacements."""

    folders: Mapping[str, str]
    names: Mapping[str, str]


def render_report(report: Report, private: Redactions) -> str:
    """Return the whole report."""
    return "\n".join(redact(escape_controls(line), private) for line in _lines(report)) + "\n"


def _lines(report: Report) -> Iterator[str]:
    yield "# Selftest of flamenco-p2p: " + ("passed" if report.passed else "failed")
    yield ""
    done = {step.name: step for step in report.steps}
    for name, title in STEPS.items():
        yield f"- {done.get(name, f'not run: {title}.')}"
    yield from ("", "## This machine", "")
    for label, value in report.machine.items():
        yield f"- {label}: {value}"
    if report.findings:
        yield from ("", "## Findings of the doctor", "")
    for finding in report.findings:
        remedy = f" → {finding.remedy}" if finding.remedy else ""
        yield f"- {finding.verdict}: {finding.name}: {finding.finding}{remedy}"
    for heading, lines in report.logs.items():
        yield from ("", f"## {heading}", "")
        yield from (f"    {line}" for line in lines)
    yield from ("", _REDACTION_NOTE)


def redact(text: str, private: Redactions) -> str:
    """Replace the private parts of a text."""
    for folder in _longest_first(private.folders):
        text = _path_pattern(folder).sub(_literal_replacement(private.folders[folder]), text)
    text = _HOME_FOLDERS.sub("~", text)
    for name in _longest_first(private.names):
        if name.lower() not in _GENERIC_NAMES:
            word = rf"(?i)(?<![^\W_]){re.escape(name)}(?![^\W_])"
            text = re.sub(word, _literal_replacement(private.names[name]), text)
    text = _SECRET.sub("(key)", text)
    return _COLON_ADDRESSES.sub(_redact_address, _IPV4.sub(_redact_address, text))


def _longest_first(texts: Iterable[str]) -> list[str]:
    return sorted((text for text in texts if text.strip("\\/")), key=len, reverse=True)


def _literal_replacement(text: str) -> Callable[[re.Match[str]], str]:
    """Return a replacement for `re.sub` that takes backslashes literally."""
    return lambda _: text


def _path_pattern(folder: str) -> re.Pattern[str]:
    """Return a pattern for a folder, with either slash, also doubled as in JSON."""
    slash = r"[\\/]+"
    written = slash.join(re.escape(part) for part in re.split(slash, folder.rstrip("\\/")))
    return re.compile(rf"(?i)(?<!\w){written}(?![\w-])")


def _redact_address(match: re.Match[str]) -> str:
    """Replace an address, unless it is a loopback or unspecified one."""
    if _MAC_ADDRESS.fullmatch(match[0]):
        return "(address)"
    try:
        address = ipaddress.ip_address(match[0])
    except ValueError:  # a time of day, for example
        return match[0]
    return match[0] if address.is_loopback or address.is_unspecified else "(address)"
