"""Slices contain every task and dependency, and stay within the size limit."""

import msgspec
from hypothesis import given, settings
from hypothesis import strategies as st

from flamenco_p2p.compiler.messages import Limits
from flamenco_p2p.compiler.script_runner import pack_pages
from tests.unit.jobtypes.in_this_process import decode_tasks

LIMITS = Limits(page_tasks=7, page_bytes=200_000)
RANGES = [(2 * i + 1, 2 * i + 1) for i in range(12_000)]
TASKS = st.lists(
    st.tuples(st.text(max_size=20), st.integers(0, 60_000), st.integers(0, len(RANGES))),
    max_size=30,
)


@settings(max_examples=60, deadline=None)
@given(tasks=TASKS, per_batch=st.integers(1, 30))
def test_pages_are_complete_and_within_the_limits(
    tasks: list[tuple[str, int, int]], per_batch: int
) -> None:
    batches = []
    for start in range(0, len(tasks), per_batch):
        part = list(enumerate(tasks[start : start + per_batch], start + 1))
        heads = [(no, name, "t", 50, 1, "frame", "1-3") for no, (name, _, _) in part]
        waits = [(no, RANGES[:ranges]) for no, (_, _, ranges) in part if ranges]
        commands = [msgspec.json.encode(["x" * size]) for _, (_, size, _) in part]
        lines = [msgspec.json.encode(heads), msgspec.json.encode(waits), *commands]
        batches.append(b"\n".join(lines).decode())

    pages = list(pack_pages(iter(batches), LIMITS))

    counts = [len(msgspec.msgpack.decode(payload)[0]) for payload in pages]
    assert all(count <= 7 for count in counts)
    assert all(len(payload) <= 200_000 for payload in pages)
    assert sum(counts) == len(tasks)
    decoded = decode_tasks(pages)
    assert [(t.name, len(t.waits_for)) for t in decoded] == [
        (name, ranges) for name, _, ranges in tasks
    ]
