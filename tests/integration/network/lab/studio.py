"""A LAN with machines, and conditions of their farm that tests wait for."""

import sqlite3
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing, suppress
from itertools import chain
from pathlib import Path
from typing import Self

from flamenco_p2p.store.snapshots import FARM_DB
from tests.integration.network.lab.lan import Kind, Lan
from tests.integration.network.lab.machine import Machine, NoAnswer
from tests.integration.network.lab.time_lapse import TimeLapse

NAMES = ("anna", "bert", "carl", "dora", "emil")
POLL_S = 0.1
POLL_SHARE = 0.1  # of the time that a wait has taken so far
LAPSED_POLL_S = 0.5
SOON_S = 120.0  # upper limit for a few seconds' work on a busy machine
LONG_S = 240.0


class Studio:
    """Machines on one network, at first not started. Use it as a context manager.

    `slowest_poll_s`: how seldom long waits look; more than the default spoils measurements.
    """

    def __init__(
        self, folder: Path, size: int, *, kind: Kind = "bridge", slowest_poll_s: float = POLL_S
    ) -> None:
        self._slowest_poll_s = slowest_poll_s
        self.folder = folder
        self.lan = Lan(size, kind=kind)
        names = [*NAMES, *(f"node{number}" for number in range(len(NAMES), size))]
        self.machines = [Machine(self.lan, number, folder, names[number]) for number in range(size)]
        self._time_lapse: TimeLapse | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for machine in self.machines:
            if machine.runs:
                machine.kill()
        if self._time_lapse is not None:
            self._time_lapse.close()
        self.lan.close()

    def begin_time_lapse(self) -> TimeLapse:
        """Let the nodes run in a time lapse, from their first start on."""
        self._time_lapse = TimeLapse(self.folder, (machine.name for machine in self.machines))
        for machine in self.machines:
            machine.time_lapse = self._time_lapse
        return self._time_lapse

    # --- all machines

    def start(self, machines: Iterable[Machine] | None = None) -> None:
        """Start these machines (default: all) together; return once they are one farm."""
        started = self._all(machines)
        for machine in started:
            machine.start()
        self.wait_one_farm(started)

    def stop(self) -> None:
        """Stop all running machines together."""
        running = [machine for machine in self.machines if machine.runs]
        for machine in running:
            machine.ask_to_stop()
        for machine in running:
            machine.wait_stopped()

    def named(self, name: str) -> Machine:
        """Return a machine by its name."""
        return next(machine for machine in self.machines if machine.name == name)

    def others(self, *machines: Machine) -> list[Machine]:
        """Return all machines but these."""
        return [machine for machine in self.machines if machine not in machines]

    def _all(self, machines: Iterable[Machine] | None) -> list[Machine]:
        return self.machines if machines is None else list(machines)

    # --- state of the farm

    def manager(self, machines: Iterable[Machine] | None = None) -> Machine:
        """Return the manager, once these machines (default: all) are one farm."""
        among = self._all(machines)

        def manages() -> str:
            return among[0].cluster().manager if is_one_farm(among) else ""

        return self.named(self.wait(manages, f"one of {_names(among)} manages them"))

    def wait_one_farm(
        self, machines: Iterable[Machine] | None = None, within_s: float = SOON_S
    ) -> None:
        """Wait until these machines (default: all) are one farm, all online and up to date."""
        among = self._all(machines)
        self.wait(lambda: is_one_farm(among), f"{_names(among)} are one farm", within_s)

    def wait_keys_known(self, machines: Sequence[Machine]) -> None:
        """Wait until these machines are one farm, and can recognise each other on any network."""
        self.wait_one_farm(machines)
        count = len(machines)
        self.wait(lambda: all(_stored_nodes(one) == count for one in machines), "keys are stored")

    def wait_voters(self, count: int, within_s: float = SOON_S) -> None:
        """Wait until all running machines see `count` voters."""
        running = [machine for machine in self.machines if machine.runs]

        def vote() -> bool:
            return all(len(machine.cluster().voters) == count for machine in running)

        self.wait(vote, f"there are {count} voters", within_s)

    def wait[T](self, holds: Callable[[], T], what: str, within_s: float = SOON_S) -> T:
        """Wait until a condition is true, and return its value.

        `NoAnswer` counts as false.
        """
        clock = self._time_lapse or time
        began_s = clock.monotonic()
        while True:
            with suppress(NoAnswer):
                if held := holds():
                    return held
            if (waited_s := clock.monotonic() - began_s) > within_s:
                raise AssertionError(f"not within {within_s:.0f} s: {what}\n{self.state_report()}")
            pause_s = min(max(POLL_S, POLL_SHARE * waited_s), self._slowest_poll_s)
            clock.sleep(pause_s if self._time_lapse is None else LAPSED_POLL_S)

    def state_report(self) -> str:
        """Return each machine's view of the farm and the end of its log."""
        parts = []
        for machine in self.machines:
            try:
                view = str(machine.cluster()) if machine.runs else "off"
            except (NoAnswer, LookupError) as error:
                view = repr(error)
            parts.append(f"--- {machine.name} {machine.address}: {view}\n{machine.log_tail()}")
        return "\n".join(parts)


def is_one_farm(machines: Sequence[Machine]) -> bool:
    """Return whether these machines are one farm, all online and up to date."""
    names = {machine.name for machine in machines}
    views = (machine.cluster() for machine in machines)  # each is asked only if it matters
    first = next(views)
    return all(
        (view.farm_id, view.generation, view.manager)
        == (first.farm_id, first.generation, first.manager)
        and view.manager in names
        and view.online == names
        and view.lag == 0
        for view in chain([first], views)
    )


def _stored_nodes(machine: Machine) -> int:
    address = f"{(machine.folder / FARM_DB).as_uri()}?mode=ro"
    # A snapshot may be replacing the file.
    with suppress(sqlite3.OperationalError), closing(sqlite3.connect(address, uri=True)) as db:
        return db.execute("SELECT count(*) FROM nodes").fetchone()[0]
    return 0


def _names(machines: Iterable[Machine]) -> str:
    return ", ".join(machine.name for machine in machines)
