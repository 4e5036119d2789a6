"""The child process that makes inventories does not outlive the node that waits for it."""

import asyncio
import os

import psutil
import pytest
from msgspec import Raw, structs

from flamenco_p2p.submit import inventories
from flamenco_p2p.submit.file_upload import present_version
from flamenco_p2p.submit.job_sources import JobSource, JobSources
from flamenco_p2p.wire.submissions import SubmissionWanted

pytestmark = pytest.mark.posix


class ObservedTurn(asyncio.Lock):
    """Tells when `keep` has its turn, and is about to start the child."""

    def __init__(self):
        super().__init__()
        self.taken = asyncio.Event()

    async def acquire(self):
        await super().acquire()
        self.taken.set()


@pytest.fixture
def endless_source(tmp_path):
    """A job whose file is a pipe without a writer, so the child never ends by itself."""
    blend = tmp_path / "shot.blend"
    os.mkfifo(blend)
    source = JobSource.of_request(SubmissionWanted(blendfile=str(blend), job=Raw(b"{}")))
    return structs.replace(source, files=[(present_version(bytes(blend)), "")])


@pytest.mark.parametrize("loop_turns", [0, 1, 2, 3, 10, 1000])
def test_a_node_that_stops_at_any_moment_leaves_no_child(endless_source, tmp_path, loop_turns):
    sources = JobSources(tmp_path, digests=None)  # only comparisons need digests

    async def keep_and_stop():
        turn = ObservedTurn()
        async with asyncio.TaskGroup() as group:
            task = group.create_task(inventories.keep(sources, endless_source, turn))
            await turn.taken.wait()
            for _ in range(loop_turns):
                await asyncio.sleep(0)
            assert task.cancel()

    before = set(psutil.Process().children())
    asyncio.run(keep_and_stop())
    left = set(psutil.Process().children()) - before
    for child in left:
        child.kill()
    assert not left
