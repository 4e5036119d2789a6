"""The command line of `blender-render`, and how it judges Blender's result."""

import asyncio
import re
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import psutil
import pytest
from PIL import Image

from flamenco_p2p.system import resources
from flamenco_p2p.worker.commands import CommandFailed, blender_run, run_command
from flamenco_p2p.worker.programs import BlenderProgram, BlenderRequirement, Programs
from tests.support.forked_blender import not_forked
from tests.unit.worker.recording_context import RecordingContext


@pytest.fixture
def machine(program: BlenderProgram) -> RecordingContext:
    """Return a worker with one Blender; a test with this fixture runs once for each kind."""
    return RecordingContext(programs=Programs((program,)))


def fake_blender(folder: Path, script: str) -> str:
    path = folder / "fake-blender"
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return str(path)


def render(file: Path, output: str, frames: str, *more: str) -> dict[str, Any]:
    """Return parameters as Flamenco's job type creates them."""
    return {
        "exe": "blender",
        "exeArgs": "-b -y --factory-startup",
        "argsBefore": [],
        "blendfile": str(file),
        "args": [*more, "--render-output", output, "-F", "PNG", "--render-frame", frames],
    }


@pytest.mark.posix
async def test_frames_saved_after_the_graphics_card_failed_are_not_kept(tmp_path: Path) -> None:
    good, black = tmp_path / "0001.png", tmp_path / "0002.png"
    Image.new("RGB", (1, 1)).save(good)
    Image.new("RGB", (1, 1)).save(black)
    lines = [f"Saved: '{good}'", "Error: System is out of GPU memory", f"Saved: '{black}'"]
    path = fake_blender(tmp_path, "\n".join(f'echo "{line}"' for line in lines))
    context = RecordingContext()
    values = {"exe": path, "blendfile": "a.blend", "args": ["-f", "1..2"]}
    assert "does not fit into the memory" in await failure(values, context)
    assert context.files == [str(good)]
    assert good.exists()
    assert not black.exists()  # else the next machine would skip this frame


@pytest.mark.posix
async def test_a_frame_that_blender_saves_while_it_is_being_ended_is_not_kept(
    tmp_path: Path,
) -> None:
    """Else the next Blender would skip this frame, which may be of another scene."""
    ready = tmp_path / "ready.png"
    Image.new("RGB", (1, 1)).save(ready)
    script = f"cp {ready} {tmp_path}/1.png; echo \"Can't find scene: 'X' in file: '/f'\"; sleep 9"
    args = ["-o", f"{tmp_path}/#", "-F", "PNG", "-f", "1"]
    values = {"exe": fake_blender(tmp_path, script), "blendfile": "", "args": args}
    assert 'no scene "X"' in await failure(values, RecordingContext())
    assert not (tmp_path / "1.png").exists()


@pytest.mark.posix
async def test_a_shared_job_of_unknown_colours_gets_those_of_the_machine(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Studios that come from Flamenco set the variable on each machine."""
    monkeypatch.setenv("OCIO", "/show/config.ocio")
    values = {"exe": fake_blender(tmp_path, "echo $OCIO"), "blendfile": "", "args": []}
    await run_command("blender-render", values, context := RecordingContext())
    assert context.lines[-1].endswith("> /show/config.ocio")


async def failure(values: Mapping[str, Any], context: RecordingContext) -> str:
    with pytest.raises(CommandFailed) as failed:
        await run_command("blender-render", values, context)
    return str(failed.value)


@pytest.mark.parametrize(
    ("values", "argv"),
    [
        (
            {"exe": "/b", "argsBefore": ["--background"], "blendfile": "file.blend",
             "args": ["--render-output", "/frames"]},
            ["/b", "--background", "file.blend", "--render-output", "/frames"],
        ),
        (
            {"exe": "D:\\B\\blender.exe",
             "exeArgs": ' --factory-startup --python-expr "import bpy; print(\\"hello world\\")"',
             "argsBefore": ["-no-audio"], "blendfile": "file with spaces.blend",
             "args": ["--debug"]},
            ["D:\\B\\blender.exe", "--factory-startup", "--python-expr",
             'import bpy; print("hello world")', "-no-audio", "file with spaces.blend", "--debug"],
        ),
        (
            {"exe": "/b", "argsBefore": ["-x"], "blendfile": "", "args": [24.0]},
            ["/b", "-x", "24"],
        ),
    ],
    ids=["minimal", "windows path and quoted options", "number"],
)  # fmt: skip
async def test_the_command_line_has_all_arguments_in_order(
    values: dict[str, Any], argv: list[str]
) -> None:
    context = RecordingContext()
    await failure(values, context)  # none of these programs exists
    assert without_own_calls(shlex.split(context.command_line())) == argv


def without_own_calls(argv: list[str]) -> list[str]:
    """Return a command line without the calls with which each Blender guards shared files."""
    calls = [at for at, word in enumerate(argv) if re.search("guard_shared|stage_outputs", word)]
    assert len(calls) == 2
    own = {
        *calls,
        *(at - 1 for at in calls),
        *(argv.index("--python-exit-code") + n for n in (0, 1)),
    }
    return [word for at, word in enumerate(argv) if at not in own]


@pytest.mark.parametrize(
    ("values", "says"),
    [
        ({}, 'blender-render: mandatory parameter "exe" is missing: map[]'),
        ({"exe": ""}, 'mandatory parameter "exe" is missing'),
        ({"exe": "/b"}, 'parameter "blendfile" has invalid value <nil>: cannot convert to string'),
        ({"exe": "/b", "blendfile": None}, "cannot convert to string"),
        ({"exe": "/b", "argsBefore": 1, "blendfile": ""}, 'parameter "argsBefore" has invalid'),
        ({"exe": "/b", "blendfile": "", "exeArgs": "x'"}, 'parameter "exeArgs" has invalid value'),
    ],
)
async def test_errors_name_wrong_parameters(values: dict[str, Any], says: str) -> None:
    context = RecordingContext()
    assert says in await failure(values, context)
    assert not context.lines


@pytest.mark.posix
async def test_another_program_name_is_used_unchanged(tmp_path: Path) -> None:
    context = RecordingContext()
    exe = fake_blender(tmp_path, "printf '%s\\n' \"$@\"")
    await run_command("blender-render", {"exe": exe, "blendfile": "f.blend"}, context)
    assert without_own_calls(context.output()) == ["f.blend"]


@pytest.mark.parametrize("exe", ["blender", "blender.exe"])
@pytest.mark.posix
async def test_the_default_name_means_a_suitable_blender(tmp_path: Path, exe: str) -> None:
    path = fake_blender(tmp_path, "printf '%s\\n' \"$@\"")
    program = BlenderProgram((4, 2, 0), "installed", (path, "first"), path)
    context = RecordingContext(
        programs=Programs((program,)), required_blender=BlenderRequirement((4, 2), False)
    )
    await run_command("blender-render", {"exe": exe, "blendfile": "f.blend"}, context)
    assert without_own_calls(context.output()) == ["first", "f.blend"]


async def test_a_file_is_never_opened_by_an_older_blender(
    tmp_path: Path,
) -> None:
    file = tmp_path / "future.blend"
    file.write_bytes(b"BLENDER17-01v0500" + bytes(100))
    program = BlenderProgram((3, 4, 1), "installed", ("/b",), "/b")
    context = RecordingContext(programs=Programs((program,)))
    with pytest.raises(CommandFailed, match=r"5\.0"):
        await run_command("blender-render", {"exe": "blender", "blendfile": str(file)}, context)
    assert context.lines == []


async def test_without_a_suitable_blender_the_error_gives_the_reason() -> None:
    context = RecordingContext(required_blender=BlenderRequirement((4, 2), True))
    assert "No Blender" in await failure({"exe": "blender", "blendfile": ""}, context)


@pytest.mark.parametrize(
    ("script", "text"),
    [
        (
            "exit 3",
            "Blender ended with an error. It printed nothing. "
            "(command exited abnormally with code 3)",
        ),
        (
            "echo No licence; echo Read blend: a; echo The file is open.; echo Blender 5.2.2 LTS; "
            "echo Evaluating 2 earlier frames, as this one needs them.; "
            "echo Scene switch for render: A; "
            "echo 'Error: Not freed memory blocks: 2'; echo Blender quit; exit 3",
            "Blender ended with an error. From its last messages: No licence. "
            "(command exited abnormally with code 3)",
        ),
        (
            "echo 'Error   : EXCEPTION_ACCESS_VIOLATION'; echo 'Thread  : 1c'; exit 11",
            "Blender says: EXCEPTION_ACCESS_VIOLATION (command exited abnormally with code 11)",
        ),
        (
            "echo \"Error: Failed to read blend file '/f': Missing DNA block\"; exit 1",
            "Blender says: Failed to read blend file '/f': Missing DNA block "
            "(command exited abnormally with code 1)",
        ),
        (
            "kill -SEGV $$",
            "Blender crashed (signal 11: segmentation fault). "
            "(command exited abnormally with code -1)",
        ),
        (
            "kill -KILL $$",
            "Blender was ended from outside (signal 9: killed), most likely because the machine "
            "ran out of memory. (command exited abnormally with code -1)",
        ),
        (
            "echo \"Error: Cannot read file '/f': No such file\"; exit 1",
            "Blender cannot read /f: it is not there, or this machine may not open it. "
            "(command exited abnormally with code 1)",
        ),
    ],
)
@pytest.mark.posix
async def test_a_failure_of_blender_is_explained(tmp_path: Path, script: str, text: str) -> None:
    values = {"exe": fake_blender(tmp_path, script), "blendfile": ""}
    assert await failure(values, RecordingContext()) == text


@pytest.mark.posix
async def test_a_blender_that_continues_in_the_wrong_scene_is_ended(tmp_path: Path) -> None:
    script = "echo \"Can't find scene: 'X' in file: '/f'\"; exec sleep 1000"
    context = RecordingContext()
    values = {"exe": fake_blender(tmp_path, script), "blendfile": ""}
    assert 'no scene "X"' in await failure(values, context)
    assert context.ended == context.started
    assert context.output() == ["Can't find scene: 'X' in file: '/f'"]


@pytest.mark.posix
async def test_missing_linked_files_are_a_remark_not_a_failure(tmp_path: Path) -> None:
    context = RecordingContext()
    lines = "; ".join(f"echo \"Warning: Unable to open '/{n}.blend': No such file\"" for n in "ab")
    exe = fake_blender(tmp_path, lines)
    await run_command("blender-render", {"exe": exe, "blendfile": ""}, context)
    (remark,) = context.remarks
    assert remark.startswith("A linked file is missing: /a.blend")
    assert any(line.startswith("note: A linked file is missing: /b") for line in context.lines)


@pytest.mark.posix
async def test_rendering_no_frame_is_a_failure_unless_blender_is_quiet(
    tmp_path: Path,
) -> None:
    values = {"exe": fake_blender(tmp_path, "true"), "blendfile": "", "args": ["-f", "1"]}
    assert "rendered no frame" in await failure(values, RecordingContext())
    await run_command("blender-render", {**values, "argsBefore": ["-q"]}, RecordingContext())


@pytest.mark.posix
async def test_a_frame_that_blender_leaves_out_is_a_failure(tmp_path: Path) -> None:
    lines = ("Saved: '/1.png'", "Error: The engine gave up", "Saved: '/3.png'")
    exe = fake_blender(tmp_path, "\n".join(f'echo "{line}"' for line in lines))
    text = await failure({"exe": exe, "blendfile": "", "args": ["-f", "1..3"]}, RecordingContext())
    assert text == "Blender rendered only 2 of 3 frames. Blender says: The engine gave up"


@pytest.mark.posix
async def test_a_missing_output_file_is_a_failure(tmp_path: Path) -> None:
    exe = fake_blender(tmp_path, f"echo \"Saved: '{tmp_path}/1.png'\"")
    assert "no such file" in await failure({"exe": exe, "blendfile": ""}, RecordingContext())


async def test_unfinished_frames_that_cannot_be_renamed_fail_the_task(tmp_path: Path) -> None:
    name = "x" * 245  # a longer name is not possible
    (tmp_path / f"{name}1.png").touch()
    args = ["-o", f"{tmp_path}/{name}#", "-F", "PNG", "-f", "1"]
    values = {"exe": "/b", "blendfile": "", "args": args}
    assert "cannot be renamed" in await failure(values, RecordingContext())


@pytest.mark.blender
async def test_frames_are_rendered_counted_and_reported(
    machine: RecordingContext, small_scene: Path, tmp_path: Path
) -> None:
    await run_command("blender-render", render(small_scene, f"{tmp_path}/f_###", "1..3"), machine)
    assert machine.steps == 3
    assert machine.files == [f"{tmp_path}/f_00{n}.png" for n in (1, 2, 3)]
    for path in machine.files:
        with Image.open(path) as image:
            assert image.size == (64, 36)


@pytest.mark.blender
async def test_incomplete_frames_are_rendered_again_and_complete_ones_skipped(
    machine: RecordingContext, small_scene: Path, tmp_path: Path
) -> None:
    values = render(small_scene, f"{tmp_path}/#", "1..2")
    await run_command("blender-render", values, machine)
    whole, torn = tmp_path / "1.png", tmp_path / "2.png"
    content = whole.read_bytes()
    torn.write_bytes(torn.read_bytes()[:-100])

    again = RecordingContext(programs=machine.programs)
    await run_command("blender-render", values, again)
    assert again.files == [str(torn)]
    assert again.kept_files == [str(whole)]
    assert again.steps == 2
    assert whole.read_bytes() == content
    assert (tmp_path / "2.png.old").exists()  # a person's program may have saved it so

    afresh = RecordingContext(programs=machine.programs, stale_outputs=frozenset({str(whole)}))
    await run_command("blender-render", values, afresh)
    assert afresh.files == [str(whole)]
    assert not (tmp_path / "1.png.old").exists()  # it was the farm's own

    whole.write_bytes(content + b"retouched")
    await run_command("blender-render", values, afresh)
    assert (tmp_path / "1.png.old").read_bytes() == content + b"retouched"


@pytest.mark.blender
@pytest.mark.parametrize(
    ("more", "says"),
    [
        (("--scene", "Nope"), 'no scene "Nope"'),
        (("--render-format", "WOBBLE"), "render format"),
        (("--render-frame", "abc"), "-f / --render-frame abc"),
        (("--render-frame", "5..2"), "-f / --render-frame 5..2"),
        (("--python-expr", "raise RuntimeError('hi')"), "RuntimeError: hi"),
        (("--python-expr", "so it is"), "SyntaxError: invalid syntax"),
        (("--python", "/none.py"), "/none.py"),
        (("--python-expr", "import bpy; bpy.context.scene.camera = None"), "no camera"),
        (("-o", "/proc/none/x", "--render-frame", "1"), "could not write /proc/none/x"),
    ],
)  # fmt: skip
async def test_errors_of_blender_fail_the_task_with_the_reason(
    machine: RecordingContext, small_scene: Path, tmp_path: Path, more: tuple[str, ...], says: str
) -> None:
    assert says in await failure(render(small_scene, f"{tmp_path}/#", "1", *more), machine)


@pytest.mark.blender
async def test_a_script_that_chooses_a_missing_type_of_card_is_only_a_warning(
    machine: RecordingContext, small_scene: Path, tmp_path: Path
) -> None:
    cycles = "bpy.context.preferences.addons['cycles'].preferences"
    script = ("--python-expr", f"import bpy; {cycles}.compute_device_type = 'METAL'")
    await run_command("blender-render", render(small_scene, f"{tmp_path}/#", "1", *script), machine)
    assert machine.files == [str(tmp_path / "1.png")]


@pytest.mark.blender
async def test_the_error_names_a_file_that_is_not_a_blend_file(
    machine: RecordingContext, tmp_path: Path
) -> None:
    file = tmp_path / "text.blend"
    file.write_text("no blend file")
    text = await failure(render(file, f"{tmp_path}/#", "1"), machine)
    assert f"cannot read {file}" in text
    assert "command exited abnormally with code 1" in text


@pytest.mark.blender
@not_forked
async def test_cancelling_a_render_ends_blender(
    machine: RecordingContext, small_scene: Path, tmp_path: Path
) -> None:
    values = render(small_scene, f"{tmp_path}/#", "1..1000")
    running = asyncio.Task(run_command("blender-render", values, machine))
    await machine.first_file.wait()
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert machine.ended == machine.started
    assert not psutil.pid_exists(machine.started[0])
    assert any(line.startswith("Blender ") for line in machine.output())  # no fork prints it


@pytest.mark.parametrize("every_s", [0, 1000])
async def test_the_log_gets_the_progress_of_blender_5_now_and_then(
    forked_embedded: BlenderProgram,
    small_scene: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    every_s: int,
) -> None:
    monkeypatch.setattr(blender_run, "_LOG_PROGRESS_EVERY_S", every_s)
    context = RecordingContext(programs=Programs((forked_embedded,)))
    args = ["-o", f"{tmp_path}/#", "-F", "PNG", "-f", "1"]
    values = {"exe": "blender", "exeArgs": "-b -y", "blendfile": str(small_scene), "args": args}
    await run_command("blender-render", values, context)
    await context.resident_blender.close()
    assert any(line.startswith("Progress: ") for line in context.output()) == (not every_s)


@not_forked
@pytest.mark.parametrize(("own", "threads"), [((), 3), (("-t", "5"), 5)])
async def test_blender_has_a_thread_for_each_granted_core_unless_the_job_says_otherwise(
    machine: RecordingContext, small_scene: Path, monkeypatch: pytest.MonkeyPatch,
    own: tuple[str, ...], threads: int,
) -> None:  # fmt: skip
    monkeypatch.setattr(resources, "CORES", 3)
    monkeypatch.setattr(resources, "IS_CONFINED", True)
    asks = "import bpy; print('Threads:', bpy.context.scene.render.threads)"
    values = render(small_scene, "", "") | {"args": [*own, "--python-expr", asks]}
    await run_command("blender-render", values, machine)
    assert f"Threads: {threads}" in machine.output()
