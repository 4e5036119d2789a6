"""Requests through any node work while the manager is replaced."""

import json
import uuid
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from typing import Any

from tests.integration.network.lab.load import Load, PretendedWorker, submit
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.support.on_disk import files_below

StudioFactory = Callable[..., Studio]
WORDS = "Fra:1 Mem:42M | Saved: '/render/000001.png'\n" * 1000
STREAMS = 30


def started(studio: Studio) -> tuple[Machine, list[Machine]]:
    """Start all machines; return the manager and the others."""
    studio.start()
    studio.wait(lambda: len(studio.machines[0].cluster().voters) > 1, "two vote")
    manager = studio.manager()
    return manager, studio.others(manager)


def some_task(studio: Studio, machine: Machine, worker: PretendedWorker) -> dict[str, Any]:
    """Return a task of a new job."""
    submit(machine)
    worker.arrive(machine)
    tasks: list[dict[str, Any]] = []

    def given() -> bool:
        tasks.extend(task for task in [worker.next_task(machine)] if task is not None)
        return bool(tasks)

    studio.wait(given, "there is a task to do")
    return tasks[0]


def log_of(machine: Machine, task: str) -> str:
    place = machine.ask("GET", f"/api/v3/tasks/{task}/log")
    if place.status == 204:
        return ""
    return machine.ask("GET", place.json()["url"]).body.decode()


def has_copy(machine: Machine, task: str) -> bool:
    """Return whether a machine's disk has the log text."""
    parts = files_below(machine.folder, f"*{task}*.txt")
    return any(WORDS in path.read_text() for path in parts)


def all_show_it(machines: Sequence[Machine], task: str) -> bool:
    return all(WORDS in log_of(machine, task) for machine in machines)


def test_a_log_is_readable_at_every_node_and_survives_its_manager(
    make_studio: StudioFactory,
) -> None:
    studio = make_studio(3)
    manager, others = started(studio)
    worker = PretendedWorker()
    task = some_task(studio, others[0], worker)
    worker.send_log(others[0], task, WORDS)

    def is_there_twice() -> bool:
        return sum(has_copy(machine, task["uuid"]) for machine in studio.machines) >= 2

    studio.wait(is_there_twice, "two disks have the log before anybody reads it")
    manager.kill()
    studio.wait(lambda: all_show_it(others, task["uuid"]), "the log is whole without its writer")
    manager.start()
    studio.wait_one_farm()
    studio.wait(lambda: all_show_it(studio.machines, task["uuid"]), "the log is whole everywhere")


def test_event_streams_of_a_follower_survive_the_manager(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    studio.start()
    studio.wait_voters(3)  # with two, a survivor may get a snapshot, which ends streams
    manager = studio.manager()
    listener, other = studio.others(manager)
    with ExitStack() as opened:
        with Load(studio) as load:  # some streams begin while the follower lags
            load.wait_progress()
            streams = [opened.enter_context(listener.events("/jobs")) for _ in range(STREAMS)]
        manager.kill()
        again = partial(submit, other, str(uuid.uuid4()))
        after = studio.wait(again, "a job is accepted without the manager")
        for events in streams:
            assert after in (event.get("id") for event in events)


def test_commands_at_a_follower_survive_the_manager(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    manager, others = started(studio)
    job = ["--type", "echo-sleep-test", "--name", "mine", "--set", "message=hi"]
    sleeps = ["--set", "sleep_repeats=20", "--set", "sleep_duration_seconds=0"]
    with others[0].command("submit", *job, *sleeps, "--wait") as waiting:

        def is_listed() -> bool:
            return "mine" in [
                job["name"] for job in json.loads(others[1].run("jobs", "--json"))["jobs"]
            ]

        studio.wait(is_listed, "the job is submitted")
        manager.kill()
        # Without a manager, a node shows its own copy, which may lag for a moment.
        studio.wait(is_listed, "the job is listed without the manager")
        assert waiting.runs
        with Load(studio, others, submitters=0):
            assert "mine is completed" in waiting.wait_output(LONG_S)
