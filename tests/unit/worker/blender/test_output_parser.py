"""Blender's output and its meaning. Most lines were recorded from 3.4.1, 4.2.23 and 5.0.1."""

import pytest

from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.worker.blender.output_parser import (
    BlenderOutput,
    Effect,
    ParsedLine,
    may_lack_card_memory,
)
from tests.unit.notices import text_of

READ = 'Read blend: "/p/a.blend"'


def parsed(*lines: str) -> BlenderOutput:
    output = BlenderOutput()
    for line in lines:
        output.parse_line(line)
    return output


@pytest.mark.parametrize(
    ("line", "path"),
    [
        ("Saved: '/p/f.exr'", "/p/f.exr"),
        ("00:00.327  render           | Saved: '/p/f.exr'", "/p/f.exr"),
        ("Saved: '/it's here/f.png'", "/it's here/f.png"),
        ("Saved: 'rel/x0001.png'", "rel/x0001.png"),
    ],
)
def test_saved_files_are_recognised(line: str, path: str) -> None:
    assert BlenderOutput().parse_line(line) == ParsedLine(saved=path)


@pytest.mark.parametrize(
    ("line", "rendering_s", "saving_s"),
    [
        ("Time: 00:01.06", 1.06, 0),
        (" Time: 00:00.35 (Saving: 00:00.28)", 0.07, 0.28),
        ("00:01.2  render           | Time: 02:01.06 (Saving: 00:00.02)", 121.04, 0.02),
        (" Time: 01:02:03 (Saving: 00:03.00)", 3720, 3),
    ],
)
def test_a_rendered_frame_is_one_step(line: str, rendering_s: float, saving_s: float) -> None:
    assert BlenderOutput().parse_line(line) == ParsedLine(
        step=True, ends_frame=True, rendering_s=pytest.approx(rendering_s), saving_s=saving_s
    )


@pytest.mark.parametrize(
    "line",
    [
        'Skipping existing frame "/x"',
        'skipping existing frame "/x"',
        '00:01.2  render           | Skipping existing frame "/x"',
    ],
)
def test_an_existing_frame_is_one_step_and_named(line: str) -> None:
    assert BlenderOutput().parse_line(line) == ParsedLine(kept="/x", step=True)


@pytest.mark.parametrize(
    "line",
    [
        "Fra:1 Mem:9M | Time:00:00.12 | x",
        "Saved: /p/f.png",
        "foo Skipping existing frame",
        "Fra:1 Mem:9M | Scene, ViewLayer | Synchronizing object | Out of memory Time: 0",
        'Info: Saved "a.blend"',
        "",
    ],
)
def test_other_lines_are_ignored(line: str) -> None:
    output = BlenderOutput()
    assert output.parse_line(line) == ParsedLine()
    assert not output.frames


def test_a_frame_that_is_saved_and_timed_is_one_step() -> None:
    output = BlenderOutput()
    lines = ("Saved: '/p/1.png'", " Time: 00:00.19 (Saving: 00:00.14)", "")
    assert [output.parse_line(line).step for line in lines] == [False, True, False]


@pytest.mark.parametrize(
    "line",
    [
        "Saved: '/p/f.png'",
        " Time: 00:00.35",
        "Append frame 1",
        "00:00.375  render           | Video append frame 1",
        "Info: No frames rendered, skipped to not overwrite",
    ],
)
def test_lines_that_show_a_rendered_frame_are_recognised(line: str) -> None:
    assert parsed(line).frames


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("Can't find scene: 'Nope' in file: '/p/a.blend'", 'no scene "Nope"'),
        ("Error: Can't find scene: 'Nope' in file: '/p/a.blend'", 'no scene "Nope"'),
        (
            "Error: Format from '-F / --render-format' not known or not compiled in this release.",
            "render format",
        ),
        ("Error: not a number '-f / --render-frame 1-x'.", "-f / --render-frame 1-x"),
        (
            "Error: exceeds range '-f / --render-frame 5..99999999999'.",
            "cannot render frame 5..99999999999: the last possible frame is 1048574",
        ),
        ("Error: incorrect comma use '-f / --render-frame 1,,2'.", "1,,2"),
        ("Warning: negative range ignored '-f / --render-frame 5..2'.", "5..2"),
        ("Error: frame number must follow '-f / --render-frame'.", "missing after -f"),
        ("Error: no blend loaded. cannot use '-a'.", "no blend file"),
        (
            "AttributeError: 'LevelsetGrid' object has no attribute 'setConst'",
            "lacks the simulation",
        ),
    ],
)
def test_fatal_errors_end_the_run(line: str, says: str) -> None:
    issue = BlenderOutput().parse_line(line).issue
    assert issue is not None
    assert issue.effect is Effect.ENDS_RUN
    assert says in str(issue.notice)


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("Error: Cannot render, no camera", "no camera"),
        ("Error: engine not found 'NOPE'", '"NOPE"'),
        (
            "Error: Render error (Invalid argument) cannot save: '/proc/none/x0001.png'",
            "could not write /proc/none/x0001.png",
        ),
        ("Error: Render error (File name too long) cannot save: '/x'", "/x (File name too long)"),
        ("System is out of GPU memory", "does not fit into the memory of this machine's graphics"),
        ("Malloc returns null: len=800000 in x, total 1", "out of memory"),
        ("Error: Out of memory", "out of memory"),
        ("Failed allocate render result, out of memory", "out of memory"),
        ("WeightVGProximity: Out of memory.", "out of memory"),
        ("Found no Cycles device of the specified type, falling back to CPU...", "cannot render"),
        ("00:01.2  cycles  | ERROR cuda is not a valid Cycles device.", "cannot render with"),
        ("Failed to build OptiX acceleration structure", "card or its driver failed"),
        ("Illegal address in CUDA queue copy_from_device (integrator_init)", "its driver failed"),
    ],
)
def test_some_errors_fail_the_task_whatever_the_exit_status(line: str, says: str) -> None:
    assert says in (text_of(parsed(line).failure_reasons()))


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("Error: Something new went wrong", "Blender says: Something new went wrong"),
        ("ERROR (bke.x): ./y.cc:458 z: No such thing", "No such thing"),
        ("00:05.3  render  | ERROR Something new", "Blender says: Something new"),
        ("Error: Failed to read blend file '/p/a.blend', not a blend file", "newer Blender"),
        ("Error: Cannot read file '/p/a.blend': No such file or directory", "is not there"),
        ('Error: Cannot read file "/p/a.blend": No such file or directory', "is not there"),
        ('Error: File format is not supported in file "/p/make.py"', "cannot read /p/make.py"),
    ],
)
def test_other_errors_only_explain_a_failure(line: str, says: str) -> None:
    output = parsed(line)
    assert text_of(output.failure_reasons()) == ""
    assert says in (text_of(output.likely_reasons()))


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("Warning: Unable to open '/p/lib.blend': No such file or directory", "/p/lib.blend"),
        ("Warning: Unrecognized file format '/p/lib.blend'", "/p/lib.blend"),
        ("00:05.3  cycles  | ERROR Image file '/p/a.png' does not exist.", "missing: /p/a.png."),
        ("00:05.3  cycles  | WARNING Image file /p/a.png does not exist.", "missing: /p/a.png."),
        ("00:05.3  cycles  | ERROR Could not read IES file from /p/a.ies", "missing: /p/a.ies."),
        ("00:05.274  cycles  | ERROR Shader graph: failed to read file /p/a.oso", "read /p/a.oso."),
        ("No graphics card for Cycles: the processor renders, as", "The processor rendered this"),
    ],
)
def test_warnings_neither_fail_the_task_nor_hide_what_ended_blender(line: str, says: str) -> None:
    output = BlenderOutput()
    issue = output.parse_line(line).issue
    assert issue is not None
    assert issue.effect is Effect.WARNING
    assert says in str(issue.notice)
    assert text_of(output.likely_reasons()) == ""
    parsed_later = parsed("Error: Something ended it", line, "Error: Not freed memory blocks: 2")
    assert text_of(parsed_later.likely_reasons()) == "Blender says: Something ended it"


@pytest.mark.parametrize(
    "line",
    [
        "Read blend: /jobs/out of memory/a.blend",
        "I was never out of memory before",
        "my script: Error: Python is great",
    ],
)
def test_other_texts_about_errors_are_no_errors(line: str) -> None:
    assert text_of(parsed(line).likely_reasons()) == ""


# These texts are in the programs of Blender 4.5 to 5.3; none was recorded from a full card.
@pytest.mark.parametrize(
    "line",
    [
        "Error: Could not allocate shadow atlas. Most likely out of GPU memory.",
        "Unable to allocate vertex buffer. Most likely an out of memory issue.",
        "Unable to upload data to storage buffer as the storage buffer could not be allocated on"
        " GPU.",
    ],
)
def test_a_picture_that_was_drawn_without_enough_memory_does_not_count(line: str) -> None:
    output = parsed(line, "Saved: '/frames/0001.png'")
    assert "graphics card ran out of memory" in text_of(output.failure_reasons())
    assert (output.saved, output.doubtful) == ([], ["/frames/0001.png"])
    assert may_lack_card_memory(line)


@pytest.mark.parametrize(
    "line",
    [
        "GPUTexture: Blender Texture Not Loaded!",
        "00:02.421  gpu.texture      | ERROR Failed to create GPU texture from Blender image",
        "00:02.421  reports          | ERROR Could not allocate 3D texture for volume.",
        "gpu::Texture: Texture allocation failed.",
    ],
)
def test_a_line_that_also_has_other_causes_only_raises_a_suspicion(line: str) -> None:
    assert may_lack_card_memory(line)
    assert not parsed(line).failure_reasons()


def test_a_full_shadow_pool_is_a_setting_of_the_scene_and_no_full_card() -> None:
    line = "Error: Shadow buffer full, may result in missing shadows and lower performance. (3 / 2)"
    assert not may_lack_card_memory(line)


def test_the_first_of_several_reasons_is_shown() -> None:
    output = parsed("Error: Parse errors in path '/{x}/1':", "- Unknown variable '{x}'.", "", "Bye")
    expected = "Blender says: Parse errors in path '/{x}/1': Unknown variable '{x}'."
    assert text_of(output.likely_reasons()) == expected


SCRIPT_FAILED = "Error: script failed, expr: 'x', exiting."
TRACEBACK = ("Traceback (most recent call last):", '  File "x.py", line 1, in f', "KeyError: 'a'")


@pytest.mark.parametrize(
    ("lines", "exception"),
    [
        (("Error: Python: Traceback (most recent call last):", " File", "ValueError: hi"), "hi"),
        (('Error: Python:   File "<string>", line 1', "    so it is", "SyntaxError: no"), "no"),
        (('Error: Python: OSError: Python file "/x.py" could not be opened: No such',), "/x.py"),
        (TRACEBACK, "KeyError: 'a'"),
    ],
)
def test_a_script_of_the_job_fails_the_task_with_its_exception(
    lines: tuple[str, ...], exception: str
) -> None:
    reason = text_of(parsed(*lines, "", SCRIPT_FAILED).failure_reasons())
    assert reason.startswith("A Python script of the job failed in Blender: ")
    assert exception in reason


def test_a_frame_that_is_saved_after_such_an_error_is_doubtful() -> None:
    output = parsed("Saved: '/1.png'", "Error: Out of memory", "Saved: '/2.png'")
    assert (output.saved, output.doubtful) == (["/1.png"], ["/2.png"])


def test_an_addon_that_fails_at_the_start_does_not_matter() -> None:
    lines = (*TRACEBACK, READ, "Saved: '/p/1.png'")
    output = BlenderOutput()
    assert not any(output.parse_line(line).issue for line in lines)


def test_the_same_error_is_reported_once() -> None:
    assert (text_of(parsed(*["Error: Cannot render, no camera"] * 2).failure_reasons())).count(
        "camera"
    ) == 1


@pytest.mark.parametrize(
    ("line", "done", "left_s"),
    [
        ("Fra:1 Mem:9M | Time:00:30.43 | Remaining:01:19.47 | Scene | Sample 112/256", 0.4375, 79),
        ("Fra:1 Mem:9M | Remaining:00:19 | Rendered 4/6 Tiles, Sample 128/256", 0.75, 19),
        ("Fra:1 Mem:9M | Time:00:01.10 | Scene | Rendered 6/6 Tiles, Sample 256/256", 1, None),
        ("Fra:7 Mem:9M | Time:00:01.10 | Rendering 16 / 64 samples", 0.25, None),
        ("Progress: Remaining: 00:10.49 | Mem: 1M | Sample 32/64", 0.5, 10),
    ],
)
def test_samples_and_tiles_tell_how_far_a_frame_is(
    line: str, done: float, left_s: int | None
) -> None:
    progress = BlenderOutput().parse_line(line).progress
    assert progress == FrameProgress(done, left_s)


def test_other_statistics_tell_nothing_about_the_frame() -> None:
    line = "Fra:1 Mem:9M (Peak 9M) | Time:00:00.00 | Scene, ViewLayer | Updating Meshes"
    assert BlenderOutput().parse_line(line).progress is None


@pytest.mark.parametrize("time", ["00:00.00", "00:00.01"])
def test_a_frame_that_is_too_short_for_blenders_clock_was_still_rendered(time: str) -> None:
    assert BlenderOutput().parse_line(f" Time: {time} (Saving: {time})").rendering_s > 0


def test_the_progress_of_blender_5_follows_a_prefix() -> None:
    line = "00:03.579  render           | Fra: 1 | Remaining: 01:10.20 | Mem: 33M | Sample 64/256"
    assert BlenderOutput().parse_line(line).progress == FrameProgress(0.25, 70)


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("Error: Failed to retain CUDA context (Out of memory)", "its driver failed"),
        ("Error: Out of memory - couldn't allocate integrator state", "does not fit"),
        ("00:01.2  cycles  | ERROR OIDN error: out of memory", "does not fit"),
        ("Error: out of memory", "does not fit"),
    ],
)
def test_a_full_card_is_not_blamed_on_main_memory(line: str, says: str) -> None:
    why = text_of(parsed("Cycles renders with CUDA: Big", line).likely_reasons())
    assert says in why
    assert "out of memory" not in why.lower()


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("00:01.2  cycles  | WARNING Image file /p/a.png failed to load.", "not read /p/a.png."),
        ("00:01.3  cycles  | ERROR Image file '/p/a.jpg' failed to open.", "not read /p/a.jpg."),
        ("/p/a.exr: (EXR_ERR_BAD_CHUNK_LEADER) Preparing to read scanline 7", "not read /p/a.exr."),
        ("libpng error: IDAT: Read error: hit end of file", "A PNG picture is cut short."),
    ],
)
def test_a_texture_that_cannot_be_loaded_is_a_warning(line: str, says: str) -> None:
    issue = BlenderOutput().parse_line(line).issue
    assert issue is not None
    assert issue.effect is Effect.WARNING
    assert says in str(issue.notice)


@pytest.mark.parametrize("start", ["Error:", "00:12.243  reports          | ERROR"])
def test_a_node_that_saves_nothing_for_its_template_gets_a_warning(start: str) -> None:
    line = f"{start} Invalid path template in File Output node. Skipping writing file."
    issue = BlenderOutput().parse_line(line).issue
    assert issue is not None
    assert (issue.effect, "saves nothing" in str(issue.notice)) == (Effect.WARNING, True)


def test_a_full_shadow_buffer_is_a_remark_that_names_the_setting() -> None:
    line = "Error: Shadow buffer full, may result in missing shadows and lower performance. (9 / 8)"
    issue = BlenderOutput().parse_line(line).issue
    assert (issue.effect, "“Shadow Pool”" in str(issue.notice)) == (Effect.WARNING, True)


def test_a_frame_after_a_lost_device_does_not_count() -> None:
    lost = "gpu.vulkan | ERROR Vulkan: failed to wait for synchronization timeline"
    output = parsed(f"{lost} [VK_ERROR_DEVICE_LOST]", "Saved: '/p/1.png'")
    assert (output.saved, output.doubtful) == ([], ["/p/1.png"])
