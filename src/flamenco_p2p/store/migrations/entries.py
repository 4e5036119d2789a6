"""Converts log entries of old formats to today's decisions.

The decisions are handled as plain dictionaries, since today's types may not fit them.
"""

from collections.abc import Callable
from typing import Any, Final

from msgspec import msgpack, structs

from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.completion import Completion
from flamenco_p2p.raft.types import Entry, EntryKind
from flamenco_p2p.store.migrations import sentences
from flamenco_p2p.store.migrations.payloads import upgrade_payload
from flamenco_p2p.wire.cluster.decisions import VERSION

_Decision = dict[str, Any]

_UP_TO_FORMAT_18: Final = b"\x02"  # The first byte of such an entry.
# Levels no longer exist, and the hashes of old rows say nothing about today's.
_DROPPED_UP_TO_FORMAT_18: Final = ("RaiseLevel", "CheckState")


def upgrade_entry(entry: Entry) -> Entry:
    """Return a log entry with today's decisions. An entry that has them is returned as it is."""
    version = entry.payload[:1]
    is_known = version in (_UP_TO_FORMAT_18, bytes([VERSION]))
    if entry.kind not in (EntryKind.SETUP, EntryKind.WORK) or not is_known:
        return entry
    node, envelopes = msgpack.decode(entry.payload[1:])
    upgraded = [
        [hlc, _upgrade_decision(decision, version), *others]
        for hlc, decision, *others in envelopes
        if decision["type"] not in _DROPPED_UP_TO_FORMAT_18 or version != _UP_TO_FORMAT_18
    ]
    return structs.replace(entry, payload=bytes([VERSION]) + msgpack.encode((node, upgraded)))


def _upgrade_decision(decision: _Decision, version: bytes) -> _Decision:
    if decision["type"] == "MergeRows":
        return decision | {"payload": upgrade_payload(decision["payload"])}
    if version == _UP_TO_FORMAT_18 and (convert := _CONVERSIONS.get(decision["type"])):
        return decision | convert(decision)
    return decision


def _with_warnings(decision: _Decision) -> _Decision:
    spec = decision["spec"]
    if spec.get("notices") or not spec.get("warnings"):
        return {}
    return {"spec": spec | {"notices": [*map(sentences.read_warning, spec["warnings"])]}}


def _with_cause(decision: _Decision, text: str = "activity") -> _Decision:
    if "cause" not in decision:
        return {"cause": sentences.read_cause(decision[text])}
    return {"cause": decision["cause"] or sentences.read_request(decision[text])}


def _with_job_error(decision: _Decision) -> _Decision:
    changes = _with_cause(decision)
    if decision["activity"] and "notice" not in decision:
        changes["notice"] = sentences.read_error(decision["activity"])
    return changes


def _with_task_error(decision: _Decision) -> _Decision:
    changes = _with_cause(decision, "fail_job")
    if "notice" not in decision:
        # If the scene is at fault, the job's activity has the task's error and names the workers.
        text = "fail_job" if changes["cause"] == Cause.SCENE else "activity"
        changes["notice"] = sentences.read_error(decision[text])
    return changes


def _with_ending(decision: _Decision, text: str = "activity") -> _Decision:
    ending = decision.get("notice") or sentences.read_ending(decision.get(text, ""))
    return {} if ending is None else {"notice": ending}


def _with_completion(report: _Decision) -> _Decision:
    stored = report.get("completion")
    completion = sentences.read_completion(stored, report["activity"])
    return {} if stored is None and completion == Completion() else {"completion": completion}


def _with_completions(decision: _Decision) -> _Decision:
    batch = [result | _with_completion(result) for result in decision.get("batch", ())]
    return _with_completion(decision) | {"batch": batch}


_CONVERSIONS: Final[dict[str, Callable[[_Decision], _Decision]]] = {
    "BeginJob": _with_warnings,
    "SetDesired": _with_cause,
    "RequeueTasks": _with_cause,
    "ExtendJob": _with_cause,
    "FailJob": _with_job_error,
    "FailTask": _with_task_error,
    "HandBackTasks": _with_ending,
    "SetWorkerStatus": _with_ending,
    "CompleteTask": _with_completion,
    "CompleteWithResults": _with_completions,
    "UseSecondAttempt": lambda one: _with_completion(one) | _with_ending(one, "why"),
    "SaveHookProgress": lambda one: {
        "stops_requests": sentences.stops_requests(one.get("note", ""))
    },
    "SignOnWorker": lambda one: {
        "is_temporary": one.get("is_temporary", sentences.is_temporary(one["software"]))
    },
}
