"""Settings from people and from scenes, with a real Blender where needed."""

import asyncio
import filecmp
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.new_job import default_output_root
from flamenco_p2p.common.protocol.scenes import SceneSummary
from flamenco_p2p.submit.blend.data_blocks import Blend
from flamenco_p2p.submit.job_settings import (
    opened_scene,
    parse_setting,
    running_blender,
)
from flamenco_p2p.wire.job_types import AvailableJobType
from tests.support.embedded import EMBEDDED_BLENDER
from tests.support.forked_blender import READING, forking
from tests.unit.jobtypes.in_this_process import settings_of, shipped

LINKED = {"showLinkButton": True, "description": "from the scene"}
RENDER: dict[str, Any] = {
    "name": "render",
    "settings": [
        {
            "key": "frames",
            "type": "string",
            "required": True,
            "eval": "f'{C.scene.frame_start}-{C.scene.frame_end}'",
            "evalInfo": LINKED,
        },
        {"key": "chunk_size", "type": "int32", "default": 1, "visible": "submission"},
        {"key": "render_output_root", "type": "string", "subtype": "dir_path"},
        {
            "key": "add_path_components",
            "type": "int32",
            "default": 0,
            "propargs": {"min": 0, "max": 32},
        },
        {
            "key": "render_output_path",
            "type": "string",
            "editable": False,
            "eval": "str(Path(abspath(settings.render_output_root), "
            "last_n_dir_parts(settings.add_path_components), jobname, '{timestamp}', '######'))",
        },
        {"key": "blendfile", "type": "string", "visible": "web"},
        {
            "key": "fps",
            "type": "float",
            "visible": "hidden",
            "eval": "C.scene.render.fps / C.scene.render.fps_base",
        },
        {
            "key": "image_file_extension",
            "type": "string",
            "visible": "hidden",
            "eval": "C.scene.render.file_extension",
        },
        {
            "key": "has_previews",
            "type": "bool",
            "visible": "hidden",
            "eval": "C.scene.render.image_settings.use_preview",
        },
        {"key": "engine", "type": "string", "choices": ["CYCLES", "EEVEE"], "default": "CYCLES"},
        {"key": "threshold", "type": "float", "default": 0.5, "propargs": {"max": 1}},
        {"key": "scene", "type": "string", "visible": "web", "eval": "C.scene.name"},
    ],
}
ORRERY = bundled_folder("examples") / "orrery.blend"
BLENDER = (shutil.which("blender") or "blender",)


@pytest.fixture(scope="module")
def installed() -> Iterator[tuple[str, ...]]:
    with forking(BLENDER) as argv:
        yield argv


@pytest.fixture(scope="module")
def embedded() -> Iterator[tuple[str, ...]]:
    with forking(EMBEDDED_BLENDER) as argv:
        yield argv


@pytest.fixture(params=["installed", "embedded"])
def blender(
    request: pytest.FixtureRequest, installed: tuple[str, ...], embedded: tuple[str, ...]
) -> tuple[str, ...]:
    """Return the command of each Blender, as one that starts at once."""
    return installed if request.param == "installed" else embedded


class TestSettingsAsText:
    @pytest.mark.parametrize(
        ("key", "text", "value"),
        [
            ("frames", "1-10, 20", "1-10, 20"),
            ("chunk_size", " 4 ", 4),
            ("fps", "23.976", 23.976),
            ("fps", "24", 24.0),
            ("has_previews", "Yes", True),
            ("has_previews", "off", False),
            ("engine", "EEVEE", "EEVEE"),
            ("add_path_components", "32", 32),
        ],
    )
    def test_text_becomes_the_type_of_the_setting(
        self, key: str, text: str, value: str | float | bool
    ) -> None:
        parsed = parse_setting(as_record(RENDER, AvailableJobType), key, text)
        assert (parsed, type(parsed)) == (value, type(value))

    @pytest.mark.parametrize(
        ("key", "text", "remedy"),
        [
            ("chunk_size", "two", "Use a whole number."),
            ("chunk_size", "1.5", "Use a whole number."),
            ("chunk_size", "2147483648", "Use a whole number of 32 bits."),
            ("fps", "fast", "Use a number."),
            ("fps", "nan", "Use a finite number."),
            ("has_previews", "maybe", "Use true or false."),
            ("engine", "LUX", "Choose one of: CYCLES, EEVEE."),
            ("add_path_components", "-1", "It must be at least 0."),
            ("add_path_components", "33", "It must be at most 32."),
            ("threshold", "1.01", "It must be at most 1."),
        ],
    )
    def test_an_invalid_value_is_refused_with_a_remedy(
        self, key: str, text: str, remedy: str
    ) -> None:
        with pytest.raises(Refused) as refusal:
            parse_setting(as_record(RENDER, AvailableJobType), key, text)
        assert key in refusal.value.problem
        assert refusal.value.remedy == remedy

    def test_the_error_for_an_unknown_key_lists_the_known_ones(self) -> None:
        with pytest.raises(Refused, match=r'no setting "frame"\. It has: frames, chunk_size'):
            parse_setting(as_record(RENDER, AvailableJobType), "frame", "1")

    def test_an_unknown_type_of_setting_is_refused(self) -> None:
        job_type = {"name": "odd", "settings": [{"key": "where", "type": "vector"}]}
        with pytest.raises(Refused, match="an unknown type: vector"):
            parse_setting(as_record(job_type, AvailableJobType), "where", "1")


def test_the_default_folder_for_frames_is_beside_the_file() -> None:
    assert default_output_root(Path("/film/shot.blend")) == str(Path("/film/render"))


async def evaluate_settings(*, blender_argv, blendfile: Path, **question: Any) -> Any:
    async with opened_scene(blender_argv, blendfile) as scene:
        job_type = as_record(question.pop("job_type"), AvailableJobType)
        return await scene.evaluate(job_type=job_type, **question)


async def ask(blendfile: Path, *, blender: tuple[str, ...] = BLENDER, **given: Any) -> Any:
    return await evaluate_settings(
        blender_argv=blender,
        blendfile=blendfile,
        job_type=RENDER,
        given=given,
        job_name="shot v3",
    )


@pytest.mark.blender
@pytest.mark.parametrize("has_errors", [False, True])
async def test_an_own_blender_reads_the_scene_if_that_of_the_node_fails(
    installed: tuple[str, ...], has_errors: bool
) -> None:
    async def ask_node(_: dict[str, Any]) -> bytes:
        scene = SceneSummary("Scene", True, False, ())
        answer = {
            "values": {}, "errors": {"frames": "no such name"}, "wrong_overrides": {},
            "scene": scene,
        }  # fmt: skip
        return msgspec.json.encode(answer) if has_errors else b""

    async with opened_scene(installed, ORRERY, ask_node) as scene:
        answer = await scene.evaluate(
            job_type=as_record(RENDER, AvailableJobType),
            given={"render_output_root": "/out"},
            job_name="shot",
        )
    assert answer.values["frames"] == "1-16"


@pytest.mark.blender
async def test_an_own_blender_reads_all_combinations_if_that_of_the_node_fails_midway(
    installed: tuple[str, ...],
) -> None:
    async with opened_scene(installed, ORRERY, None) as scene:
        contents = msgspec.json.encode(await scene.contents(60, lambda _: None))

    async def ask_node(request: dict[str, Any]) -> bytes:
        return contents if "contents" in request else b""

    async with opened_scene(installed, ORRERY, ask_node) as scene:
        await scene.contents(60, lambda _: None)
        for name in ("first", "second"):
            answer = await scene.evaluate(
                job_type=as_record(RENDER, AvailableJobType),
                given={"render_output_root": "/out"},
                job_name=name,
            )
            assert answer.values["frames"] == "1-16"


@pytest.mark.blender
async def test_missing_settings_come_from_the_scene(
    tmp_path: Path, blender: tuple[str, ...]
) -> None:
    film = tmp_path / "film" / "sc01"
    film.mkdir(parents=True)
    blendfile = Path(shutil.copy(ORRERY, film / "ein Würfel's.blend"))

    answer = await ask(
        blendfile,
        blender=blender,
        chunk_size=3,
        render_output_root="//../out",
        add_path_components=2,
    )

    assert answer.values == {
        "frames": "1-16",
        "chunk_size": 3,
        "render_output_root": "//../out",
        "add_path_components": 2,
        "render_output_path": str(
            tmp_path / "film/out/film/sc01" / "shot v3" / "{timestamp}" / "######"
        ),
        "blendfile": str(blendfile),
        "fps": 12.0,
        "image_file_extension": ".png",
        "has_previews": False,
        "engine": "CYCLES",
        "threshold": 0.5,
        "scene": "Scene",
    }
    assert filecmp.cmp(ORRERY, blendfile, shallow=False)


@pytest.fixture(scope="module")
def troubled(installed: tuple[str, ...], tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Create a file without camera, with a script, and with missing textures."""
    folder = tmp_path_factory.mktemp("troubled")
    (folder / "here.1001.png").touch()
    make = f"""
import bpy
scene = bpy.context.scene
scene.camera = None
text = bpy.data.texts.new("virus.py")
text.use_module = True
text.write("open({str(folder / "it ran")!r}, 'w').close()")
bpy.ops.wm.save_as_mainfile(filepath={str(folder / "troubled.blend")!r})
for name in ("gone.png", "here.<UDIM>.png", "gone.<UDIM>.png"):
    image = bpy.data.images.new(name, 1, 1)
    image.source = "TILED" if "UDIM" in name else "FILE"
    image.filepath = "//" + name
    image.use_fake_user = True
bpy.ops.wm.save_mainfile()
"""
    script = folder / "make.py"
    script.write_text(make)
    argv = [*installed, *READING, "--python-exit-code", "1", "--python", str(script)]
    subprocess.run(argv, check=True, capture_output=True, timeout=60)
    return folder


@pytest.mark.blender
async def test_a_scene_with_problems_is_read_without_running_its_scripts(
    troubled: Path, blender: tuple[str, ...]
) -> None:
    answer = await ask(troubled / "troubled.blend", blender=(*blender, "-y"))
    assert answer.scene.name == "Scene"
    assert not (troubled / "it ran").exists()


@pytest.mark.blender
async def test_the_error_for_a_bad_expression_names_the_setting(installed: tuple[str, ...]) -> None:
    job_type = {"name": "bad", "settings": [{"key": "n", "type": "int32", "eval": "C.scene.nix"}]}
    with pytest.raises(Refused, match=r'"n": AttributeError: .*nix'):
        await evaluate_settings(
            blender_argv=installed, blendfile=ORRERY, job_type=job_type, given={}, job_name="x"
        )


@pytest.mark.blender
async def test_the_error_for_an_unreadable_file_names_its_blender(
    tmp_path: Path, blender: tuple[str, ...]
) -> None:
    newer = tmp_path / "newer.blend"
    newer.write_bytes(b"BLENDER17-01v0999REND" + bytes(100))
    with pytest.raises(Refused, match=r"Open it in Blender 9\.99"):
        await ask(newer, blender=blender)


@pytest.fixture
def two_scenes(installed: tuple[str, ...], tmp_path: Path) -> Path:
    """Create a file with two different scenes."""
    file = tmp_path / "two scenes.blend"
    code = (
        "import bpy, sys; other = bpy.data.scenes.new('Zweite Szene'); other.frame_start = 5; "
        "other.frame_end = 6; other.render.fps = 30; "
        "other.render.image_settings.file_format = 'JPEG'; "
        "bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])"
    )
    say = [*installed, *READING, "--python-expr", code, "--", str(file)]
    subprocess.run(say, check=True, capture_output=True)
    return file


@pytest.mark.blender
async def test_settings_come_from_the_chosen_scene(
    two_scenes: Path, blender: tuple[str, ...]
) -> None:
    answer = await ask(two_scenes, blender=blender, scene="Zweite Szene")
    assert answer.scene.name == answer.values["scene"] == "Zweite Szene"
    values = [answer.values[key] for key in ("frames", "fps", "image_file_extension")]
    assert values == ["5-6", 30.0, ".jpg"]


@pytest.fixture
def old_video(two_scenes: Path) -> Path:
    """Create a file that renders a video in a format of Blender 2.79."""
    with Blend(two_scenes) as blend:
        (at, _) = blend.data_blocks[blend.open_scene].head.abs_offset(
            (b"r", b"im_format", b"imtype")
        )
    content = bytearray(two_scenes.read_bytes())
    content[at] = 32  # Xvid
    two_scenes.write_bytes(content)
    return two_scenes


@pytest.mark.blender
@pytest.mark.parametrize(
    ("blender", "found"), [("installed", "FFMPEG"), ("embedded", "PNG")], indirect=["blender"]
)
def test_a_format_that_blender_no_longer_offers_has_a_replacement(
    old_video: Path, blender: tuple[str, ...], found: str
) -> None:
    settings = msgspec.json.decode(settings_of(shipped("simple_blender_render.js")))
    (setting,) = (one for one in settings if one["key"] == "format")
    evaluation = evaluate_settings(
        blender_argv=blender,
        blendfile=old_video,
        job_type={"name": "render", "settings": [setting]},
        given={},
        job_name="old",
    )
    assert asyncio.run(evaluation).values == {"format": found}


@pytest.mark.blender
async def test_the_error_for_an_unknown_scene_lists_the_known_ones(
    two_scenes: Path, blender: tuple[str, ...]
) -> None:
    with pytest.raises(Refused, match=r'no scene "Nope". It has: Scene, Zweite Szene\.'):
        await ask(two_scenes, blender=blender, scene="Nope")


class TestBeforeAnyBlenderStarts:
    async def test_a_missing_file_is_refused(self, tmp_path: Path) -> None:
        with pytest.raises(Refused, match="There is no file"):
            await ask(tmp_path / "missing.blend")

    async def test_another_kind_of_file_is_refused(self, tmp_path: Path) -> None:
        letter = tmp_path / "letter.blend"
        letter.write_text("Dear Blender")
        with pytest.raises(Refused, match="is not a Blender file"):
            await ask(letter)

    async def test_a_name_that_is_not_utf_8_is_refused(self, tmp_path: Path) -> None:
        with pytest.raises(Refused, match="not valid UTF-8") as refusal:
            await ask(tmp_path / "caf\udce9.blend")
        assert "Rename" in refusal.value.remedy

    async def test_a_folder_is_refused(self, tmp_path: Path) -> None:
        with pytest.raises(Refused, match="cannot be read"):
            await ask(tmp_path)

    async def test_a_setting_that_the_job_type_lacks_is_refused(self) -> None:
        with pytest.raises(Refused, match='no setting "colour"'):
            await ask(ORRERY, blender=EMBEDDED_BLENDER, colour="blue")

    async def test_a_missing_blender_is_reported(self) -> None:
        with pytest.raises(Refused, match="Cannot start Blender"):
            await ask(ORRERY, blender=("/nowhere/blender",))


class TestABlenderThatMisbehaves:
    @pytest.mark.posix
    async def test_the_error_for_a_crash_has_the_last_output(self) -> None:
        crash = "import os; print('Error: out of memory', flush=True); os.abort()"
        with pytest.raises(Refused, match=r"crashed \(signal 6\).*Error: out of memory"):
            await ask(ORRERY, blender=(sys.executable, "-c", crash))

    @pytest.mark.parametrize("prefix", ["Error:", "00:00.851  reports          | ERROR"])
    async def test_its_error_is_quoted_and_not_its_last_line(self, prefix: str) -> None:
        output = f"{prefix} Missing DNA block\\nError: Not freed memory blocks: 3\\nBlender quit"
        with pytest.raises(Refused, match="Missing DNA block"):
            await ask(ORRERY, blender=(sys.executable, "-c", f"print('{output}')"))

    async def test_a_file_is_not_blamed_for_a_blender_that_does_not_start(self) -> None:
        with pytest.raises(Refused, match=r"while starting .*No module named") as refusal:
            await ask(ORRERY, blender=(sys.executable, "-c", "import its_resources"))
        assert "damaged" not in str(refusal.value)

    @pytest.mark.blender
    async def test_a_file_is_suspected_if_blender_has_started(self, tmp_path: Path) -> None:
        (cut := tmp_path / "cut.blend").write_bytes(b"BLENDER-v304" + bytes(100))
        with pytest.raises(Refused, match=r"while reading .* it is damaged"):
            await ask(cut, blender=EMBEDDED_BLENDER)

    async def test_a_blender_that_hangs_is_stopped(self) -> None:
        hang = "import threading; threading.Event().wait()"
        with pytest.raises(Refused, match="Blender hangs while reading") as refusal:
            await self.ask(hang, idle_s=0.3)
        assert "--idle-limit" in refusal.value.remedy

    async def test_a_busy_blender_may_take_any_time(self) -> None:
        work = (
            "import time; end = time.monotonic() + 3.5\n"
            "while time.monotonic() < end: sum(range(1_000_000)); time.sleep(0.05)"
        )
        wrapper = f"import subprocess, sys; subprocess.run([sys.executable, '-c', {work!r}]); 1 / 0"
        seconds: list[float] = []
        with pytest.raises(Refused, match=r"gave no answer .*ZeroDivisionError"):
            await self.ask(wrapper, idle_s=2.5, on_wait=seconds.append)
        assert len(seconds) >= 2
        assert seconds == sorted(seconds)

    async def ask(self, code: str, **limits: Any) -> None:
        await evaluate_settings(
            blender_argv=(sys.executable, "-c", code),
            blendfile=ORRERY,
            job_type=RENDER,
            given={},
            job_name="x",
            **limits,
        )


async def test_a_blender_that_is_ended_leaves_no_temporary_files(tmp_path: Path) -> None:
    code = "import tempfile; open(1, 'wb', 0).write(tempfile.mkdtemp().encode())"
    log = tmp_path / "log.txt"
    async with running_blender([sys.executable, "-c", code], log) as process:
        await process.wait()
    made = await asyncio.to_thread(log.read_text, "utf-8")
    assert Path(made.strip()).parent == tmp_path
