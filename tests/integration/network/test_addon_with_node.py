"""Machines without Internet and Python, which have only Blender and the add-on with its node."""

import json
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from downloads import linux
from downloads.program import build_wheel
from flamenco_p2p import __version__
from flamenco_p2p.distribution.archives import write_addon_with_node
from tests.integration.network.lab.bare import BareMachine, install_as_pipx_does, pipx_node
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.namespaces import ROOT, in_the_machines_network
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.test_get import SCENE

UPDATE = "/api/p2p/v1/update"


def with_blender(machine: Machine, home: Path, *hidden: Path) -> tuple[BareMachine, str]:
    """Return a machine with the scripts of an artist, and its Blender, which is not on its PATH."""
    bare, blender = BareMachine(machine, home, hidden), Path(shutil.which("blender"))
    machine.hidden = [one for one in machine.hidden if not blender.is_relative_to(one)]
    shutil.copytree(
        ROOT / "tests/integration/addon/blender", home.with_name("steps"), dirs_exist_ok=True
    )
    return bare, str(blender)


def download(studio: Studio, visitor: Machine, node: Machine, path: str) -> bytes:
    head = f"GET {path} HTTP/1.0\r\nHost: {node.address}:{PORT}\r\nUser-Agent: X11; Linux x86_64"
    with studio.lan.connect(visitor.number, node.address, PORT, 200) as connection:
        connection.sendall(f"{head}\r\n\r\n".encode())
        with connection.makefile("rb") as answer:
            return answer.read().partition(b"\r\n\r\n")[2]


@pytest.fixture
def display() -> Iterator[str]:
    command = ("Xvfb", "-displayfd", "1", "-screen", "0", "1280x900x24")
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        yield f":{server.stdout.readline().strip()}"
        server.terminate()


@pytest.mark.real_blender
def test_five_clicks_lead_from_get_to_a_machine_that_renders_without_blenders_window(
    make_studio: Callable[..., Studio], tmp_path: Path, display: str
) -> None:
    studio = make_studio(2)
    anna, bert = studio.machines
    (shots := tmp_path / "shots").mkdir()
    pipx_node(anna, tmp_path / "pipx", "--no-discovery")  # so the add-on has to name the farm
    desktop, blender = with_blender(bert, tmp_path / "home", tmp_path / "pipx", shots)
    scene = SCENE.format(shots / "shot.blend")
    subprocess.run((blender, "-b", "--python-expr", scene), check=True, capture_output=True)
    studio.wait_one_farm([anna])

    link = re.findall(
        r'href="([^"]+)"[^>]* download', download(studio, bert, anna, "/get").decode()
    )
    (addon := desktop.home / Path(link[0]).name).write_bytes(download(studio, bert, anna, link[0]))
    desktop.environ |= {"DISPLAY": display, "LIBGL_ALWAYS_SOFTWARE": "1", "GALLIVM_PERF": "nopt"}
    desktop.environ |= {} if "SCREENSHOTS" in os.environ else {"LP_NO_RAST": "1"}
    desktop.environ["TMPDIR"] = str(tmp_path)
    script, result = tmp_path / "steps/first_clicks_in_a_window.py", tmp_path / "seen.json"
    window = "-p 0 0 1280 900 --enable-event-simulate"
    output = desktop.run(f"{blender} {window} --python {script} -- {addon} {result}", 600)
    assert result.exists(), output
    seen = json.loads(result.read_text())
    assert seen["error"] == ""
    assert seen["clicks"] == ["drop", "OK", "Render Farm", "Add This Machine to the Farm"]
    assert "flamenco_p2p.start_node" in seen["popover"]
    assert "start_at_login" in seen["popover"]
    assert seen["Add This Machine to the Farm"] < 0.1

    shutil.rmtree(desktop.home / ".config/blender")
    studio.wait_one_farm()
    anna.run("submit", str(shots / "shot.blend"), "--frames", "1", "--wait")
    assert len([*shots.rglob("*.png")]) == 1


@pytest.mark.blender
@pytest.mark.timeout(6 * LONG_S)
def test_two_machines_render_together_are_updated_and_leave_only_frames_and_scenes(
    make_studio: Callable[..., Studio], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("UV_PYTHON_DOWNLOADS", "never")
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)  # packages come from their registry
    for name in ("build", "gate", "temporary"):
        (tmp_path / name).mkdir()
    with in_the_machines_network():
        wheel = build_wheel(tmp_path / "build")
        ((program, _),) = linux.build(wheel, tmp_path / "build", __version__)
    write_addon_with_node(program, addon := tmp_path / "addon.zip")
    studio = make_studio(3)
    anna, bert, carl = studio.machines
    desktops = {one: with_blender(one, tmp_path / f"of {one.name}") for one in (anna, bert)}

    def in_blender(machine: Machine, *steps: str) -> str:
        desktop, blender = desktops[machine]
        desktop.environ |= {"XDG_CURRENT_DESKTOP": "XFCE", "TMPDIR": str(tmp_path / "temporary")}
        script = ("--python-exit-code", "1", "--python", str(tmp_path / "steps/with_its_node.py"))
        return desktop.run(shlex.join((blender, "-b", *script, "--", *steps)))

    def files_of(machine: Machine) -> list[str]:
        home = desktops[machine][0].home
        paths = (one for one in home.rglob("*") if one.is_symlink() or not one.is_dir())
        names = (one.relative_to(home).as_posix() for one in paths)
        return sorted(
            one for one in names if not re.match(r"\.config/(blender|pulse)|\.cache/thumb", one)
        )

    in_blender(anna, f"install={addon}", "click")
    in_blender(bert, f"install={addon}", "start")
    assert ".config/autostart/flamenco-p2p.desktop" in files_of(anna)
    assert ".config/autostart/flamenco-p2p.desktop" not in files_of(bert)  # a script has no box
    studio.wait_one_farm([anna, bert])
    home = desktops[anna][0].home
    in_blender(anna, f"wait_for_two={tmp_path / 'gate'}", f"render={home / 'shot.blend'}")
    studio.wait(lambda: len([*home.glob("frames/*.png")]) == 2, "the frames arrive", LONG_S)
    assert {one.name for one in (tmp_path / "gate").iterdir()} == {"anna", "bert"}

    package = install_as_pipx_does(tmp_path / "pipx")
    (package / "_version.py").write_text("__version__ = '9.0.0'\n")
    pipx_node(carl, tmp_path / "pipx")
    studio.wait(lambda: carl.get(UPDATE)["offer"], "the new version is offered")
    carl.ask("PATCH", "/api/p2p/v1/settings", {"update_trial": "2s"})
    carl.ask("POST", UPDATE, {})

    def are_updated() -> bool:
        machines = carl.get(UPDATE)["machines"]
        return [(one["version"], one["state"]) for one in machines] == [("9.0.0", "current")] * 3

    studio.wait(are_updated, "all are updated", 2 * LONG_S)  # the canary, then the other

    desktops[bert][0].run("~/.local/bin/flamenco-p2p stop")
    in_blender(bert, "start")  # as after a reboot, with an add-on that is older by now
    studio.wait(are_updated, "bert is back with the new version")
    in_blender(anna, "remove")
    frames = [f"frames/{frame:04}.png" for frame in (1, 2)]
    left = [one for one in files_of(anna) if not one.endswith((".mp4", ".blend1"))]
    assert left == [*frames, "shot.blend"]
    studio.wait(lambda: {*carl.cluster().roles} == {"bert", "carl"}, "anna has left")


@pytest.mark.blender
@pytest.mark.parametrize("start", ["first click", "next login", "second click"])
def test_an_addon_that_was_passed_on_joins_the_machine_that_was_visited(
    make_studio: Callable[..., Studio], tmp_path: Path, start: str
) -> None:
    """Only carl has the download, and only anna can be dialled. Nobody announces the farm."""
    studio = make_studio(3)
    anna, bert, carl = studio.machines
    for machine in (bert, carl):
        studio.lan.firewall(machine.number)
    own_copy = install_as_pipx_does(tmp_path / "without") / "distribution/own_copy.py"
    source = own_copy.read_text()
    own_copy.unlink()  # it may be a link into a cache
    own_copy.write_text(f"{source}\ncan_be_copied = lambda: False\n")
    pipx_node(anna, tmp_path / "without", "--no-discovery")
    studio.wait_one_farm([anna])
    pipx_node(carl, tmp_path / "pipx", "--no-discovery", "--join", anna.address)
    studio.wait_one_farm([anna, carl])

    def links() -> list[str]:
        return re.findall(
            r'"(/get/[^"]+-addon.zip)"', download(studio, bert, anna, "/get").decode()
        )

    desktop, blender = with_blender(bert, tmp_path / "home")
    desktop.environ |= {"XDG_CURRENT_DESKTOP": "XFCE", "TMPDIR": str(tmp_path)}
    (link,) = studio.wait(links, "anna offers carl's download")
    (addon := tmp_path / "addon.zip").write_bytes(download(studio, bert, anna, link))
    script = tmp_path / "steps/with_its_node.py"
    in_blender = f"{blender} -b --python-exit-code 1 --python {script} --"
    if start != "first click":
        studio.lan.isolate(bert.number)
    desktop.run(f"{in_blender} install={addon} click")
    if start != "first click":
        desktop.run("~/.local/bin/flamenco-p2p stop")
        studio.lan.heal()
    if start == "next login":
        entry = (desktop.home / ".config/autostart/flamenco-p2p.desktop").read_text()
        (command,) = re.findall(r"(?m)^Exec=(.*)", entry)
        desktop.run(f"{command} >/dev/null 2>&1 &")
    if start == "second click":
        desktop.run(f"{in_blender} click")
    studio.wait(lambda: "bert" in anna.cluster().online, "bert joins", LONG_S)
    if start == "first click":
        desktop.run(f"{in_blender} remove")
        studio.wait(lambda: "bert" not in anna.cluster().online, "bert has left")
