"""The message of a completed task: its memory, how its time was used, and what its result lacks.

People read it, and so do older managers. Programs use the `Completion` that is stored beside it;
this module alone knows the sentence, for reports of older workers and for rows without a
`Completion`. The memory is that of the process, because Blender's own numbers are too low: 5
reports none for most scenes, 3 and 4 leave out much.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec import structs

from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.farm.patterns import lazy_pattern

_GB: Final = 1e9
_BEGINNING: Final = lazy_pattern(r"Completed(?: with up to [0-9.]+ GB of memory)?")
_NUMBER: Final = r"([0-9]{1,9}\.[0-9]+)"  # so many gigabytes still fit into the log
_MESSAGE: Final = lazy_pattern(
    rf"Completed(?: with up to {_NUMBER} GB of memory)?"
    rf"( \((?:no rendering|rendering {_NUMBER} s(?:, starting {_NUMBER} s)?"
    rf"(?:, reopening {_NUMBER} s)?(?:, copying {_NUMBER} s)?(?:, saving {_NUMBER} s)?)[^)]*\))?"
    r"(?:\. (.+))?",
    re.DOTALL,
)


_completions = msgspec.json.Decoder(Completion)


def completion_message(peak_bytes: int, remarks: Sequence[str] = ()) -> str:
    """Return the message of a completed task; it leaves out a negligible amount of memory.

    `remarks`: sentences about what is missing in the result.
    """
    gigabytes = f"{peak_bytes / _GB:.2f}"
    text = "Completed" if gigabytes == "0.00" else f"Completed with up to {gigabytes} GB of memory"
    return ". ".join((text, " ".join(remarks))) if remarks else text


def add_times(message: str, times: TaskTimes) -> str:
    """Return such a message with the task's times."""
    if (beginning := _BEGINNING.match(message)) is None:
        return message
    phases = [
        f"{phase} {seconds:.{2 if seconds >= 0.01 else 3}f} s"
        for phase, seconds in structs.asdict(_as_shown(times)).items()
        if seconds
    ]
    text = ", ".join(phases) or "no rendering"
    return f"{beginning[0]} ({text}){message[beginning.end() :]}"


def reported_completion(
    message: str,
    times: TaskTimes | None,
    memory_bytes: int | None = None,
    remarks: Sequence[str] = (),
) -> Completion:
    """Return the facts of a worker's report, with times as exact as its message shows them."""
    if memory_bytes is None and not remarks:
        completion = read_completion(message)
    else:
        completion = Completion(memory_bytes or 0, remarks=" ".join(remarks))
    return completion if times is None else structs.replace(completion, times=_as_shown(times))


def _as_shown(times: TaskTimes) -> TaskTimes:
    """Round to hundredths, but never rendering to 0: that marks tasks that do other work."""
    if not times.rendering:
        return TaskTimes()
    rendering, *others = (round(seconds, 2) for seconds in structs.astuple(times))
    return TaskTimes(rendering or max(0.001, round(times.rendering, 3)), *others)


def stored_completion(column: str, message: str) -> Completion:
    """Return the facts of an attempt's row. Farms with older members store only the message."""
    return _completions.decode(column) if column else read_completion(message)


def read_completion(message: str) -> Completion:
    """Return the facts in such a message; none for any other text, such as other workers send."""
    if (match := _MESSAGE.fullmatch(message)) is None:
        return Completion()
    gigabytes, has_times, *phases, remarks = match.groups("")
    times = TaskTimes(*[float(one or 0) for one in phases]) if has_times else None
    return Completion(round(float(gigabytes or 0) * _GB), times, remarks)
