"""Real nodes on this machine: they can be killed, render a scene, and answer API requests."""

import base64
import hashlib
import json
import subprocess
import sys
import time
import urllib.error
import urllib.request
import uuid
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile, encode_manifest
from tests.integration.farm.running import ROOT
from tests.support.embedded import inherited_variables
from tests.support.forked_nodes import start_process
from tests.support.waiting import gave_up

HOSTILE: Final = "<img src=x onerror=alert(1)> {{7*7}}"
"""A name that contains markup."""

NAMES: Final = ("anna", "bert", f"carl {HOSTILE}")
LIMIT_S: Final = 120.0
FLAGS: Final = (  # of the browser
    *("--no-sandbox", "--disable-dev-shm-usage", "--disable-gpu"),
    # Tabs that share a process share the compiled modules.
    *("--renderer-process-limit=1", "--disable-site-isolation-trials"),
    "--in-process-gpu",
    # No page lives long enough to gain from the best compiler or from collecting garbage early.
    "--js-flags=--no-turbofan --single-threaded-gc --min-semi-space-size=32 "
    "--no-incremental-marking --initial-old-space-size=256 --no-flush-bytecode",
    # A new page keeps the tab's frame. This list replaces Playwright's, which has the last two.
    "--enable-features=RenderDocument:level/crashed-frame,NetworkServiceInProcess2,"
    "CDPScreenshotNewSurface,SkipListAccountsWithoutGaiaCookies",
)
JOB_TYPES: Final = Path(__file__).parent / "job_types"
SCENE: Final = bundled_folder("examples") / "orrery.blend"


def eventually(condition: Callable[[], object], within_s: float = LIMIT_S) -> None:
    """Wait until a condition is true."""
    deadline = time.monotonic() + within_s
    while not (value := condition()):
        assert time.monotonic() < deadline, gave_up(condition, value, within_s)
        time.sleep(0.1)


def in_thread(function, *arguments):
    with ThreadPoolExecutor(1) as pool:  # this thread has Playwright's event loop
        return pool.submit(function, *arguments).result()


class Farm:
    """A farm of several nodes. `urls`: the addresses of the running nodes, by name.

    `port`: that of the first node.
    """

    def __init__(self, folder: Path, names: Sequence[str] = NAMES, port: int = 0) -> None:
        self.folder = folder
        self._port = port
        self._names = names
        self.nodes: dict[str, subprocess.Popen[bytes]] = {}
        self.urls: dict[str, str] = {}

    @contextmanager
    def running(self) -> Iterator[Farm]:
        """Run the farm for a while."""
        try:
            self.start()
            yield self
        finally:
            self.stop()

    def start(self) -> None:
        """Start all nodes; return when they are one farm and can render."""
        first, *others = self._names
        self._start(first, port=self._port)
        self._wait_for(first)
        for name in others:
            self._start(name, "--join", self.urls[first].removeprefix("http://"))
        for name in others:
            self._wait_for(name)
        eventually(lambda: len(self.workers()) == len(self._names))

    def _start(self, name: str, *more: str, port: int = 0) -> None:
        kept = inherited_variables()
        kept["XDG_CURRENT_DESKTOP"] = "XFCE"  # which starts programs at login
        self.nodes[name] = start_process(
            [
                *(sys.executable, "-m", "flamenco_p2p.cli"),
                *("--data-dir", str(self._data_of(name)), "--name", name),
                *("--farm", "Lantern Studio", "--host", "127.0.0.1", "--port", str(port)),
                *("--no-discovery", *more),
            ],
            env=kept | {"PYTHONPATH": str(ROOT / "src"), "FLAMENCO_P2P_JOB_TYPES": str(JOB_TYPES)},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )

    def _data_of(self, name: str) -> Path:
        return self.folder / name.split()[0]

    def _wait_for(self, name: str) -> None:
        address = self._data_of(name) / "address"
        eventually(lambda: address.is_file() and address.read_text().strip())
        self.urls[name] = address.read_text().strip().rstrip("/")

    def stop(self) -> None:
        """Stop all running nodes."""
        for node in self.nodes.values():
            node.terminate()
        for node in self.nodes.values():
            node.wait(LIMIT_S)

    @contextmanager
    def extra_node(self, name: str, *how: str) -> Iterator[None]:
        """Run one more node for a while."""
        self._start(name, "--join", self.url.removeprefix("http://"), *how)
        self._wait_for(name)
        try:
            yield
        finally:
            self.kill(name)

    def kill(self, name: str) -> None:
        """Kill a node."""
        node = self.nodes.pop(name)
        del self.urls[name]
        node.kill()
        node.wait()

    @property
    def url(self) -> str:
        """The address of a running node."""
        return next(iter(self.urls.values()))

    # --- the API

    def ask(self, method: str, path: str, body: object = None, **more_headers: str) -> Any:
        """Send a request, again while there is no manager; return the answer's JSON, if any."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        headers = {"Content-Type": "application/json", "Idempotency-Key": str(uuid.uuid4())}
        headers |= more_headers
        deadline = time.monotonic() + LIMIT_S
        while True:
            request = urllib.request.Request(  # noqa: S310 -- of this test's own node
                self.url + path, data, headers, method=method
            )
            try:
                with urllib.request.urlopen(request, timeout=LIMIT_S) as answer:  # noqa: S310
                    message = answer.read()
                return json.loads(message) if message else None
            except urllib.error.HTTPError as error:
                with error:
                    if error.code != 503 or time.monotonic() > deadline:
                        raise AssertionError(error.read().decode()) from None
                time.sleep(0.2)

    def manager(self) -> str:
        """Return the manager's name, once all nodes have a vote."""
        found: list[str] = []

        def is_stable() -> bool:
            cluster = self.ask("GET", "/api/p2p/v1/cluster")
            if len(cluster["voters"]) == len(self.nodes) and cluster["manager"]:
                found.append(cluster["manager"]["name"])
            return bool(found)

        eventually(is_stable)
        return found[0]

    def workers(self) -> dict[str, Any]:
        """Return all workers by name."""
        workers = self.ask("GET", "/api/v3/worker-mgt/workers")["workers"]
        return {worker["name"]: worker for worker in workers}

    @contextmanager
    def machine_with_card(self, name: str) -> Iterator[None]:
        """Let the farm know a machine that is off and has a graphics card."""
        worker, secret = "/api/v3/worker", "s3cret"
        named = {"name": name, "supported_task_types": ["blender"]}
        new = {"secret": secret, "platform": "linux"}
        worker_id = self.ask("POST", f"{worker}/register-worker", named | new)["uuid"]
        key = base64.b64encode(f"{worker_id}:{secret}".encode()).decode()
        devices = {"cards": [{"type": "HIP", "name": "Radeon"}]}
        blender = {"version": "5.0.1", "kind": "installed", "devices": devices}
        known = {"software_version": "1", "blenders": [blender]}
        self.ask("POST", f"{worker}/sign-on", named | known, Authorization=f"Basic {key}")
        self.ask("POST", f"{worker}/sign-off", Authorization=f"Basic {key}")
        try:
            yield
        finally:
            self.ask("DELETE", f"/api/v3/worker-mgt/workers/{worker_id}")

    def send_to_sleep(self, name: str) -> None:
        """Put a worker to sleep."""
        self._set_status(name, "asleep")

    def wake_up(self, name: str) -> None:
        """Wake a worker up."""
        self._set_status(name, "awake")

    def _set_status(self, name: str, status: str) -> None:
        path = f"/api/v3/worker-mgt/workers/{self.workers()[name]['id']}/setstatus"
        self.ask("POST", path, {"status": status, "is_lazy": False})
        eventually(lambda: self.workers()[name]["status"] == status)

    def submit(
        self, name: str, frames: str, *, paused: bool = False, gpu: bool = False, **settings: object
    ) -> str:
        """Submit a job with quick frames; return its id. `gpu`: it needs a graphics card."""
        folder = self.folder / "frames" / HOSTILE / str(time.monotonic_ns())
        usual = {"frames": frames, "folder": str(folder), "blendfile": str(SCENE), "chunk_size": 2}
        body = {
            "name": name, "type": "quick-frames", "submitter_platform": "linux",
            "submitter": "ana@studio", "metadata": {"project": "Fern", "note": HOSTILE},
            "initial_status": "paused" if paused else "queued", "settings": usual | settings,
            "device": {"gpu": gpu},
        }  # fmt: skip
        return str(self.ask("POST", "/api/v3/jobs", body)["id"])

    def submit_sleep_job(
        self, name: str, *, seconds: int = 0, count: int = 1, paused: bool = False
    ) -> str:
        """Submit a job that occupies workers without using the processor; return its id."""
        settings = {"message": name, "sleep_duration_seconds": seconds, "sleep_repeats": count}
        body = {
            "name": name, "type": "echo-sleep-test", "submitter_platform": "linux",
            "initial_status": "paused" if paused else "queued", "settings": settings,
        }  # fmt: skip
        return str(self.ask("POST", "/api/v3/jobs", body)["id"])

    def cancel(self, job: str) -> None:
        """Cancel a job."""
        wish = {"status": "cancel-requested", "reason": "the test is over"}
        self.ask("POST", f"/api/v3/jobs/{job}/setstatus", wish)

    def submit_with_file(self, name: str, content: bytes, *, is_from_here: bool = False) -> str:
        """Submit a paused job with an input file; return its id.

        `is_from_here`: the first node expects its results.
        """
        node = self.ask("POST", "/api/p2p/v1/files/needed", {"files": []})["node"]
        home = {"home": node, "home_id": "0123456789abcdef"} if is_from_here else {}
        files = [ManifestFile("wood.png", *self._upload(content))]
        listed = self._upload(b"".join(encode_manifest(files)))
        body = {
            "name": name, "type": "quick-frames", "submitter_platform": "linux",
            "initial_status": "paused",
            "storage": {"files": listed._asdict() | {"files": 1} | home},
            "settings": {
                "frames": "1", "chunk_size": 1, "folder": "{outputs}", "blendfile": "{checkout}/x",
            },
        }  # fmt: skip
        job = str(self.ask("POST", "/api/v3/jobs", body)["id"])
        held = {"node": node, "held": [{"job_id": job, "how": "held"}]}
        self.ask("POST", "/api/p2p/v1/holdings", held)
        return job

    def _upload(self, content: bytes) -> Blob:
        blob = Blob(hashlib.sha256(content).hexdigest(), len(content))
        self.ask("POST", f"/api/p2p/v1/files/{blob.sha}/{blob.size}", content)
        return blob

    def job(self, job: str) -> Any:
        """Return a job."""
        return self.ask("GET", f"/api/v3/jobs/{job}")
