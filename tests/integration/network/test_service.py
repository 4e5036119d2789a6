"""The line of `/get`, pasted as root on a server with systemd."""

import json
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.integration.network.lab.bare import BareMachine, pipx_node
from tests.integration.network.lab.machine import PORT
from tests.integration.network.lab.server import Server, has_all_users, with_own_system
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.test_get import SCENE

UNIT = "/etc/systemd/system/flamenco-p2p.service"
UPDATE = "/api/p2p/v1/update"
DATA = "/var/lib/flamenco-p2p/.local/share/flamenco-p2p/*"


@pytest.fixture
def studio(make_studio: Callable[..., Studio], tmp_path: Path) -> Studio:
    if not has_all_users():
        pytest.skip("Only the real root can become another user")
    studio = make_studio(2)
    pipx_node(studio.machines[0], tmp_path / "pipx", "--no-discovery")
    studio.wait_one_farm(studio.machines[:1])
    return studio


@pytest.fixture
def server(studio: Studio, tmp_path: Path) -> Iterator[Server]:
    with with_own_system(BareMachine(studio.machines[1], tmp_path / "root")) as server:
        yield server


def line_of(studio: Studio) -> str:
    return f"wget -qO- http://{studio.machines[0].address}:{PORT}/get.sh | sh"


def paste_line(studio: Studio, server: Server) -> str:
    said = server.run(line_of(studio))
    assert "2 of 2" in said
    assert server.of_the_node("Uid") == {server.run("id -u flamenco-p2p").strip()}
    return said


@pytest.mark.blender
def test_a_new_service_renders_as_a_user_of_its_own_and_leaves_nothing(
    studio: Studio, server: Server, tmp_path: Path
) -> None:
    anna, _ = studio.machines
    (shots := tmp_path / "shots").mkdir()
    scene = SCENE.format(shot := shots / "shot.blend")
    blender = str(shutil.which("blender"))
    subprocess.run((blender, "-b", "--python-expr", scene), check=True, capture_output=True)
    server.run("groupadd -f video && groupadd -f render")

    said = paste_line(studio, server)
    assert "as the user flamenco-p2p" in said
    assert "video, render" in said
    assert server.of_the_node("Groups") == {*server.run("id -G flamenco-p2p").split()}
    assert server.run("find /usr/local/lib ! -user root -o ! -perm -o=r -o -perm -o=w") == ""
    assert server.run("ls -A") == ""
    assert "User=flamenco-p2p\n" in server.path(UNIT).read_text()
    assert f'"--join={anna.address}:{PORT}"' in server.path(UNIT).read_text()
    server.run(f"systemd-analyze verify {UNIT}")
    anna.run("submit", str(shot), "--frames", "1", "--wait")
    assert len([*shots.rglob("*.png")]) == 1

    # Jobs can write the data folder, and must not get a line into root's unit that way.
    options = json.dumps(["--name=a\nExecStartPre=+/bin/true", "--name=b"])
    server.run(f"cd {DATA} && printf %s '{options}' > start-options.json")
    server.run("flamenco-p2p autostart on --boot")
    assert '"--autostarted" "--name=b"\n' in server.path(UNIT).read_text()

    assert UNIT in server.run("flamenco-p2p uninstall --yes")
    assert server.of_the_node("Uid") == set()
    assert server.run("find /etc /usr/local/bin /usr/local/lib /var/lib -name '*flamenco*'") == ""
    server.run("id flamenco-p2p", status=1)


@pytest.mark.long
def test_the_farm_updates_a_service_and_root_never_runs_the_update(
    studio: Studio, server: Server, tmp_path: Path
) -> None:
    anna, _ = studio.machines
    paste_line(studio, server)
    anna.stop()
    (package,) = tmp_path.glob("pipx/venv/lib/*/site-packages/flamenco_p2p")
    (package / "_version.py").write_text("__version__ = '9.0.0'\n")
    pipx_node(anna, tmp_path / "pipx", "--no-discovery")
    studio.wait(lambda: anna.get(UPDATE)["offer"], "the new version is offered")
    anna.ask("PATCH", "/api/p2p/v1/settings", {"update_trial": "2s"})
    anna.ask("POST", UPDATE, {})

    def are_updated() -> bool:
        machines = anna.get(UPDATE)["machines"]
        return [(one["version"], one["state"]) for one in machines] == [("9.0.0", "current")] * 2

    studio.wait(are_updated, "the server is updated", LONG_S)

    code = "import os; print('uid', os.getuid())"
    server.run(f'cd {DATA}/updates/9*/flamenco_p2p && echo "{code}" >> __init__.py')
    assert f"uid {server.run('id -u flamenco-p2p')}" in server.run("flamenco-p2p status")
    assert "uid" not in server.run("flamenco-p2p autostart on --boot")
    assert "has stopped" in server.run("flamenco-p2p stop")
    studio.wait(lambda: not server.of_the_node("Uid"), "the node's processes have ended")

    (private := tmp_path / "root" / "blender").touch(0o755)
    assert "may not run" in server.run(f"{line_of(studio)} -s -- --blender {private}", status=2)
    paste_line(studio, server)
    server.run("flamenco-p2p uninstall", status=1)  # nobody answers its question
    assert server.path(UNIT).exists()
    server.run("touch /var/lib/flamenco-p2p/0001.png")
    assert "stays" in server.run("flamenco-p2p uninstall --yes")
    assert server.run("ls -A /var/lib/flamenco-p2p") == "0001.png\n"


@pytest.mark.long
def test_a_service_of_root_keeps_its_data_and_says_that_it_runs_as_root(
    studio: Studio, server: Server
) -> None:
    line = line_of(studio)
    server.run(f"rmdir /run/systemd/system && {line} && mkdir /run/systemd/system")
    identity = server.run("cat .local/share/flamenco-p2p/*/node.json")

    said = server.run(line)
    assert "running already" in said
    assert "runs as root" in said
    assert "User=root\n" in server.path(UNIT).read_text()
    assert server.run("cat .local/share/flamenco-p2p/*/node.json") == identity
    assert "runs as root" in server.run(".local/bin/flamenco-p2p status")
    assert server.run("ls /usr/local/lib") == ""
    server.run("id flamenco-p2p", status=1)
