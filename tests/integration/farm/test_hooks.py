"""Hooks get each event, in order, whatever fails."""

import json
import os
import random
import ssl
import subprocess
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest

from tests.integration.farm.api.requests import Farm, eventually
from tests.integration.farm.studio import Studio, patiently, save_scene, studio_in
from tests.integration.farm.terminal import LIMIT_S, environment, read_until
from tests.integration.farm.terminal import Farm as Terminal
from tests.integration.farm.three_nodes import NAMES, three_nodes
from tests.unit.certificates import self_signed

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_nodes")

EXAMPLES = Path(__file__).parents[3] / "examples"
IS_LONG = bool(os.environ.get("FLAMENCO_TEST_LONG_HOOKS"))
ALL_OF_A_JOB = ("--event", "task-completed", "--event", "job-completed")


class Receiver:
    """An address that records what arrives, and `accepts` some of it."""

    def __init__(self) -> None:
        self.arrived: list[Any] = []
        self.accepted: list[Any] = []
        self.uploads: dict[str, bytes] = {}
        self.headers: Any = None
        self.accepts: Callable[[Any], bool] = lambda _: True
        self.refusal: tuple[int, dict[str, str], bytes] = 500, {}, b""
        self.port = 0

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}/secret-path"

    def of(self, job: str) -> list[str]:
        return [one["event"] for one in self.accepted if one["job"]["id"] == job]

    @contextmanager
    def listening(self, tls: ssl.SSLContext | None = None) -> Iterator[None]:
        receiver = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                receiver.headers = self.headers
                receiver.arrived.append(event)
                if is_accepted := receiver.accepts(event):
                    receiver.accepted.append(event)
                status, headers, body = (204, {}, b"") if is_accepted else receiver.refusal
                self.send_response(status)
                for name, value in headers.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

            def do_PUT(self) -> None:
                receiver.uploads[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
                self.send_response(201)
                self.end_headers()

            def log_message(self, *_: object) -> None:
                pass

        with HTTPServer(("127.0.0.1", self.port), Handler) as server:
            if tls is not None:
                server.socket = tls.wrap_socket(server.socket, server_side=True)
            self.port = server.server_port
            thread = threading.Thread(target=server.serve_forever, args=(0.02,))
            thread.start()
            try:
                yield
            finally:
                server.shutdown()
                thread.join()


@pytest.fixture
def receiver() -> Iterator[Receiver]:
    with (one := Receiver()).listening():
        yield one


@pytest.fixture
def studio(tmp_path: Path) -> Iterator[Studio]:
    with studio_in(tmp_path / "data") as farm:
        yield farm


def submit(farm: Farm, name: str, tasks: int = 2) -> str:
    settings = {"message": name, "sleep_duration_seconds": 0, "sleep_repeats": tasks - 1}
    return str(farm.submit(name=name, type="echo-sleep-test", settings=settings)["id"])


def done(farm: Farm, name: str) -> str:
    job, worker = submit(farm, name), farm.worker(f"for {name}", "misc")
    worker.does()
    worker.does()
    return job


def test_an_address_gets_the_events_since_it_was_added(studio: Studio, receiver: Receiver) -> None:
    done(studio, "earlier")
    studio.run("hooks", "add", "mine", receiver.url, *ALL_OF_A_JOB, "--header", "X-Key: secret")
    job = done(studio, "shot")
    patiently(lambda: "“mine” got job-completed" in studio.run("journal", "--json"))
    assert [(one["job"]["id"], one["event"], one["repeated"]) for one in receiver.arrived] == [
        (job, event, False) for event in ("task-completed", "task-completed", "job-completed")
    ]
    assert receiver.arrived[0]["task"]["worker"] == "for shot"
    assert receiver.headers["X-Key"] == "secret"
    assert receiver.headers["Idempotency-Key"] == receiver.arrived[-1]["id"]
    journal = studio.run("journal", "--json")
    assert "saved the hook “mine”" in journal
    shown = studio.run("hooks", "--json") + studio.run("settings", "--json")
    assert "secret-path" not in journal + shown


def test_a_failing_event_holds_up_only_its_job_until_it_is_skipped(
    studio: Studio, receiver: Receiver
) -> None:
    receiver.accepts = lambda e: (
        (e["job"]["name"], (e["task"] or {}).get("name")) != ("bad", "echo")
    )
    studio.run("hooks", "add", "mine", receiver.url, *ALL_OF_A_JOB)
    bad, good = done(studio, "bad"), done(studio, "good")
    eventually(lambda: len(receiver.of(good)) == 3 and len(receiver.arrived) > 4)
    tries = [one for one in receiver.arrived if one["job"]["id"] == bad]
    assert len({one["id"] for one in tries}) == 1
    assert [one["repeated"] for one in tries[:2]] == [False, True]
    assert "mine: 127.0.0.1 answers with status 500." in studio.run("hooks")
    assert "“mine” failed at task-completed" in studio.run("journal", "bad", "--json")
    studio.run("hooks", "skip", "mine")
    eventually(lambda: receiver.of(bad) == ["task-completed", "job-completed"])
    eventually(lambda: studio.own("/hooks")["hooks"][0]["waiting"] == 0)
    assert "does not fail" in studio.run("hooks", "skip", "mine", expect=2)


def test_a_replaced_hook_keeps_its_events_and_a_deleted_one_does_not(
    studio: Studio, receiver: Receiver
) -> None:
    studio.run("hooks", "add", "mine", "false")
    kept = done(studio, "kept")
    patiently(lambda: "ended with status 1" in studio.run("hooks"))
    studio.run("hooks", "add", "mine", receiver.url)
    eventually(lambda: receiver.of(kept))
    studio.run("hooks", "delete", "mine")
    done(studio, "missed")
    studio.run("hooks", "add", "mine", receiver.url)
    last = done(studio, "last")
    eventually(lambda: receiver.of(last))
    assert [(one["job"]["name"], one["repeated"]) for one in receiver.arrived] == [
        ("kept", True), ("last", False),
    ]  # fmt: skip


def test_the_network_cannot_make_a_machine_run_a_command(studio: Studio, tmp_path: Path) -> None:
    script = f"open({str(tmp_path / 'ran')!r}, 'w')"
    node = json.loads(studio.run("nodes", "--json"))["nodes"][0]["id"]
    studio.run("hooks", "add", "mine", "--", sys.executable, "-c", script)
    studio.run("hooks", "delete", "mine")
    studio.ask("PUT", "/api/p2p/v1/hooks/mine", {"node": node, "command_id": "guessed"}).says(204)
    done(studio, "shot")
    patiently(lambda: "not on its machine" in studio.run("hooks"))
    assert not (tmp_path / "ran").exists()


def test_a_command_that_hangs_is_ended(studio: Studio) -> None:
    studio.run("hooks", "add", "mine", "--timeout", "1s", "--", "sh", "-c", "echo stuck; sleep 99")
    done(studio, "shot")
    patiently(lambda: "was ended after 1s: “stuck”" in studio.run("hooks"))
    assert (studio.data_dir / "logs" / "hook-mine.txt").read_text() == "stuck\n"


def test_a_flood_of_short_lines_does_not_keep_the_node_busy(studio: Studio) -> None:
    flood = "yes | head -c 50000000; echo last; exit 3"
    studio.run("hooks", "add", "mine", "--timeout", "10s", "--", "sh", "-c", flood)
    done(studio, "shot")
    patiently(lambda: "mine: The command" in studio.run("hooks"))
    assert "ended with status 3: “last”" in studio.run("hooks")


def test_a_refusal_is_explained_without_secrets(studio: Studio, receiver: Receiver) -> None:
    receiver.accepts = lambda _: False
    for number, (refusal, words) in enumerate((
        ((400, {}, b"no shot\nfor hush-hush at /secret-path"), "400: “no shot for … at /…”."),
        ((301, {"Location": "https://127.0.0.1:1/secret-path/"}, b""), "“https://127.0.0.1:1/…/”"),
        ((429, {"Retry-After": "1800"}, b""), "the next try is at "),
    )):  # fmt: skip
        receiver.refusal = refusal
        studio.run("hooks", "add", f"hook{number}", receiver.url, "--header", "Key: hush-hush")
        done(studio, f"shot {number}")
        patiently(lambda words=words: words in " ".join(studio.run("hooks").split()))  # type: ignore[misc]


def test_wrong_hooks_are_refused(studio: Studio, tmp_path: Path) -> None:
    def script(name: str, text: bytes, mode: int = 0o755) -> tuple[str, str]:
        (tmp_path / name).write_bytes(text)
        (tmp_path / name).chmod(mode)
        return "mine", str(tmp_path / name)

    for arguments, words in (
        (script("crlf", b"#!/bin/sh\r\ntrue\r\n"), "CRLF"),
        (script("bare", b"true\n"), "does not begin with #!"),
        (script("other", b"#!/no/python\n"), "needs /no/python"),
        (script("plain", b"#!/bin/sh\n", 0o644), "chmod +x"),
        (("mine", "not-installed"), "Install it"),
        (("mine", "http://a:b@127.0.0.1/", "--header", "authorization: x"), "both a user"),
        (("../up", "true"), "cannot be the name"),
        (("mine", "ftp://127.0.0.1/x"), "address is invalid"),
        (("mine", "python my script.py"), "neither a program nor an address"),
        (("mine", "http://127.0.0.1/", "--on", "nobody"), "no node “nobody”"),
        (("mine", "http://127.0.0.1/", "--header", "Key: a\nb"), "header is invalid"),
    ):
        assert words in studio.run("hooks", "add", *arguments, expect=2)
    assert "no hook “mine”" in studio.run("hooks", "delete", "mine", expect=2)


def test_no_event_is_lost_by_failures_an_absence_and_a_killed_manager(tmp_path: Path) -> None:
    jobs, tasks, away_s = (20, 49, 60) if IS_LONG else (6, 9, 1)
    receiver, coin = Receiver(), random.Random(1)
    receiver.accepts = lambda _: coin.random() < 0.5
    total = jobs * (tasks + 1)
    with three_nodes(tmp_path) as nodes:
        manager = nodes.manager()
        farm = Farm(nodes.url(next(name for name in NAMES if name != manager)))
        with receiver.listening():
            hook = {"address": receiver.url, "events": ["task-completed", "job-completed"]}
            farm.ask("PUT", "/api/p2p/v1/hooks/mine", hook).says(204)
            worker, expected = farm.worker("dora", "misc"), {}
            for number in range(jobs - 1):
                if number == jobs // 2:
                    eventually(lambda: len(receiver.accepted) > 3)
                    nodes.kill(manager)
                job = submit(farm, f"job {number}", tasks)
                expected[job] = [*(worker.does() for _ in range(tasks)), None]
        job = submit(farm, "last", tasks)
        expected[job] = [*(worker.does() for _ in range(tasks)), None]
        time.sleep(away_s)  # the absence itself
        with receiver.listening():
            eventually(lambda: len({one["id"] for one in receiver.accepted}) == total, LIMIT_S)
        farm.jobs.clear()
        farm.close()
    order: dict[str, list[str | None]] = defaultdict(list)
    seen, doubts = set(), 0
    for event in receiver.arrived:
        assert event["repeated"] or event["id"] not in seen
        doubts += event["repeated"] and event["id"] not in seen
        seen.add(event["id"])
        task, of_job = (event["task"] or {}).get("id"), order[event["job"]["id"]]
        if of_job[-1:] != [task]:
            of_job.append(task)
    assert order == expected
    assert doubts <= 2 * jobs  # one of each job for the manager, and one for the absence


@pytest.mark.blender
def test_the_examples_render_a_dropped_file_and_upload_its_video(
    started: Terminal, receiver: Receiver, tmp_path: Path
) -> None:
    (drop := tmp_path / "drop").mkdir()
    upload = (sys.executable, str(EXAMPLES / "review_upload.py"), receiver.url)
    started.run("hooks", "add", "review", "--event", "job-completed", "--", *upload)
    is_there = (
        "import json, os, sys; e = json.load(sys.stdin); "
        "print(e['frames'], os.path.exists(e['files'][0]['path']), file=open('frames.txt', 'a'))"
    )
    started.run(
        "hooks", "add", "frames", "--event", "frame-ready", "--", sys.executable, "-c", is_there
    )
    with subprocess.Popen(
        [sys.executable, EXAMPLES / "watch_folder.py", drop], text=True,
        env=environment(started.data_dir), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    ) as watcher:  # fmt: skip
        try:
            save_scene(drop / "shot.blend")
            read_until(watcher, "shot is completed")
        finally:
            watcher.kill()
    eventually(lambda: receiver.uploads)
    (video,) = drop.rglob("*.mp4")
    assert [*receiver.uploads.values()] == [video.read_bytes()]
    eventually(lambda: len((tmp_path / "frames.txt").read_text().splitlines()) == 2)
    assert sorted((tmp_path / "frames.txt").read_text().splitlines()) == ["[1] True", "[2] True"]

    elsewhere = {
        "event": "job-completed",
        "farm": (started.data_dir / "address").read_text().strip(),
    }
    job = started.answer("jobs")["jobs"][0] | {"folder": None}
    receiver.uploads.clear()
    subprocess.run(
        upload, input=json.dumps(elsewhere | {"job": job}), text=True, check=True,
        env=environment(started.data_dir),
    )  # fmt: skip
    assert [*receiver.uploads.values()] == [video.read_bytes()]


@pytest.fixture
def trusted(
    new_processes: None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Receiver]:
    """Yield a receiver with HTTPS whose certificate the environment names."""
    certificate, receiver = self_signed(tmp_path), Receiver()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate)
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    with receiver.listening(tls):
        yield receiver


def test_a_node_trusts_the_certificates_that_its_environment_names(
    trusted: Receiver, stopped: Terminal
) -> None:
    stopped.start("--no-worker")
    address = f"https://localhost:{trusted.port}/"
    stopped.run("hooks", "add", "tracker", address, "--event", "job-canceled")
    job = stopped.answer("submit", "--type", "echo-sleep-test", "--set", "message=Hi")["id"]
    stopped.run("cancel", job)
    eventually(lambda: trusted.accepted, 20)


def test_a_command_trusts_the_certificates_that_its_environment_names(
    trusted: Receiver, stopped: Terminal
) -> None:
    said = stopped.run_apart("jobs", "--manager", f"https://localhost:{trusted.port}", expect=2)
    assert "status 501" in said.stderr  # the receiver's own answer
