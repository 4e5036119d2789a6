"""In a shared folder, results are Blender's own, and nothing that a person has made is lost."""

import asyncio
import re
import shutil
import subprocess
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.common.results.ledger import MARKS
from flamenco_p2p.common.results.marks import has_output_mark, set_output_mark
from flamenco_p2p.common.results.staging import new_staging_name
from flamenco_p2p.farm.holds import HoldOrder
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS
from tests.support.projects.blenders import on_each_wheel, run_script
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.main_blender

SETUP = "import bpy; bpy.context.scene.render.use_overwrite = {}"
# Such a script needs a Blender of its own.
ENDS_AFTER_FRAMES = ("--python-expr", "def nothing(): pass")
EACH_WAY = pytest.mark.parametrize("more", [(), ENDS_AFTER_FRAMES], ids=["open", "alone"])


class SharedShot:
    """A scene of `make_sets` in a shared folder; it saves into `out`."""

    def __init__(self, program: BlenderProgram, folder: Path) -> None:
        self.context = RecordingContext(programs=Programs((program,)))
        self._program, self.file = program, folder / "shared" / "shot.blend"
        self.out = self.file.with_name("alone")
        (self.file.parent / MARKS).mkdir(parents=True)

    def make(self, parts: str = "") -> None:
        run_script(self._program, "make_sets", self.file, *parts.split())

    def files_of_blender_alone(self, last: int) -> dict[str, bytes]:
        argv = [*self._program.argv, *OPTIONS, self.file, "-e", str(last), "-a"]
        subprocess.run(argv, check=True, capture_output=True, timeout=300)
        files = self.files()
        shutil.rmtree(self.out)
        return files

    async def render(self, frames: str, *more: str, overwrites: bool = True) -> None:
        args = [*more, "--python-expr", SETUP.format(overwrites)]
        await self.run(*args, "--render-output", f"{self.out}/####", "--render-frame", frames)

    async def run(self, *args: str) -> None:
        command = {
            "exe": "blender", "exeArgs": " ".join(OPTIONS), "blendfile": str(self.file),
            "args": [*args],
        }  # fmt: skip
        await run_command("blender-render", command, self.context)

    def paint(self, name: str) -> bytes:
        (self.out / name).parent.mkdir(parents=True, exist_ok=True)
        Image.effect_noise((8, 8), 50).save(self.out / name, "PNG")
        return content(self.out / name)

    def files(self) -> dict[str, bytes]:
        assert not [*self.out.rglob("*.part")]
        paths = (path for path in self.out.rglob("*") if path.is_file())
        return {path.relative_to(self.out).as_posix(): content(path) for path in paths}


def content(path: Path) -> bytes:
    """Return the pixels of a picture, or else the bytes of a file."""
    if not path.read_bytes().startswith(b"\x89PNG"):
        return path.read_bytes()
    with Image.open(path) as image:
        return image.tobytes()


@pytest.fixture
async def shot(program: BlenderProgram, tmp_path: Path) -> AsyncIterator[SharedShot]:
    shot = SharedShot(program, tmp_path)
    yield shot
    await shot.context.resident_blender.close()


@pytest.mark.parametrize(
    "parts", [*on_each_wheel("stereo", "odd_nodes"), "rebuilding", "sparks script"]
)
@pytest.mark.parametrize("overwrites", [True, False])
async def test_the_folder_ends_as_after_blender_alone(
    shot: SharedShot, parts: str, overwrites: bool
) -> None:
    shot.make(parts)
    expected = shot.files_of_blender_alone(4)
    for frames in ("1", "4", "2..3"):
        await shot.render(frames, overwrites=overwrites)
    assert shot.files() == expected
    assert len(shot.context.started) == 1
    frames = {str(shot.out / name) for name in expected if name[0].isdigit()}
    assert frames <= {*shot.context.files}
    assert all(has_output_mark(str(shot.out / name)) for name in expected)
    assert not [line for line in shot.context.output() if ".part" in line]


@pytest.mark.parametrize("parts", on_each_wheel("trails"))
async def test_earlier_frames_that_are_only_rehearsed_leave_no_files(
    shot: SharedShot, parts: str
) -> None:
    shot.make(parts)
    expected = shot.files_of_blender_alone(5)
    for frames in ("3", "4", "5"):
        await shot.render(frames)
    assert shot.files() == {name: one for name, one in expected.items() if int(name[-8:-4]) > 2}


async def test_a_script_cannot_lead_the_compositors_earlier_frames_over_an_artists_file(
    shot: SharedShot,
) -> None:
    shot.make("echo leading_back")
    painted = {name: shot.paint(name) for name in ("0001.png", "0002.png")}
    await shot.render("2")
    assert shot.files()["0001.png"] == painted["0001.png"]  # it is only rehearsed
    assert painted["0002.png"] in shot.files().values()


@EACH_WAY
async def test_scripts_find_their_frame_and_all_earlier_ones(
    shot: SharedShot, more: tuple[str, ...]
) -> None:
    shot.make("reading")
    expected = shot.files_of_blender_alone(3)
    assert expected["0003.png.txt"].split() == [b"//alone/passes/", *[b"True"] * 4]
    await shot.render("1", *more)
    await shot.render("2..3", *more)
    assert shot.files() == expected


@EACH_WAY
async def test_retouched_frames_and_passes_stay_until_their_pictures_change(
    shot: SharedShot, more: tuple[str, ...]
) -> None:
    shot.make("reading")
    await shot.render("1..2", *more)
    rendered = shot.files()
    painted = {name: shot.paint(name) for name in ("0002.png", "passes/graded0001.png")}
    (shot.out / "0001.png.txt").write_bytes(b"my notes")
    await shot.render("1..2", *more)
    assert shot.files() == rendered | painted | {"0001.png.txt.old": b"my notes"}
    assert ["It is kept as" in remark for remark in shot.context.remarks].count(True) == 1

    smaller = "import bpy; bpy.context.scene.render.resolution_percentage = 50"
    await shot.render("1..2", *more, "--python-expr", smaller)
    files = shot.files()
    assert {name: files[f"{name}.old"] for name in painted} == painted
    assert all(files[name] not in (painted[name], rendered[name]) for name in painted)


@pytest.mark.posix
async def test_nothing_is_written_through_a_link(shot: SharedShot, tmp_path: Path) -> None:
    shot.make("reading")
    shot.out.mkdir()
    for name in (names := ("painting", "notes", "more notes")):
        (tmp_path / name).write_text(name)
    Image.new("RGB", (1, 1)).save(tmp_path / "painting", "PNG")
    before = {tmp_path / name: (tmp_path / name).read_bytes() for name in names}
    (shot.out / "0001.png").symlink_to(tmp_path / "painting")
    (shot.out / "0001.png.txt").symlink_to(tmp_path / "notes")
    (shot.out / "0002.png.txt").hardlink_to(tmp_path / "more notes")
    await shot.render("1..2")
    assert {path: path.read_bytes() for path in before} == before
    assert (shot.out / "0001.png.old").is_symlink()


async def test_frames_that_have_lost_their_times_are_known_by_their_content(
    shot: SharedShot,
) -> None:
    shot.make()
    await shot.render("1..2")
    rendered = shot.files()
    for name in rendered:
        (shot.out / name).touch()
    await shot.render("1..2")
    assert shot.files() == rendered


@EACH_WAY
async def test_without_overwrite_a_frame_is_skipped_until_it_is_outdated_and_never_missing(
    shot: SharedShot, more: tuple[str, ...]
) -> None:
    shot.make("watching")
    painted = shot.paint("0001.png")
    await shot.render("1", *more, overwrites=False)
    assert shot.files() == {"0001.png": painted}
    shot.context.stale_outputs = frozenset({str(shot.out / "0001.png")})
    await shot.render("1", *more, overwrites=False)
    assert "The old frame is there." in shot.context.output()
    assert shot.files()["0001.png.old"] == painted != shot.files()["0001.png"]


async def test_a_copy_of_a_held_frame_sets_a_retouch_aside(
    shot: SharedShot,
) -> None:
    shot.make("still")
    painted = {f"{frame:04}.png.old": shot.paint(f"{frame:04}.png") for frame in range(1, 7)}
    shot.context.hold_order = HoldOrder(round="", frames=((1, 6),), known=0, is_checked=True)
    await shot.render("1..6")
    assert shot.context.holds.copied
    assert painted.items() < shot.files().items()
    assert {str(shot.out / name.removesuffix(".old")) for name in painted} < {*shot.context.files}


async def test_a_frame_that_nobody_has_asked_for_does_not_reach_the_folder(
    shot: SharedShot,
) -> None:
    shot.make("clears_all_handlers")
    painted = shot.paint("0003.png")
    await shot.render("1")
    await shot.render("2")
    assert any("safe mode" in line for line in shot.context.lines)
    assert shot.files()["0003.png"] == painted
    assert len(shot.files()) == 5


@pytest.mark.each_wheel
@pytest.mark.parametrize("overwrites", [True, False])
async def test_a_script_that_renders_a_still_or_saves_an_image_overwrites_no_painting(
    shot: SharedShot, overwrites: bool
) -> None:
    shot.make()
    painted = {f"{name}.old": shot.paint(name) for name in ("still.png", "saved.png")}
    script = f"""{SETUP.format(overwrites)}
bpy.context.scene.render.filepath = "//alone/still"
bpy.ops.render.render(write_still=True)
bpy.data.images["Render Result"].save_render(bpy.path.abspath("//alone/saved.png"))
"""
    for _ in range(2):
        await shot.run("--python-expr", script)
    files = shot.files()
    assert {name: files[name] for name in files if ".old" in name} == painted
    assert files["still.png"] == files["saved.png"]


async def test_a_file_that_a_script_saves_during_a_render_has_the_artists_paths(
    shot: SharedShot,
) -> None:
    shot.make()
    copy = shot.file.with_name("copy.blend")
    script = f"""import bpy
def save(*_): bpy.ops.wm.save_as_mainfile(filepath={str(copy)!r}, copy=True, compress=False)
bpy.app.handlers.render_write.append(save)
"""
    await shot.render("1..2", "--python-expr", script)
    assert b"//alone/passes/" in copy.read_bytes()
    assert not re.search(re.escape(bytes(shot.out)) + rb"[^\0]*\.part", copy.read_bytes())
    assert all(has_output_mark(str(shot.out / name)) for name in shot.files())


async def test_the_next_attempt_deletes_what_a_killed_one_has_left(shot: SharedShot) -> None:
    shot.make()
    (left := shot.out / f"{new_staging_name('task')}0").mkdir(parents=True)
    (left / "0001.png").write_text("half")
    await shot.render("1")
    assert sorted(shot.files()) == ["0001.png", "passes/graded0001.png"]


async def test_a_folder_in_the_place_of_a_pass_fails_the_task_and_stays(shot: SharedShot) -> None:
    shot.make()
    painted = shot.paint("passes/graded0001.png/mine.png")
    with pytest.raises(CommandFailed, match=r"could not write .*graded0001\.png"):
        await shot.render("1")
    assert shot.files()["passes/graded0001.png/mine.png"] == painted


@EACH_WAY
async def test_a_frame_that_a_power_failure_has_damaged_is_not_skipped(
    shot: SharedShot, more: tuple[str, ...]
) -> None:
    shot.make()
    await shot.render("1", *more, overwrites=False)
    rendered, frame = shot.files(), shot.out / "0001.png"
    frame.write_bytes(frame.read_bytes()[:100])
    await asyncio.to_thread(set_output_mark, str(frame))
    with suppress(CommandFailed):  # the farm tries again
        await shot.render("1", *more, overwrites=False)
    await shot.render("1", *more, overwrites=False)
    (shot.out / "0001.png.unfinished").unlink()
    assert shot.files() == rendered
