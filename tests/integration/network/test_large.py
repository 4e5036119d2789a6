"""A new machine catches up with a very large job, and much data is no harm.

That all this causes no election is a figure of speed: a busy machine pauses the nodes, and then an
election is correct. So only the long test demands it.
"""

import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from io import BytesIO
from random import Random

import pytest
from PIL import Image

from tests.integration.network.lab.ledger import databases_agree
from tests.integration.network.lab.load import Load, PretendedWorker, submit
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.test_requests_during_failover import some_task

StudioFactory = Callable[..., Studio]
MANY = 100_000
MEGABYTES = 25
LINES = "x" * 199_999 + "\n"  # one piece of a log
WRITERS = 4


@contextmanager
def no_election(studio: Studio) -> Iterator[None]:
    """Fail if there is an election in the meantime."""
    before = studio.machines[0].cluster()
    yield
    after = studio.machines[0].cluster()
    assert (after.generation, after.term, after.manager) == (
        before.generation,
        before.term,
        before.manager,
    )


def tasks_at(machine: Machine) -> int:
    path = f"{(machine.folder / 'farm.db').as_uri()}?mode=ro"
    with closing(sqlite3.connect(path, uri=True, timeout=10)) as database:
        return int(database.execute("SELECT count(*) FROM tasks").fetchone()[0])


def test_a_new_machine_catches_up_with_a_large_job_and_much_data(
    make_studio: StudioFactory,
) -> None:
    grow(two_of_three(make_studio))


@pytest.mark.long
def test_a_large_job_a_new_machine_and_much_data_cause_no_election(
    make_studio: StudioFactory,
) -> None:
    studio = two_of_three(make_studio)
    with no_election(studio):
        grow(studio)


def two_of_three(make_studio: StudioFactory) -> Studio:
    studio = make_studio(3)
    studio.start(studio.machines[:2])
    studio.wait_voters(2)
    return studio


def grow(studio: Studio) -> None:
    """Add a large job, the third machine, and logs. Fails if something is lost."""
    *two, third = studio.machines
    with Load(studio, two) as load:
        load.wait_progress()
        submit(two[1], tasks=MANY, priority=10)
        load.wait_progress()
        third.start()
        studio.wait_one_farm(within_s=LONG_S)
        studio.wait_voters(3, LONG_S)
        load.wait_progress()
        load.rest()
        for machine in studio.machines:
            assert not load.ledger.lost(machine)
    # A node votes once it has the log; it may still be applying it to its tables.
    studio.wait(lambda: tasks_at(third) > MANY, "the new machine has all tasks", LONG_S)
    send_logs_and_pictures(studio)
    studio.wait_one_farm(within_s=LONG_S)
    studio.wait(lambda: databases_agree(studio.machines), "all databases agree")


def send_logs_and_pictures(studio: Studio) -> None:
    """Send logs and pictures to all machines at once. Fails if no picture is accepted."""
    picture = noise(Random(0))
    accepted: list[bool] = []

    def render(number: int) -> None:
        worker, machine = PretendedWorker(), studio.machines[number % 3]
        task = some_task(studio, machine, worker)
        for turn in range(MEGABYTES * 1_000_000 // len(LINES) // WRITERS):
            worker.send_log(machine, task, LINES)
            if turn % 10 == 0:
                accepted.append(worker.send_picture(machine, task, picture))

    writers = [threading.Thread(target=render, args=(number,)) for number in range(WRITERS)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    assert any(accepted)


def noise(rng: Random) -> bytes:
    """Return a picture of about 3 MB."""
    size = (1000, 1000)
    content = BytesIO()
    picture = Image.frombytes("RGB", size, rng.randbytes(3 * size[0] * size[1]))
    picture.save(content, "PNG", compress_level=0)
    return content.getvalue()
