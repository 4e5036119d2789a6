"""A machine of the simulated LAN: its node as a process, and requests to this node."""

import hashlib
import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from tests.integration.network.lab.forked import Forked
from tests.integration.network.lab.lan import Lan
from tests.integration.network.lab.namespaces import NAMED, ROOT
from tests.integration.network.lab.time_lapse import TimeLapse
from tests.support.embedded import inherited_variables

PORT = 8080
ENTER = Path(__file__).with_name("enter.py")
ANSWER_WITHIN_S = 20.0
STOP_WITHIN_S = 60.0
COMMAND_WITHIN_S = 240.0  # a command may wait for a Blender, which gives way to all other programs
EVENT_WITHIN_S = 60.0
# A worker that is cut off may hold a task; tests do not wait a minute for its release.
SETTINGS = {"FLAMENCO_P2P_WORKER_TIMEOUT_S": "15"}

Program = Forked | subprocess.Popen[bytes]


class NoAnswer(Exception):
    """The node did not answer in time. The request may have been carried out or not."""


class Answer:
    """An answer of a node."""

    def __init__(self, status: int, body: bytes) -> None:
        self.status = status
        self.body = body

    def json(self) -> Any:
        """Return the parsed body. Raises `NoAnswer` unless the status is 200."""
        if self.status != 200:
            raise NoAnswer(f"answer {self.status}: {self.body[:300].decode(errors='replace')}")
        return json.loads(self.body)


@dataclass(frozen=True)
class View:
    """The farm as one node sees it: farms and generations by id, nodes by name."""

    farm: str  # its name
    farm_id: str
    generation: str
    term: int
    manager: str  # its name; empty if there is none
    roles: dict[str, str]
    online: frozenset[str]
    voters: frozenset[str]
    lag: int  # the greatest lag of an online node
    strangers: tuple[str, ...]  # ids of their farms


class Connection(http.client.HTTPConnection):
    """A connection from a machine to its own node."""

    def __init__(self, lan: Lan, machine: int, within_s: float) -> None:
        super().__init__("127.0.0.1", PORT, timeout=within_s)
        self._lan, self._machine, self._within_s = lan, machine, within_s

    def connect(self) -> None:
        """Connect inside the machine's namespace."""
        self.sock = self._lan.connect(self._machine, self.host, self.port, self._within_s)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


class Command:
    """A running command."""

    def __init__(self, program: Program, output: IO[bytes]) -> None:
        self._program = program
        self._output = output

    @property
    def runs(self) -> bool:
        """Whether the command is still running."""
        return self._program.poll() is None

    @property
    def output(self) -> str:
        """What the command has printed so far."""
        return os.pread(self._output.fileno(), 2**24, 0).decode(errors="replace")

    def wait_output(self, within_s: float = COMMAND_WITHIN_S, status: int = 0) -> str:
        """Wait for the end of the command; return its output. Fails with another exit status."""
        ended = self._program.wait(within_s)
        assert ended == status, self.output
        return self.output


class Machine:
    """One machine. Its methods block; requests may be sent from any thread.

    `hidden`: folders of other machines' disks, to be set before the first start.
    """

    def __init__(self, lan: Lan, number: int, folder: Path, name: str) -> None:
        self.number = number
        self.name = name
        self.folder = folder / name
        self.log = folder / f"{name}.log"
        self._lan = lan
        self._node: Program | None = None
        self.asleep = False
        self.system = 1  # changes when it is installed anew
        self.hidden: list[Path] = []
        self.environ: dict[str, str] = {}  # further variables for its programs
        self.time_lapse: TimeLapse | None = None  # for its node

    @property
    def address(self) -> str:
        """Its IPv4 address."""
        return self._lan.address(self.number)

    # --- its node

    def start(self, *options: str, worker: bool = False) -> None:
        """Start the node, without waiting until it serves. Its output goes to `log`."""
        assert self._node is None, f"{self.name} is running already"
        words = ["--port", str(PORT), "--name", self.name]
        words += [*([] if worker else ["--no-worker"]), *options]
        with self.log.open("ab") as log:
            if self.time_lapse is None:
                self._node = self._program(*words, output=log)
            else:
                self._node = self.time_lapse.start(self.name, *self._run_of(words), log)

    def start_installed(self, command: Path, *options: str) -> None:
        """Do what `start` does, with an installed program."""
        words = ["--data-dir", str(self.folder), "--name", self.name, "--no-worker", *options]
        argv = (sys.executable, "-IS", ENTER, *self.where(), command, *words)
        variables = self._variables() | {"PYTHONPATH": ""}
        with self.log.open("ab") as log:
            self._node = subprocess.Popen(argv, env=variables, stdout=log, stderr=log)

    def _program(self, *words: str, output: IO[bytes]) -> Program:
        """Run `flamenco-p2p` on this machine, with its data folder."""
        return Forked(*self._run_of(words), output)

    def _run_of(self, words: Sequence[str]) -> tuple[list[str], list[str], dict[str, str], Path]:
        words = ["--data-dir", str(self.folder), *words]
        return self.where(), words, self._variables(), self.log.parent

    def where(self) -> list[str]:
        """Return the arguments with which `ENTER` runs a program on this machine."""
        system = f"{self.name} {self.system}"
        machine_id = hashlib.md5(system.encode(), usedforsecurity=False).hexdigest()
        namespace = NAMED / self._lan.namespaces[self.number]
        return [str(namespace), self.name, machine_id, ":".join(map(str, self.hidden))]

    def _variables(self) -> dict[str, str]:
        kept = inherited_variables()
        return {**kept, **SETTINGS, **self.environ, "PYTHONPATH": str(ROOT / "src")}

    @property
    def runs(self) -> bool:
        """Whether the node runs; it may be paused."""
        return self._node is not None

    def stop(self) -> None:
        """Stop the node with SIGTERM, and wait for its end."""
        self.ask_to_stop()
        self.wait_stopped()

    def ask_to_stop(self) -> None:
        """Send SIGTERM without waiting."""
        self._signal(signal.SIGTERM)

    def wait_stopped(self) -> None:
        """Wait for the end of the node. Fails unless its exit status is 0."""
        assert self._node is not None
        status = self._node.wait(STOP_WITHIN_S)
        self._node = None
        assert status == 0, f"{self.name} ended with {status}\n{self.log_tail()}"

    def kill(self) -> None:
        """Kill the node (SIGKILL)."""
        self._signal(signal.SIGKILL)
        assert self._node is not None
        self._node.wait()
        self._node = None

    def pause(self) -> None:
        """Suspend the node (SIGSTOP), as when its machine sleeps."""
        self._signal(signal.SIGSTOP)
        self.asleep = True

    def resume(self) -> None:
        """Resume the node (SIGCONT)."""
        self._signal(signal.SIGCONT)
        self.asleep = False

    def _signal(self, number: signal.Signals) -> None:
        assert self._node is not None, f"{self.name} does not run"
        self._node.send_signal(number)

    # --- commands

    @contextmanager
    def command(self, *words: str) -> Iterator[Command]:
        """Run a command on this machine in the background."""
        with tempfile.TemporaryFile() as output:
            program = self._program(*words, output=output)
            try:
                yield Command(program, output)
            finally:
                program.kill()
                program.wait()

    def run(self, *words: str) -> str:
        """Run a command on this machine; return its output. Fails if the command fails."""
        with self.command(*words) as command:
            return command.wait_output()

    def become_copy_of(self, other: Machine) -> None:
        """Copy another machine's data folder, as if its disk had been cloned."""
        shutil.copytree(other.folder, self.folder, ignore=shutil.ignore_patterns("lock"))

    # --- requests

    def ask(
        self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None,
        *, within_s: float = ANSWER_WITHIN_S,
    ) -> Answer:  # fmt: skip
        """Send a request to the node from its own machine. Raises `NoAnswer`."""
        connection = Connection(self._lan, self.number, within_s)
        as_is = body is None or isinstance(body, bytes)
        content = body if as_is else json.dumps(body).encode()
        head = {**({} if as_is else {"Content-Type": "application/json"}), **(headers or {})}
        try:
            connection.request(method, path, content, head)
            answer = connection.getresponse()
            return Answer(answer.status, answer.read())
        except (OSError, http.client.HTTPException) as error:
            raise NoAnswer(f"{self.name}: {error!r}") from None
        finally:
            connection.close()

    @contextmanager
    def events(self, *topics: str) -> Iterator[Iterator[dict[str, Any]]]:
        """Yield the node's events. Raises `TimeoutError` after a minute without one."""
        connection = Connection(self._lan, self.number, EVENT_WITHIN_S)
        try:
            connection.request("GET", f"/api/p2p/v1/events?topics={','.join(topics)}")
            answer = connection.getresponse()
            yield (json.loads(line[6:]) for line in answer if line.startswith(b"data: "))
        finally:
            connection.close()

    def get(self, path: str) -> Any:
        """Return the JSON at a path of the API. Raises `NoAnswer`."""
        return self.ask("GET", path).json()

    def cluster(self) -> View:
        """Return the farm as this node sees it. Raises `NoAnswer`."""
        answer = self.get("/api/p2p/v1/cluster")
        names = {node["id"]: node["name"] for node in answer["nodes"]}
        online = [node for node in answer["nodes"] if node["online"]]
        return View(
            farm=answer["farm"],
            farm_id=answer["farm_id"] or "",
            generation=answer["generation"],
            term=answer["term"],
            manager=(answer["manager"] or {"name": ""})["name"],
            roles={node["name"]: node["role"] for node in answer["nodes"]},
            online=frozenset(node["name"] for node in online),
            voters=frozenset(names.get(voter, voter) for voter in answer["voters"]),
            lag=max((node["lag"] for node in online), default=0),
            strangers=tuple(stranger["farm"] for stranger in answer["strangers"]),
        )

    def log_tail(self, lines: int = 15) -> str:
        """Return the last lines of the log."""
        text = self.log.read_text(errors="replace") if self.log.exists() else "(no log)"
        return "\n".join(text.splitlines()[-lines:])
