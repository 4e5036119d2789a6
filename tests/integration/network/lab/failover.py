"""Measures how long a farm needs to accept a write after its manager was killed.

The manager is killed again and again while jobs run. At the end, every acknowledged change must be
present. No limit is checked.
"""

import statistics
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random

from tests.integration.network.lab.load import Load, submit
from tests.integration.network.lab.machine import Machine, NoAnswer
from tests.integration.network.lab.studio import LONG_S, Studio

GIVE_UP_S = 60.0
BETWEEN_S = 0.02
HELD_S = 15.0


def measure(
    folder: Path, size: int, kills: int, rng: Random, report: Callable[[str], None]
) -> list[float]:
    """Kill the manager of `size` nodes `kills` times; return the seconds of each failover.

    Fails if an acknowledged job or completion is lost.
    """
    times: list[float] = []
    with Studio(folder, size) as studio:
        studio.start()
        job = submit(studio.machines[0])
        with Load(studio) as load:
            while len(times) < kills:
                studio.wait_voters(min(size, 3), LONG_S)
                load.wait_progress(LONG_S)
                time.sleep(rng.uniform(0, 0.5))  # spreads the kills between heartbeats
                manager = studio.manager()
                times.append(_outage(studio.others(manager), job, manager))
                manager.start()
                studio.wait_one_farm(within_s=LONG_S)
                if len(times) % 10 == 0:
                    report(f"{len(times)} of {kills} kills: {summary(times)}")
            load.settle()
            jobs, completed = len(load.ledger.jobs), len(load.ledger.completed)
            report(f"All {jobs} acknowledged jobs and {completed} completions are present.")
    return times


def _outage(survivors: Sequence[Machine], job: str, manager: Machine) -> float:
    """Kill the manager; return the seconds until a survivor acknowledges a write."""
    accepted = threading.Event()
    writers = [
        threading.Thread(target=_write, args=(machine, job, accepted)) for machine in survivors
    ]
    begin = time.perf_counter()
    manager.kill()
    for writer in writers:
        writer.start()
    done = accepted.wait(GIVE_UP_S)
    took_s = time.perf_counter() - begin
    accepted.set()
    for writer in writers:
        writer.join()
    if not done:
        raise RuntimeError(f"no write was accepted within {GIVE_UP_S:.0f} s")
    return took_s


def _write(machine: Machine, job: str, accepted: threading.Event) -> None:
    """Change a job's priority at one node until any node has accepted a change."""
    priority = 0
    while not accepted.wait(BETWEEN_S):
        priority = (priority + 1) % 100
        try:
            path = f"/api/v3/jobs/{job}/setpriority"
            answer = machine.ask("POST", path, {"priority": priority}, within_s=HELD_S)
        except NoAnswer:
            continue
        if answer.status == 204:
            accepted.set()


def summary(times: Sequence[float]) -> str:
    """Return median, 90th percentile and maximum as one line."""
    ordered = sorted(times)
    nine_of_ten = ordered[-(-9 * len(ordered) // 10) - 1]
    median = statistics.median(ordered)
    return f"median {median:.2f} s, p90 {nine_of_ten:.2f} s, max {ordered[-1]:.2f} s"
