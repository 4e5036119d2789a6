"""The wheel in an environment of its own, as pipx and the line of `/get` install it."""

import io
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import Image

from tests.integration.farm.studio import NO_VIDEO
from tests.integration.windows.farms.machines import (
    GATE,
    HOME,
    NAMES,
    Machine,
    eventually,
    on_windows,
    processes,
    run,
)
from tests.integration.windows.wine import (
    BLENDERS_PYTHON,
    LIMIT_S,
    PYTHON,
    WITH_BLENDER,
    on_drive_z,
)

SCRIPTS = rf"{HOME}\.flamenco-p2p\Scripts"
PROJECT = rf"{HOME}\Mes scènes"
BLENDER = "embedded_blender"
SAVE_WITH_ABSOLUTE_PATHS = (
    "import bpy, os, sys; bpy.ops.wm.open_mainfile(filepath=sys.argv[1]); "
    "bpy.ops.file.make_paths_absolute(); "
    "bpy.ops.wm.save_as_mainfile(filepath='C:/absolute.blend'); os._exit(0)"
)
HOLD = """
import contextlib, sys, time
held = []
for path in sys.argv[1:]:
    with contextlib.suppress(FileNotFoundError):  # the node replaces previews meanwhile
        held.append(open(path))
print(any(one.name.endswith(".blend") for one in held), len(held) > 1, flush=True)
time.sleep(3600)
"""
SAVE_ITEM = "import sys; open(sys.argv[-1] + '.txt', 'wb').write(sys.argv[-2].encode())"

# The last test locks the farm.
pytestmark = [pytest.mark.timeout(2 * LIMIT_S), pytest.mark.in_order]


@pytest.fixture(scope="module")
def installed(windows, wheel: Path, shot) -> Iterator[Machine]:
    venv = ("-m", "venv", "--system-site-packages", "--without-pip", rf"{HOME}\.flamenco-p2p")
    run(windows.start, PYTHON, *venv)
    pip = (rf"{SCRIPTS}\python.exe", "-m", "pip", "install", "--no-index", "--no-compile")
    run(windows.start, *pip, f"{on_drive_z(wheel)}[embedded]")
    shutil.copytree(shot.project, windows.file(PROJECT))
    windows.variables |= WITH_BLENDER
    machine = on_windows(windows, rf"{SCRIPTS}\flamenco-p2p.exe")
    machine.start("--name", "pc")
    yield machine
    machine.stop()
    eventually(lambda: not processes(windows, "python"))


@pytest.fixture(scope="module")
def with_listed_drives(installed: Machine, windows) -> None:
    """Restart Windows with its slow mount manager, for this test and all later ones."""
    installed.stop()
    eventually(lambda: not processes(windows, "python"))
    windows.shut_down()
    windows.boot(lists_drives=True)
    installed.start("--name", "pc")


@pytest.fixture
def pc(installed: Machine) -> Iterator[Machine]:
    before = len(installed.log())
    yield installed
    assert "Traceback" not in (log := installed.log()[before:]), log


@pytest.fixture
def gate(windows) -> Iterator[Path]:
    (folder := windows.file(GATE)).mkdir()
    yield folder
    shutil.rmtree(folder, ignore_errors=True)


def render_up_to(gate: Path, pc: Machine, name: str) -> None:
    pc.run("submit", rf"{PROJECT}\gated.blend", "--name", name, "--output", rf"C:\{name}")
    eventually((gate / "reached").exists)


def wait_for_video(folder: Path) -> None:
    eventually(lambda: any(folder.rglob("[!.]*.mp4")))
    eventually(lambda: len([*folder.rglob("*.png")]) >= 3)


def test_frames_and_video_arrive_beside_the_scene(pc, windows, shot) -> None:
    pc.run("submit", rf"{PROJECT}\shot.blend", "--output", "//render", "--wait")
    shot.check(windows.file(rf"{PROJECT}\render"))


def test_a_job_with_a_reserved_name_arrives_in_a_deep_folder(pc, windows, shot) -> None:
    deep = "C:" + r"\a folder with a long name" * 11
    pc.run("submit", rf"{PROJECT}\shot.blend", "--name", "CON", "--output", deep, "--wait")
    shot.check(windows.file(deep))
    assert not [*windows.file(deep).rglob("CON")]


def test_each_camera_of_a_folder_is_rendered_again_after_a_change(pc, windows, shot) -> None:
    project = rf"{HOME}\Film é"
    folder = shutil.copytree(shot.project, windows.file(project))
    shots, each = f"{project}\\shots\\", ("--each", "camera=all", *NO_VIDEO)
    pc.run("submit", shots, *each, "--output", r"C:\Film", "--wait")
    results = windows.file("C:/Film/held")
    frames = {one.name: len([*one.rglob("*.png")]) for one in results.iterdir()}
    assert frames == {"_CON": 4, "a_ _木___": 4}
    job = next(one for one in pc.get("/api/v3/jobs")["jobs"] if NAMES[1] in one["name"])
    assert pc.get(f"/api/p2p/v1/jobs/{job['id']}")["holds"]["copied"]

    changed = ("submit", shots.swapcase(), *each, "--output", "c:/film/", "--changed", "--paused")
    Image.new("RGB", (9, 9), "red").save(folder / "Texturen ä" / "木目.png")
    assert len(pc.post(f"/api/p2p/v1/jobs/{job['id']}/render-again")["job_ids"]) == 1
    said = pc.run(*changed)
    assert "木目.png changed" in said
    assert "1 job" in said
    assert "up to date" in pc.run(*changed)


def test_a_script_saves_a_file_for_each_item(pc, windows) -> None:
    windows.file(script := rf"{PROJECT}\étape.py").write_text(SAVE_ITEM)
    options = ("--script", script, *(f"--item={one}" for one in NAMES), "--output", r"C:\items")
    pc.run("submit", rf"{PROJECT}\shot.blend", *options, "--wait")
    saved = {one.read_text("utf-8") for one in windows.file("C:/items").rglob("*.txt")}
    assert saved == {*NAMES}


def test_cancel_ends_blender_and_the_job_can_go_on(pc, windows, shot, gate: Path) -> None:
    render_up_to(gate, pc, "canceled")
    holding = [
        one
        for one in processes(windows, BLENDER)
        if any(file.path.endswith("gated.blend") for file in one.open_files())
    ]
    assert holding
    pc.run("cancel", "canceled")
    eventually(lambda: not set(holding) & set(processes(windows, BLENDER)))
    shutil.rmtree(gate)
    pc.run("requeue", "canceled")
    wait_for_video(windows.file("C:/canceled"))
    shot.check(windows.file("C:/canceled"))


def test_a_killed_node_finishes_its_job_after_a_restart(pc, windows, shot, gate: Path) -> None:
    render_up_to(gate, pc, "killed")
    blenders = set(processes(windows, BLENDER))
    max(processes(windows, "flamenco-p2p.exe"), key=lambda one: one.memory_info().rss).kill()
    pc.node.wait(LIMIT_S)
    pc.start("--name", "pc")
    eventually(lambda: not blenders & set(processes(windows, BLENDER)))
    shutil.rmtree(gate)
    wait_for_video(windows.file("C:/killed"))
    shot.check(windows.file("C:/killed"))


def test_a_job_is_deleted_while_its_files_are_open(pc, windows, shot, gate: Path) -> None:
    render_up_to(gate, pc, "deleted")
    files = [*pc.data_dir.rglob("gated.blend"), *pc.data_dir.glob("job-files/**/*.*")]
    output = io.BytesIO()
    scanner = windows.start(PYTHON, "-c", HOLD, *map(on_drive_z, files), output=output)
    try:
        eventually(lambda: b"\n" in output.getvalue())
        assert output.getvalue().startswith(b"True True")
        pc.run("delete", "deleted", "--for-good", "--lose-results", "--yes")
        eventually(lambda: pc.status_of("deleted") is None)
        pc.run("submit", rf"{PROJECT}\shot.blend", "--output", r"C:\next", "--wait")
    finally:
        scanner.kill()
        scanner.wait()
    shot.check(windows.file("C:/next"))


def test_linux_gets_frames_under_a_name_that_windows_cannot_hold(pc, linux, shot, tmp_path) -> None:
    linux.start("--name", "laptop", "--no-worker", "--join", pc.url.removeprefix("http://"))
    name, project = "sh010: why? a|b", tmp_path.joinpath("aux", *["a long name."] * 22)
    shutil.copytree(shot.project, project)
    linux.run("submit", project / "shot.blend", "--name", name, "--output", "out", "--wait")
    shot.check(tmp_path / "out" / name)
    linux.run("leave", "--yes")


@pytest.mark.usefixtures("with_listed_drives")
def test_a_scene_on_a_share_renders_to_another_drive(pc, windows, shot, tmp_path: Path) -> None:
    shutil.copytree(shot.project, windows.file(r"\\nas\projects\film"))
    windows.file("F:").symlink_to(tmp_path)
    pc.run("submit", r"\\nas\projects\film\shot.blend", "--output", r"f:\Out", "--wait")
    shot.check(tmp_path / "Out")


@pytest.mark.usefixtures("with_listed_drives")
def test_a_path_in_another_case_renders_to_a_share(pc, windows, shot) -> None:
    windows.file(r"\\nas\renders").mkdir(parents=True)
    pc.run("submit", rf"{PROJECT}\shot.blend".swapcase(), "--output", r"\\nas\renders\a", "--wait")
    shot.check(windows.file(r"\\nas\renders\a"))


@pytest.mark.usefixtures("with_listed_drives")
def test_linux_renders_for_windows_in_a_locked_farm(pc, linux, windows, shot) -> None:
    linux.start("--name", "box", "--join", pc.url.removeprefix("http://"))
    pc.run("lock", "--yes")
    linux.run("worker", "pc", "sleep")
    run(windows.start, BLENDERS_PYTHON, "-c", SAVE_WITH_ABSOLUTE_PATHS, rf"{PROJECT}\shot.blend")
    said = pc.run("submit", r"C:\absolute.blend", "--output", r"C:\from box", "--wait")
    shot.check(windows.file("C:/from box"))
    tasks = linux.run("tasks", "last").split()
    assert ("box" in tasks, "pc" in tasks) == (True, False), said
