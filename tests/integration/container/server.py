"""A machine of the simulated LAN that runs containers, with Docker's own Compose on podman."""

import os
import socket
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from tests.integration.container.podman import Podman
from tests.integration.network.lab.namespaces import ROOT, run
from tests.integration.network.lab.studio import Studio

COMPOSE_FILE = ROOT / "examples" / "compose.yaml"
IMAGE = "docker.io/library/flamenco-p2p"
"""The full name of the image in that file."""
CONTAINER = "flamenco-p2p-node-1"


class Server:
    """The last machine of a studio. Its methods block, and fail if their program fails."""

    def __init__(self, studio: Studio, podman: Podman, compose: Path) -> None:
        self._studio, self._compose = studio, compose
        self._command = podman.command(studio.lan.namespaces[-1])
        self._socket = podman.folder / "api.sock"
        self._variables = studio.folder / "server.env"
        self.set_variables()

    @contextmanager
    def running(self) -> Iterator[None]:
        """Serve Docker's API; afterwards print the containers' output, and remove them."""
        serve = ("system", "service", "--time=0", f"unix://{self._socket}")
        with subprocess.Popen([*self._command, *serve]) as service:
            try:
                self._studio.wait(self._is_serving, "podman serves Docker's API")
                yield
            finally:
                service.kill()
                self._socket.unlink(missing_ok=True)
                for container in self.podman("ps", "--all", "--quiet").split():
                    subprocess.run([*self._command, "logs", container], check=False)
                self.podman("pod", "rm", "--all", "--force", "--time=0")
                self.podman("rm", "--all", "--force", "--time=0")
                self.podman("volume", "rm", "--all", "--force")

    def _is_serving(self) -> bool:
        with closing(socket.socket(socket.AF_UNIX)) as connection:
            return connection.connect_ex(str(self._socket)) == 0

    def podman(self, *words: str | Path, stdin: str = "") -> str:
        return run(*self._command, *map(str, words), stdin=stdin)

    def set_variables(self, **values: object) -> None:
        """Write what a person writes into `.env`."""
        self._variables.write_text("".join(f"{key}={value}\n" for key, value in values.items()))

    def compose(self, *words: str) -> str:
        own = (f"DOCKER_HOST=unix://{self._socket}", f"HOME={self._studio.folder}")
        files = ("--file", str(COMPOSE_FILE), "--env-file", str(self._variables))
        return run("env", "-i", f"PATH={os.defpath}", *own, str(self._compose), *files, *words)

    def up(self) -> None:
        """Do `docker compose up -d`, with the image that is there: this machine has no Internet."""
        self.compose("up", "--detach", "--no-build")

    def is_healthy(self) -> bool:
        """Run the image's health check, which podman would leave to systemd."""
        check = (*self._command, "healthcheck", "run", CONTAINER)
        return subprocess.run(check, capture_output=True, check=False).returncode == 0

    def output(self, container: str = CONTAINER) -> str:
        logs = (*self._command, "logs", container)
        return subprocess.check_output(logs, stderr=subprocess.STDOUT, text=True)

    def exit_status(self, container: str = CONTAINER) -> int:
        """Wait for the end of a container."""
        return int(self.podman("wait", container))
