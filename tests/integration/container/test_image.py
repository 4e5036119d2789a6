"""The image of `examples/Dockerfile` works in a farm: with Compose, alone, and in a pod."""

import json
import re
import shutil
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
import yaml
from PIL import Image

from flamenco_p2p import __version__
from flamenco_p2p.bundled_files import example_scene
from tests.integration.container.podman import Podman
from tests.integration.container.server import COMPOSE_FILE, CONTAINER, IMAGE, Server
from tests.integration.farm.test_on_demand import run_with_stand_ins
from tests.integration.farm.test_programs_from_neighbours import job_for, portable_blender
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.namespaces import ROOT, run
from tests.integration.network.lab.scripted_jobs import P2P
from tests.integration.network.lab.studio import LONG_S, Studio

pytestmark = [pytest.mark.linux, pytest.mark.timeout(2400)]  # the first test builds the image

OLDER_IMAGE = f"""
FROM {IMAGE}
USER root
RUN echo '__version__ = "0.4.9"' >"$(echo /opt/farm/lib/*/site-packages/flamenco_p2p/_version.py)"
USER 1000:1000
"""
SMALL = ("--frames", "1", "--override", "samples=1", "--override", "size=10%")
USER = 1234


def other_node(studio: Studio, anna: Machine) -> Any:
    """Return the only other node that Anna's machine knows, once it is online."""

    def online() -> Any:
        others = [one for one in anna.get(f"{P2P}/cluster")["nodes"] if one["name"] != anna.name]
        return len(others) == 1 and others[0]["online"] and others[0]

    return studio.wait(online, "exactly one other node is in the farm")


def workers(anna: Machine) -> list[Any]:
    listed = anna.get("/api/v3/worker-mgt/workers")["workers"]
    return [anna.get(f"/api/v3/worker-mgt/workers/{one['id']}") for one in listed]


def blenders(anna: Machine) -> set[tuple[str, str]]:
    """Return the series and the kind of each Blender of the farm's workers."""
    found = (blender for one in workers(anna) for blender in one.get("blenders", ()))
    return {(one["version"].rpartition(".")[0], one["kind"]) for one in found}


def update_state(anna: Machine, name: str) -> tuple[str, str]:
    rows = anna.get(f"{P2P}/update")["machines"]
    return next(((one["state"], one["text"]) for one in rows if one["name"] == name), ("off", ""))


def render_a_frame(studio: Studio, anna: Machine) -> None:
    """Check that a frame arrives on Anna's machine, which does not render."""
    (folder := studio.folder / uuid4().hex).mkdir()
    scene = shutil.copy(example_scene(), folder)
    with anna.command("submit", str(scene), "--wait", "--output", str(folder), *SMALL) as submit:
        submit.wait_output(LONG_S)
    (frame,) = folder.rglob("*.png")
    with Image.open(frame) as picture:
        darkest, brightest = picture.convert("L").getextrema()
    assert darkest < brightest


def test_a_server_renders_manages_and_stays_the_same_machine_with_a_new_image(
    studio: Studio, anna: Machine, server: Server, podman: Podman, tmp_path: Path
) -> None:
    (older := tmp_path / "older").mkdir()
    (older / "Dockerfile").write_text(OLDER_IMAGE)
    podman.run("tag", IMAGE, "newer")
    podman.build(IMAGE, older / "Dockerfile", older)
    try:
        server.set_variables(NODE_NAME="nas")
        server.up()
    finally:
        podman.run("tag", "newer", IMAGE)
    studio.wait(server.is_healthy, "the node is healthy")
    studio.wait(lambda: update_state(anna, "nas")[0] == "by-hand", "the farm asks for an image")
    (before,) = (one for one in anna.get(f"{P2P}/cluster")["nodes"] if one["name"] == "nas")
    assert (before["version"], before["online"]) == ("0.4.9", False)
    at = f"http://{studio.machines[-1].address}:{PORT}"
    listed = ("exec", "-T", "node", "flamenco-p2p", "workers", "--json")
    (worker,) = studio.wait(
        lambda: json.loads(server.compose(*listed))["workers"], "it has a worker"
    )
    assert f"needs the image of version {__version__}." in update_state(anna, "nas")[1]
    with anna.command("update", "--from", anna.name) as update:
        assert "No machine can be updated" in update.wait_output(status=2)

    server.up()  # Compose notices the new image
    studio.wait(lambda: update_state(anna, "nas")[1] == "is up to date", "it has Anna's build")
    assert other_node(studio, anna)["id"] == before["id"]
    render_a_frame(studio, anna)
    assert [one["id"] for one in workers(anna)] == [worker["id"]]
    assert blenders(anna) == {("5.2", "embedded")}

    studio.wait(lambda: "1 done" in anna.run("status"), "the job is delivered")
    studio.wait(lambda: anna.cluster().lag == 0, "the server has all changes")
    anna.stop()
    status = ("exec", "-T", "node", "flamenco-p2p", "status")
    studio.wait(lambda: "Manager: nas" in server.compose(*status), "the server manages the farm")
    assert "1 done" in server.compose(*status)
    assert "1 done" in anna.run("status", "--manager", at)
    server.compose("stop")
    assert server.exit_status() == 0
    assert "The node has stopped." in server.output()


def test_a_bridged_server_calls_back_and_keeps_its_files_as_a_user_of_the_host(
    studio: Studio, anna: Machine, server: Server, tmp_path: Path
) -> None:
    (folder := tmp_path / "volume").mkdir()
    shutil.chown(folder, USER, USER)
    anna.run("lock", "--yes")
    link = anna.run("links", "add", "server", "--role", "everything").split()[0]
    server.set_variables(
        NODE_NETWORK="bridge", NODE_USER=f"{USER}:{USER}", NODE_DATA=folder,
        FLAMENCO_P2P_JOIN=anna.address, FLAMENCO_P2P_CODE=link,
    )  # fmt: skip
    server.up()
    before = other_node(studio, anna)
    render_a_frame(studio, anna)
    studio.wait(lambda: other_node(studio, anna).get("relayed"), "the server calls back")

    server.compose("down")
    assert {one.lstat().st_uid for one in folder.rglob("*")} == {USER}
    studio.wait(lambda: anna.cluster().online == {anna.name}, "the server is off")
    anna.run("links", "revoke", "server")
    server.up()
    assert other_node(studio, anna)["id"] == before["id"]


def test_a_server_copies_the_blender_that_a_job_needs(
    studio: Studio, server: Server, tmp_path: Path
) -> None:
    anna = studio.machines[0]
    anna.environ["FLAMENCO_P2P_BLENDERS"] = portable_blender(tmp_path / "blender", "91.1")
    studio.start([anna])
    server.up()
    other_node(studio, anna)
    anna.ask("POST", "/api/v3/jobs", job_for("91.1")).json()
    studio.wait(lambda: ("91.1", "copied") in blenders(anna), "the server has Anna's Blender")


def test_a_node_that_hangs_is_not_healthy(studio: Studio, server: Server) -> None:
    server.up()
    studio.wait(server.is_healthy, "the node is healthy")
    node = "$(cat /proc/1/task/1/children)"
    server.podman("exec", CONTAINER, "sh", "-c", f"kill -STOP {node}")
    assert not server.is_healthy()


def test_a_folder_of_another_user_is_refused_with_a_remedy(server: Server, tmp_path: Path) -> None:
    (folder := tmp_path / "volume").mkdir()
    lasting = ("--env=FLAMENCO_P2P_TEMPORARY=false", f"--volume={folder}:/data")
    server.podman("run", "-d", "--name=nas", "--network=host", *lasting, IMAGE)
    assert server.exit_status("nas") == 2
    assert "chown -R 1000" in server.output("nas")


def test_compose_accepts_the_lines_for_graphics_cards(compose: Path, tmp_path: Path) -> None:
    switched_on = re.sub(r"(?m)^    # (?=[a-z_]+:| )", "    ", COMPOSE_FILE.read_text())
    (file := tmp_path / "compose.yaml").write_text(switched_on)
    node = yaml.safe_load(run(str(compose), "--file", str(file), "config"))["services"]["node"]
    assert node["runtime"] == "nvidia"
    assert node["deploy"]["resources"]["reservations"]["devices"][0]["driver"] == "nvidia"
    assert "/dev/kfd" in [one["source"] for one in node["devices"]]


def test_the_image_alone_is_a_temporary_node(studio: Studio, anna: Machine, server: Server) -> None:
    server.podman("run", "-d", "--name=cloud", "--network=host", IMAGE, "--join", anna.address)
    assert other_node(studio, anna)["temporary"]
    server.podman("stop", "--time=120", "cloud")
    assert server.exit_status("cloud") == 0


def test_the_pod_of_the_example_for_kubernetes_renders(
    studio: Studio, anna: Machine, server: Server, tmp_path: Path
) -> None:
    script = ROOT / "examples" / "start_on_kubernetes.sh"
    kubectl = {"kubectl": '[ "$1" = get ] || /bin/cat'}
    _, job = run_with_stand_ins(tmp_path, kubectl, script, "render", IMAGE, join=anna.address)
    # Podman knows no Jobs, so the test makes the pod as Kubernetes would.
    pod = {"apiVersion": "v1", "kind": "Pod", **yaml.safe_load(job)["spec"]["template"]}
    pod["metadata"]["name"] = "pod"
    pod["spec"]["containers"][0]["imagePullPolicy"] = "Never"
    server.podman("kube", "play", "-", stdin=yaml.safe_dump(pod))
    assert other_node(studio, anna)["temporary"]
    render_a_frame(studio, anna)
    server.podman("stop", "--time=120", "pod-node")
    assert server.exit_status("pod-node") == 0


def test_secrets_beside_the_source_do_not_reach_the_build(podman: Podman, tmp_path: Path) -> None:
    secrets = (
        ".env", "link.txt", ".git/config", "downloads/key.p12", "examples/.env",
        "examples/link.txt", "examples/compose.yaml", "examples/data/node/node.json",
        "src/flamenco_p2p/.env",
    )  # fmt: skip
    for name in (*secrets, "src/flamenco_p2p/node.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    shutil.copy(ROOT / ".dockerignore", tmp_path)
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nCOPY . /source\n")
    podman.build("context", tmp_path / "Dockerfile", tmp_path)
    find = ("--entrypoint=find", "context", "/source", "-type", "f")
    found = podman.run("run", "--rm", "--network=none", *find)
    assert found.split() == ["/source/src/flamenco_p2p/node.py"]
