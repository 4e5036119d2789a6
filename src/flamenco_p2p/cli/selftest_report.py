"""The report of `selftest`: Markdown, without private data."""

import socket
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, Literal

from flamenco_p2p.cli.output import escape_controls
from flamenco_p2p.common.redaction import Redactions, own_redactions, redact
from flamenco_p2p.farm.cluster import Finding
from flamenco_p2p.system.disk import real_path
from flamenco_p2p.system.tools import user_name

StepName = Literal["machine", "start", "render", "restart", "results", "doctor"]
STEPS: Final[Mapping[StepName, str]] = {
    "machine": "This machine has the programs to render",
    "start": "A node starts",
    "render": "The node renders",
    "restart": "The node finishes a job after being killed",
    "results": "The frames and the video are complete",
    "doctor": "Other machines can be found from here",
}
_REDACTION_NOTE: Final = (
    "This report leaves out the names of this user and machine, home folders (~), network "
    "addresses and possible keys."
)
_NODE_LOG_NOTE: Final = "The node's log can name jobs, files and other machines. Read it first."


@dataclass(frozen=True, slots=True)
class Step:
    name: StepName
    passed: bool
    seconds: float
    message: str
    remedy: str = ""

    def __str__(self) -> str:
        verdict = "passed" if self.passed else "failed"
        text = f"{self.message} {self.remedy}".strip()
        return f"{verdict}: {STEPS[self.name]} ({self.seconds:.1f} s). {text}".rstrip()


@dataclass(slots=True)
class Report:
    machine: dict[str, str] = field(default_factory=dict)
    steps: list[Step] = field(default_factory=list)
    findings: Sequence[Finding] = ()
    logs: dict[str, Sequence[str]] = field(default_factory=dict)  # their last lines, by title
    covers_own_node: bool = False
    machine_names: Sequence[str] = ()  # in the farm; the report numbers them instead

    @property
    def passed(self) -> bool:
        return len(self.steps) == len(STEPS) and all(step.passed for step in self.steps)


def find_redactions(report: Report, temporary: Path) -> Redactions:
    """Return what is private in a report that is made here, with this temporary folder. Blocks."""
    homes: tuple[Path, ...] = ()
    with suppress(RuntimeError):  # this user has no home folder
        homes = (real_path(Path.home()), Path.home())
    own = own_redactions(homes=map(str, homes), host=socket.gethostname(), user=user_name())
    scratch = dict.fromkeys(map(str, (real_path(temporary), temporary)), "(temporary folder)")
    machines = {name: f"(machine {no})" for no, name in enumerate(report.machine_names, 1)}
    return Redactions({**scratch, **own.folders}, {**machines, **own.names})


def render_report(report: Report, private: Redactions) -> str:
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
    if report.covers_own_node:
        yield _NODE_LOG_NOTE
