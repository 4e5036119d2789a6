"""A provider starts temporary nodes when tasks wait; they work, leave and are forgotten."""

import asyncio
import json
import re
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import kubernetes_validate
import psutil
import pytest
import yaml
from aiohttp import web

from flamenco_p2p.common.machine.node_search import DATA_MARK
from flamenco_p2p.features.provider.temporary_node import wait_for_warning
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.running import ROOT
from tests.integration.farm.studio import Studio, patiently, save_scene, studio_in
from tests.integration.farm.terminal import LIMIT_S, command, environment
from tests.integration.farm.terminal import Farm as Terminal
from tests.integration.farm.test_hooks import Receiver, submit
from tests.support.forked_nodes import start_process
from tests.support.on_disk import files_below

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_nodes")

RECORD = "import os, sys; print(os.environ['FLAMENCO_JOIN'], sys.stdin.read(), file=open(%r, 'a'))"


@pytest.fixture
def studio(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Studio]:
    monkeypatch.setattr("flamenco_p2p.features.provider.manager.PATIENCE_S", 0.0)
    monkeypatch.setattr("flamenco_p2p.features.provider.service.ROUND_S", 0.1)
    with studio_in(tmp_path / "data") as farm:
        yield farm


def test_a_requested_machine_renders_hands_over_and_is_forgotten(
    studio: Studio, tmp_path: Path
) -> None:
    calls, scene = tmp_path / "calls", tmp_path / "shot.blend"
    save_scene(scene)
    studio.run("provider", "set", "--max", "1", "--", sys.executable, "-c", RECORD % str(calls))
    studio.run("submit", scene, "--output", tmp_path / "frames")
    eventually(lambda: calls.exists() and calls.read_text().endswith("\n"), LIMIT_S)
    join, request = calls.read_text().split(" ", 1)
    assert json.loads(request)["machines"] == 1
    options = ("--host", "127.0.0.1", "--port", "0", "--no-discovery", "--name", "cloud")
    with start_process(
        command("--temporary", "--join", join, *options), env=environment(tmp_path / "cloud")
    ) as node:
        try:
            eventually(lambda: studio.by_name()["shot"]["status"] == "completed", LIMIT_S)
            assert "temporary" in studio.run("nodes")
            assert len(studio.own("/cluster")["voters"]) == 1
        finally:
            node.terminate()
        assert node.wait(LIMIT_S) == 0
    eventually(lambda: len(files_below(tmp_path / "frames", "*.png")) == 2, LIMIT_S)
    eventually(lambda: not studio.own("/provider")["running"], LIMIT_S)
    assert len(studio.own("/cluster")["nodes"]) == 1
    assert re.search(r"cloud-[0-9a-f]{6}\b", studio.run("attempts", "shot/1"))
    assert "requested 1 machine" in studio.run("journal")
    assert calls.read_text().count('"id"') == 2  # of one request and its job


def test_an_idle_node_leaves_by_itself_but_not_while_it_starts(
    studio: Studio, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (slow := tmp_path / "blender").write_text(
        '#!/bin/sh\n[ -e "$0.answered" ] || sleep 3\ntouch "$0.answered"\necho Blender 4.2.0\n'
    )
    slow.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    options = ("--host", "127.0.0.1", "--port", "0", "--no-discovery", "--leave-after", "1s")
    done = Terminal(tmp_path).run_apart(
        "--data-dir", "cloud", "--temporary", "--join", studio.url, *options
    )
    assert "there was nothing to do for 1 second" in done.stdout
    assert (tmp_path / "blender.answered").exists()


def test_a_failed_request_is_shown_and_only_a_person_ends_the_wait(studio: Studio) -> None:
    with (receiver := Receiver()).listening():
        receiver.accepts = lambda _: len(receiver.arrived) > 1
        studio.run("settings", "provider.cooling_time", "0s")
        assert "secret-path" not in studio.run("provider", "set", receiver.url)
        submit(studio, "shot")
        eventually(lambda: "answers with status 500" in studio.run("status"), LIMIT_S)
        assert len(receiver.arrived) == 1
        studio.run("provider", "resume")
        eventually(lambda: receiver.accepted, LIMIT_S)
        assert receiver.headers["Idempotency-Key"] == receiver.accepted[0]["id"]
        assert receiver.accepted[0]["id"] != receiver.arrived[0]["id"]
    studio.run("provider", "off")
    assert "No provider is set" in studio.run("provider")


def test_a_call_that_the_end_of_the_node_cuts_off_is_a_failed_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.features.provider.manager.PATIENCE_S", 0.0)
    monkeypatch.setattr("flamenco_p2p.features.provider.service.ROUND_S", 0.1)
    begun = tmp_path / "begun"
    with studio_in(tmp_path / "data") as studio:
        studio.run("provider", "set", "--", "sh", "-c", 'touch "$0"; exec sleep 600', begun)
        submit(studio, "shot")
        eventually(begun.exists, LIMIT_S)
    with studio_in(tmp_path / "data") as studio:
        eventually(lambda: "call was interrupted" in studio.own("/provider")["trouble"], LIMIT_S)
        assert "provider resume" in " ".join(studio.run("provider").split())


def living_processes() -> set[int]:
    return {one.pid for one in psutil.process_iter(["status"]) if one.info["status"] != "zombie"}


def test_a_hung_command_ends_with_its_provider_and_the_next_one_is_asked(
    studio: Studio, tmp_path: Path
) -> None:
    (children := tmp_path / "children").touch()

    def running() -> list[bool]:
        alive = living_processes()
        return [int(pid) in alive for pid in children.read_text().split()]

    hangs = ("--", "sh", "-c", 'sleep 600 & echo $! >>"$0"; wait', children)
    studio.run("settings", "provider.cooling_time", "0s")
    submit(studio, "shot")
    assert "today: 0 of at most 48." in studio.run("provider", "set", *hangs)
    patiently(lambda: running() == [True], 30)
    assert "today: 0 of at most 5." in studio.run("provider", "set", "--hours-per-day", 5, *hangs)
    patiently(lambda: running() == [False, True], 30)
    studio.run("provider", "off")
    patiently(lambda: running() == [False, False], 30)
    studio.run("provider", "set", *hangs)
    patiently(lambda: running() == [False, False, True], 30)


def test_the_next_start_ends_the_commands_of_a_killed_node(tmp_path: Path) -> None:
    """Shown with a hook, which runs like the provider, but at once."""
    terminal = Terminal(tmp_path)
    record = terminal.data_dir / "hooks" / "commands" / "running.json"
    terminal.start("--no-worker")
    try:
        terminal.run("hooks", "add", "hangs", "--event", "job-submitted", "--", "sleep", "60")
        with terminal.api() as api:
            submit(api, "shot")
        patiently(record.exists, 20)
        pid = json.loads(record.read_text())[0][0]
    finally:
        terminal.stop(signal.SIGKILL)
    assert pid in living_processes()
    with studio_in(terminal.data_dir):
        patiently(lambda: pid not in living_processes(), 20)


def test_a_command_is_checked_and_shown_and_a_late_limit_gets_a_hint(
    studio: Studio, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for start in (("sh",), ("sh", "-eu"), (sys.executable,)):
        assert "no script" in studio.run("provider", "set", "--", *start, "start.sh", expect=2)
    (tmp_path / "start.sh").write_bytes(b"true\r\n")
    assert "CRLF" in studio.run("provider", "set", "--", "sh", "start.sh", expect=2)
    studio.run("provider", "set", "--", sys.executable, "start.sh")  # Python reads such lines
    (tmp_path / "start.sh").write_bytes(b"true\n")
    said = studio.run("provider", "set", "--", "sh", "start.sh", "--max", "2")
    assert "write it before" in " ".join(said.split())
    assert "sh start.sh --max 2" in " ".join(studio.run("provider").split())


@pytest.mark.parametrize(
    ("options", "why"),
    [
        (("--temporary", "--solo"), "needs a farm to join"),
        (("--temporary", "--no-worker"), "only there to render"),
        (("--leave-after", "1m"), "Add --temporary"),
        (("--temporary", "--join", "127.0.0.1:1"), "belongs to a permanent node"),
    ],
)
def test_a_useless_or_harmful_start_is_refused(
    tmp_path: Path, options: tuple[str, ...], why: str
) -> None:
    terminal = Terminal(tmp_path)
    terminal.data_dir.mkdir()
    for name in (DATA_MARK, "farm.db"):
        (terminal.data_dir / name).touch()
    assert why in terminal.run("--host", "127.0.0.1", "--no-discovery", *options, expect=2).stderr


@pytest.fixture
async def like_amazon() -> AsyncIterator[tuple[str, list[int]]]:
    """Yield a stand-in's address and its answers: it wants a token, and warns at the third ask."""
    answers: list[int] = []

    async def token(_: web.Request) -> web.Response:
        return web.Response(text="token")

    async def action(request: web.Request) -> web.Response:
        is_allowed = request.headers.get("X-aws-ec2-metadata-token") == "token"
        answers.append(401 if not is_allowed else 200 if 404 in answers else 404)
        return web.Response(status=answers[-1], text='{"action": "terminate"}')

    app = web.Application()
    app.add_routes([web.put("/latest/api/token", token), web.get("/latest/meta-data/end", action)])
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    yield f"http://127.0.0.1:{runner.addresses[0][1]}/latest/meta-data/end", answers
    await runner.cleanup()


async def test_a_warning_is_read_with_a_token(
    like_amazon: tuple[str, list[int]], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.features.provider.temporary_node.WARNING_INTERVAL_S", 0.01)
    url, answers = like_amazon
    async with asyncio.timeout(LIMIT_S):
        await wait_for_warning(url)
    assert [*dict.fromkeys(answers)] == [401, 404, 200]


@pytest.mark.parametrize(
    ("error", "status"), [("", 0), ("InsufficientInstanceCapacity", 75), ("Read timeout", 1)]
)
def test_the_example_says_whether_machines_may_have_started(
    tmp_path: Path, error: str, status: int
) -> None:
    aws = tmp_path / "aws"
    aws.write_text(f'#!/bin/sh\necho "$@" {error}\nexit {254 if error else 0}\n')
    aws.chmod(0o755)
    (link := tmp_path / "link").write_text("http://anna:8080/as/key\nMore words.\n")
    variables = {"FLAMENCO_MACHINES": "7", "FLAMENCO_REQUEST": "r1", "FLAMENCO_JOIN": "anna:8080"}
    done = subprocess.run(
        ["/bin/sh", str(ROOT / "examples" / "start_on_ec2.sh"), "render", "farm-image", link],
        env={"PATH": str(tmp_path), **variables}, capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert done.returncode == status
    assert "--count 1:7 --client-token r1" in done.stdout
    assert "FLAMENCO_P2P_CODE='http://anna:8080/as/key' 'farm-image'" in done.stdout


def run_with_stand_ins(
    folder: Path, programs: dict[str, str], *argv: object, join: str = "[::1]:80,b:80"
) -> tuple[int, str]:
    """Run a script that finds no other programs than these; return its status and output."""
    for name, code in programs.items():
        (folder / name).write_text(f"#!/bin/sh\n{code}\n")
        (folder / name).chmod(0o755)
    variables = {"FLAMENCO_MACHINES": "7", "FLAMENCO_REQUEST": "r1", "FLAMENCO_JOIN": join}
    done = subprocess.run(
        ["/bin/sh", *map(str, argv)], env={"PATH": str(folder), **variables}, cwd=folder,
        stdout=subprocess.PIPE, text=True, check=False,
    )  # fmt: skip
    return done.returncode, done.stdout


def test_an_instance_uses_docker_only_after_its_boot_and_always_powers_off(tmp_path: Path) -> None:
    registry = "1.dkr.ecr.eu-west-1.example"
    aws = 'while [ "$1" != --user-data ]; do shift; done; printf %s "$2" >boot'
    script = ROOT / "examples" / "start_on_ec2.sh"
    run_with_stand_ins(tmp_path, {"aws": aws}, script, "render", f"{registry}/farm")
    system = {
        "aws": 'echo "password of $4"', "shutdown": 'echo "off $2"', "timeout": 'shift; "$@"',
        "docker": 'echo "docker $1"; [ "$1" = login ] && read -r it && echo "$it for $5"',
        "systemd-run": ":",
    }  # fmt: skip
    assert run_with_stand_ins(tmp_path, system, "boot") == (0, "off +720\n")
    services = {"systemd-run": 'while [ "$1" != /bin/sh ]; do shift; done; "$@"'}
    assert run_with_stand_ins(tmp_path, services, "boot")[1].splitlines() == [
        "off +720", "docker top", "off now",
        "docker login", f"password of eu-west-1 for {registry}", "docker run", "off now",
    ]  # fmt: skip
    assert "off now" in run_with_stand_ins(tmp_path, {"systemd-run": "exit 1"}, "boot")[1]


def test_slurm_jobs_that_can_never_start_get_a_remedy(tmp_path: Path) -> None:
    programs = {"id": "echo 1", "squeue": "echo PartitionTimeLimit"}
    status, text = run_with_stand_ins(tmp_path, programs, ROOT / "examples" / "start_on_slurm.sh")
    assert status == 75
    assert re.search("PartitionTimeLimit.*scancel", text.splitlines()[-1])


def test_the_job_for_kubernetes_fits_its_schema_and_pods_do_not_pile_up(tmp_path: Path) -> None:
    argv = (ROOT / "examples" / "start_on_kubernetes.sh", "render", "registry:5000/farm")
    status, text = run_with_stand_ins(tmp_path, {"kubectl": '[ "$1" = get ] || /bin/cat'}, *argv)
    job = yaml.safe_load(text)
    assert (status, job["spec"]["parallelism"]) == (0, 7)
    version = kubernetes_validate.utils.latest_version()
    kubernetes_validate.validate(job, version, strict=True)
    job["spec"]["template"]["spec"]["hostNetwrok"] = True
    with pytest.raises(kubernetes_validate.ValidationError):
        kubernetes_validate.validate(job, version, strict=True)
    assert run_with_stand_ins(tmp_path, {"kubectl": "echo pod/waiting"}, *argv)[0] == 75
