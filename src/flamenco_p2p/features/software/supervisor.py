"""Run the node's new version as a child process, and roll back to the former one if it fails.

The version that worked last does this, so nothing depends on the new one. It stays until the node
ends: terminals and service managers know only this process. If the new version has converted the
data, the former one restores it at its start.
"""

import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.cli.hints import started_as
from flamenco_p2p.cli.node.signals import StopSignals
from flamenco_p2p.cli.output import print_note
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm.software import Build, UpdateFailure, UpdateOrder
from flamenco_p2p.features.software import updates
from flamenco_p2p.features.software.updates import Canary, UpdateState
from flamenco_p2p.system import disk

SUPERVISED_VARIABLE: Final = "_FLAMENCO_P2P_SUPERVISED"
EXIT_FOR_UPDATE: Final = 117
JOIN_LIMIT_S: Final = 120.0
STOP_LIMIT_S: Final = 20.0
MAX_STARTS: Final = 2  # the first end may have been a power failure
_LOOK_EVERY_S: Final = 0.25


def begin_canary(data_dir: Path, order: UpdateOrder) -> None:
    """Let the next start of the node try a new version. If the disk is full, nothing changes."""
    try:
        canary = Canary(order=order, former_formats=updates.data_formats())
        state = replace(updates.read_state(data_dir), canary=canary, failure=None)
        updates.write_state(data_dir, state)
    except OSError as error:
        print_note(f"The update cannot begin: {error.strerror}.")


def note_orderly_end(data_dir: Path) -> None:
    """Tell the supervisor that a canary has ended because it was asked to."""
    if (canary := (state := updates.read_state(data_dir)).canary) is not None:
        with suppress(OSError):
            updates.write_state(data_dir, replace(state, canary=replace(canary, starts=0)))


class Supervisor:
    """Runs the node with these arguments. `join_limit_s`: for a new version to be in the farm."""

    def __init__(
        self, data_dir: Path, arguments: Sequence[str], join_limit_s: float = JOIN_LIMIT_S
    ) -> None:
        self._data_dir = data_dir
        self._arguments = [*arguments, "--until-input-ends"]  # so it never outlives this process
        self._join_limit_s = join_limit_s
        self._child: subprocess.Popen[bytes] | None = None
        self._is_stopping = False

    def run(self) -> int:
        """Run the node until it ends for good; return its exit status. Raises `Conflict`."""
        with (self._data_dir / updates.FOLDER / "lock").open("a+b") as lock:
            if not disk.lock(lock):
                raise Conflict(
                    f"A node is running already with the data folder {self._data_dir}.",
                    remedy="Use that one, or start another with its own --data-dir.",
                )
            status = None
            while status is None and not self._is_stopping:
                status = self._run_once()
        return status or 0

    def pass_signal(self, number: int) -> None:
        """Let the node stop. On Windows, it gets Ctrl+C by itself."""
        self._is_stopping = True
        if self._child is not None and sys.platform != "win32":
            self._child.send_signal(number)

    def _run_once(self) -> int | None:
        """Run one version; return its exit status, or None if another one follows."""
        state = updates.read_state(self._data_dir)
        if (canary := state.canary) is not None:
            why = self._count_start(state, canary) or self._try(canary)
            if isinstance(why, str):
                return self._roll_back(state, canary.order, why)
            status = why
        else:
            status = self._run_current(state)
        if status == EXIT_FOR_UPDATE or (self._is_stopping and status == -signal.SIGTERM):
            return None
        return 128 - status if status < 0 else status

    def _run_current(self, state: UpdateState) -> int:
        with self._start(state.current) as child:
            return child.wait()

    def _count_start(self, state: UpdateState, canary: Canary) -> str:
        """Return why the new version is not started again, or ""."""
        if canary.starts >= MAX_STARTS:
            return "The node or its machine went down twice with the new version."
        try:
            counted = replace(canary, starts=canary.starts + 1)
            updates.write_state(self._data_dir, replace(state, canary=counted))
        except OSError as error:
            return f"The data folder cannot be written: {error.strerror}."
        return ""

    def _try(self, canary: Canary) -> int | str:
        """Run a new version; return its exit status, or why it has failed as a canary."""
        began_s, order = clock.steady_s(), canary.order
        with self._start(order.build) as child:
            while True:
                with suppress(subprocess.TimeoutExpired):
                    child.wait(_LOOK_EVERY_S)
                status, ran_s = child.returncode, clock.steady_s() - began_s
                now = updates.read_state(self._data_dir).canary
                if now is None or now.order != order:  # passed
                    return child.wait()
                if status is not None and (self._is_stopping or not now.starts):
                    note_orderly_end(self._data_dir)  # it cannot do so during its imports
                    return int(status)
                if status is not None:
                    how = f"signal {-status}" if status < 0 else f"exit status {status}"
                    if now.has_joined:
                        return f"The new version crashed after {_time_text(ran_s)} ({how})."
                    return f"The new version did not start ({how})."
                if why := self._overdue(now, ran_s):
                    child.terminate()
                    with suppress(subprocess.TimeoutExpired):
                        child.wait(STOP_LIMIT_S)
                    child.kill()  # unless it has ended
                    return why

    def _overdue(self, canary: Canary, ran_s: float) -> str:
        if not canary.has_joined and ran_s > self._join_limit_s:
            return f"The new version was not back in the farm after {_time_text(ran_s)}."
        if ran_s > canary.order.trial_s + 2 * self._join_limit_s:
            return "The new version stopped responding."
        return ""

    def _roll_back(self, state: UpdateState, order: UpdateOrder, why: str) -> int | None:
        print_note(f"{why} This machine goes back to its former version.")
        failure = UpdateFailure(
            build=order.build.id, attempt=order.attempt, why=why, went_back=True
        )
        former = replace(state, canary=None, failure=failure)
        try:
            updates.write_state(self._data_dir, former)
        except OSError:  # a full disk; without its files, the new version does not count
            with suppress(OSError):
                folder = updates.build_folder(self._data_dir, order.build)
                (folder / updates.PACKAGE.name / "__init__.py").unlink()
            if updates.read_state(self._data_dir).canary is not None:
                return self._run_current(former)
        return None

    def _start(self, build: Build | None) -> subprocess.Popen[bytes]:
        folder = None if build is None else updates.build_folder(self._data_dir, build)
        argv, variables = updates.command_for(self._data_dir, folder, self._arguments)
        self._arguments = [one for one in self._arguments if one != "--open"]  # only once
        variables |= {SUPERVISED_VARIABLE: "1", **started_as()}
        self._child = subprocess.Popen(  # noqa: S603 -- this program
            argv, env=variables, stdin=subprocess.PIPE,
            # Ctrl+C would reach it twice, which means "stop at once".
            start_new_session=sys.platform != "win32",
        )  # fmt: skip
        if self._is_stopping:
            self._child.terminate()
        return self._child


def supervise(data_dir: Path, arguments: Sequence[str], signals: StopSignals) -> int:
    supervisor = Supervisor(data_dir, arguments)
    with signals.calling(supervisor.pass_signal):
        return supervisor.run()


def is_supervised() -> bool:
    """Return whether a supervisor has started this process. Only the first call knows."""
    return os.environ.pop(SUPERVISED_VARIABLE, None) is not None


def _time_text(seconds: float) -> str:
    return describe_duration(max(1, round(seconds)) * 1000)
