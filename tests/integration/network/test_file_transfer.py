"""Projects render correctly on machines without their files, and the frames are delivered."""

import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import Image

from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.support.embedded import EMBEDDED_BLENDER
from tests.support.projects.blenders import NEW, OLD, make

SCENE = "Projekt Größe 1/shots/sh 010/shot.blend"
TEXTURE = "Projekt Größe 1/tex/relative.png"
OTHER_TEXTURE = "Projekt Größe 1/tex/udim.1001.png"
FRAME = 2
PASS = f"seen_{FRAME:04}.png"


class Artist:
    """An artist at a machine with a private disk. `manager`: options that name a node."""

    def __init__(self, studio: Studio, machine: Machine, *manager: str) -> None:
        self.studio = studio
        self.machine = machine
        self.manager = manager
        self.disk = studio.folder / f"disk of {machine.name}"
        self.disk.mkdir()
        for other in studio.others(machine):
            other.hidden.append(self.disk)

    def run_command(self, command: str, *words: str) -> str:
        """Run a command; return its output."""
        return self.machine.run(command, *self.manager, *words)

    def submit_frame(self, output: str) -> str:
        """Submit a frame, overwrite a texture at once, and wait for the frame."""
        scene = str(self.disk / SCENE)
        job = ("--frames", str(FRAME), "--output", output, "--name", self.machine.name)
        with self.machine.command(
            "submit", *self.manager, scene, *job, "--paused", "--wait"
        ) as waiting:
            self.studio.wait(lambda: "is submitted" in waiting.output, "it is accepted", LONG_S)
            shutil.copyfile(self.disk / OTHER_TEXTURE, self.disk / TEXTURE)
            self.run_command("resume", self.machine.name)
            return waiting.wait_output(LONG_S)


@pytest.fixture(scope="module")
def artists(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Artist]]:
    """Return two artists by their Blender: one at a node, one at a machine without a node.

    Two other machines render.
    """
    with Studio(tmp_path_factory.mktemp("farm"), 4) as studio:
        laptop, *rendering, without_node = studio.machines
        address = f"http://{laptop.address}:{PORT}"
        found = {
            "installed": Artist(studio, laptop),
            NEW: Artist(studio, without_node, "--manager", address),
        }
        laptop.start()
        for machine in rendering:
            machine.start(worker=True)
        studio.wait_one_farm([laptop, *rendering])
        yield found


def rendered_here(blender: str, disk: Path) -> tuple[Path, Path]:
    """Render the frame locally; return it and the file saved by its File Output node."""
    program = ["blender"] if blender == "installed" else EMBEDDED_BLENDER
    wanted = ["-b", str(disk / SCENE), "-o", str(disk / "here_####"), "-F", "PNG", "-f", str(FRAME)]
    subprocess.run([*program, *wanted], check=True, capture_output=True, timeout=LONG_S)
    return disk / f"here_{FRAME:04}.png", (disk / SCENE).with_name("passes") / PASS


@pytest.mark.parametrize("blender", [OLD, NEW])
def test_a_project_renders_identically_on_machines_without_its_files(
    artists: dict[str, Artist], blender: str
) -> None:
    artist = artists[blender]
    make(blender, artist.disk, "make_project")
    here = rendered_here(blender, artist.disk)
    output = artist.disk / "my frames"
    said = artist.submit_frame("//../../../my frames")
    assert "no folder that all machines share" not in said
    (frame,) = output.rglob(f"{FRAME:06}.png")
    saved = frame.parent / "passes" / PASS
    assert set(output.rglob("*.png")) == {frame, saved}
    assert [path.suffix for path in output.rglob("*.mp4")] == [".mp4"]
    for ours, theirs in zip(here, (frame, saved), strict=True):
        with Image.open(ours) as one, Image.open(theirs) as other:
            assert one.tobytes() == other.tobytes()
    if not artist.manager:  # without a node, the results were downloaded just now
        check_results_from_every_node(artist, frame)


def check_results_from_every_node(artist: Artist, frame: Path) -> None:
    files = json.loads(artist.run_command("files", artist.machine.name, "--json"))
    listed = next(one for one in files["results"] if one["path"].endswith(f"/{frame.name}"))
    for machine in artist.studio.machines[:3]:
        part = machine.ask("GET", listed["url"], headers={"Range": "bytes=1-3"})
        assert (part.status, part.body) == (206, b"PNG")
    again = artist.disk / "again"
    assert "3 of them are new" in artist.run_command("fetch", artist.machine.name, str(again))
    assert next(again.rglob(frame.name)).read_bytes() == frame.read_bytes()
    assert "0 of them are new" in artist.run_command("fetch", artist.machine.name, str(again))
    assert frame.name in artist.run_command("files", artist.machine.name)
    assert "of the disk" in artist.run_command("files")
