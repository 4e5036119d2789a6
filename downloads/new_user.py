"""A user who has never run the program: a temporary home, and a node that meets no other."""

import json
import os
import shutil
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

LIMIT_S = 600  # for each step; a virus scanner reads all of a new program
LOG_LINES = 30
_ALONE = {"HOST": "127.0.0.1", "PORT": "0", "SOLO": "true", "DISCOVERY": "false", "USE": "always"}
_WITHOUT_PROXY = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Failed(Exception):
    """A download does not work."""


def _path_without_the_program() -> str:
    """Leave out an active environment, as the add-on would start the program that is there."""
    folders = os.get_exec_path()
    return os.pathsep.join(one for one in folders if not shutil.which("flamenco-p2p", path=one))


class User:
    """Runs programs in a home folder, and asks the node that one of them has started."""

    def __init__(self, home: Path) -> None:
        self.home, self._data = home, home / "data"
        own = ("FLAMENCO_P2P_", "XDG_")
        self.variables = {name: one for name, one in os.environ.items() if not name.startswith(own)}
        self.variables |= {f"FLAMENCO_P2P_{name}": value for name, value in _ALONE.items()}
        self.variables |= {
            "HOME": str(home),
            "PATH": _path_without_the_program(),
            "LOCALAPPDATA": str(home),
            "BLENDER_USER_RESOURCES": str(home / "blender"),
            "FLAMENCO_P2P_DATA_DIR": str(self._data),
        }
        (home / "blender").mkdir()

    def run(self, *command: str | Path) -> None:
        """Run a program to its end. Raises `Failed` with its output."""
        words = [*map(str, command)]
        with tempfile.TemporaryFile() as output:  # a node that it starts could keep a pipe open
            try:
                subprocess.run(
                    words, env=self.variables, cwd=self.home, check=True, timeout=LIMIT_S,
                    stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                )  # fmt: skip
            except (OSError, subprocess.SubprocessError) as error:
                output.seek(0)
                raise Failed(f"{error}\n{output.read().decode(errors='replace')}") from error

    def ask_node(self, path: str, body: bytes | None = None) -> Any:
        """Return the node's answer; with a `body`, to a POST. Raises `OSError`."""
        address = (self._data / "address").read_text("utf-8").strip()
        with _WITHOUT_PROXY.open(address + path, body, LIMIT_S) as answer:
            return json.loads(answer.read() or "null")

    def python_of_node(self) -> Path:
        return Path(json.loads((self._data / "program").read_bytes())[0])

    def quit_node(self) -> None:
        """Do what the page's button does. Raises `OSError`, `Failed`."""
        self.ask_node("/api/p2p/v1/node/quit", b"")
        wait_until(lambda: not (self._data / "address").exists(), "the node ends")

    def end_of_log(self) -> str:
        with suppress(OSError):  # no node has started
            lines = (self._data / "logs/node.log").read_text("utf-8", "replace").splitlines()
            return "\n".join(("The node's log ends:", *lines[-LOG_LINES:]))
        return ""


@contextmanager
def new_user() -> Iterator[User]:
    """Yield a user, and end their node afterwards. Raises `Failed` with the node's log."""
    # A space and an accent, as in many people's names.
    with tempfile.TemporaryDirectory(prefix="Zoë M ", ignore_cleanup_errors=True) as home:
        user = User(Path(home).resolve())
        try:
            yield user
        except (Failed, OSError) as error:
            raise Failed(f"{error}\n{user.end_of_log()}".strip()) from error
        finally:
            with suppress(OSError):  # it has ended, or has never started
                user.quit_node()


def wait_until(is_done: Callable[[], object], what: str) -> None:
    """Raises `Failed`."""
    until_s = time.monotonic() + LIMIT_S
    while not is_done():
        if time.monotonic() > until_s:
            raise Failed(f"Waited {LIMIT_S} s in vain until {what}.")
        time.sleep(0.2)
