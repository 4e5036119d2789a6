"""The shipped job types make the documented tasks."""

from typing import Any

import pytest

from flamenco_p2p.compiler.job_types import Script
from flamenco_p2p.compiler.script_runner import ScriptError
from tests.unit.jobtypes.in_this_process import Job, compile_here, shipped
from tests.unit.jobtypes.test_golden import IMAGE, SAMPLE

FOLDER = "/shared/out/shot010/2006-01-02_150405"
OPTIX = Script(
    "optix.js",
    """
const JOB_TYPE = { label: "T", settings: [
  { key: "blender_args_before", type: "string" }, { key: "blender_args_after", type: "string" },
  { key: "experimental_gp3", type: "bool" }, { key: "experimental_new_anim", type: "bool" } ] };
function compileJob(job) {
  const task = author.Task("render", "blender");
  task.addCommand(author.Command("blender-render", {
    exe: "{blender}", blendfile: "/a.blend",
    argsBefore: shellSplit(job.settings.blender_args_before) }));
  job.addTask(task);
  for (const { key } of JOB_TYPE.settings) if (!job.settings[key]) delete job.settings[key];
}""",
)


def render(**changes: Any) -> Job:
    return compile_here(shipped("simple_blender_render.js"), SAMPLE | changes)


def image(**changes: Any) -> Job:
    return compile_here(shipped("single_image_render.js"), IMAGE | changes)


def argument(parameters: dict[str, Any], name: str) -> Any:
    return parameters["args"][parameters["args"].index(name) + 1]


def test_ten_frames_in_chunks_of_three_make_four_renders_and_a_video() -> None:
    job = render()
    assert [(t.name, t.type, t.priority, t.steps, t.waits_for) for t in job.tasks] == [
        ("render-1-3", "blender", 50, 3, []),
        ("render-4-6", "blender", 50, 3, []),
        ("render-7-9", "blender", 50, 3, []),
        ("render-10", "blender", 50, 1, []),
        ("preview-video", "ffmpeg", 50, 1, [1, 2, 3, 4]),
    ]
    assert [t.commands[0]["total_step_count"] for t in job.tasks] == [3, 3, 3, 1, 0]
    assert job.settings["render_output_path"] == f"{FOLDER}/######"
    assert job.tasks[4].parameters()["outputFile"] == f"{FOLDER}/shot010-1-10.mp4"
    assert job.warnings == []


def test_blender_gets_the_documented_arguments() -> None:
    arguments = render().tasks[0].parameters()["args"]
    assert arguments.pop(3).startswith("import bpy; r = bpy.context.scene.render; ")
    assert arguments == [
        *("--scene", "Scene", "--python-expr"),
        *(
            "--render-output",
            f"{FOLDER}/######",
            "--render-format",
            "PNG",
            "--render-frame",
            "1..3",
        ),
    ]


@pytest.mark.parametrize("scene", ["", None])
def test_blender_gets_no_scene_argument_without_a_scene(scene: str | None) -> None:
    arguments = render(scene=scene).tasks[0].parameters()["args"]
    assert (arguments[0], len(arguments), arguments[-1]) == ("--python-expr", 8, "1..3")


def test_chunks_may_span_several_ranges() -> None:
    *renders, video = render(frames="0-12,34-56,78-90", chunk_size=20).tasks
    assert [argument(t.parameters(), "--render-frame") for t in renders] == [
        "0..12,34..40",
        "41..56,78..81",
        "82..90",
    ]
    assert [t.steps for t in renders] == [20, 20, 9]
    assert video.parameters()["outputFile"].endswith("-0-90.mp4")


def test_the_video_of_exr_frames_uses_previews_or_else_blender() -> None:
    video = render(format="OPEN_EXR", has_previews=True).tasks[-1]
    assert (video.type, video.parameters()["inputGlob"]) == ("ffmpeg", f"{FOLDER}/*.jpg")
    video = render(format="OPEN_EXR_MULTILAYER").tasks[-1]
    assert (video.type, video.parameters()["inputGlob"]) == ("blender", f"{FOLDER}/*.exr")


def test_a_scene_with_a_video_format_is_rendered_as_frames_and_a_video() -> None:
    *renders, video = render(format="FFMPEG", image_file_extension=".mp4").tasks
    assert {argument(task.parameters(), "--render-format") for task in renders} == {"PNG"}
    assert (video.name, video.type) == ("video", "blender")
    assert video.parameters()["inputGlob"] == f"{FOLDER}/*.png"
    assert video.parameters()["asTheScene"] is True


def test_only_a_video_with_sound_needs_blender() -> None:
    assert render(sound=False).tasks[-1].type == "ffmpeg"
    video = render(sound=True).tasks[-1]
    assert (video.type, video.parameters()["sound"]) == ("blender", True)


def test_frame_rates_are_numbers() -> None:
    parameters = render().tasks[-1].parameters()
    rates = (parameters["fps"], argument(parameters, "-r"))
    assert rates == (24, 24)
    assert all(type(rate) is int for rate in rates)


def test_every_timestamp_is_replaced_and_other_variables_stay() -> None:
    path = "/r/{timestamp}/{foo}/{timestamp}/f_######.png"
    stored = render(render_output_path=path).settings["render_output_path"]
    assert stored == "/r/2006-01-02_150405/{foo}/2006-01-02_150405/f_######.png"


def test_blender_gets_windows_paths_with_forward_slashes() -> None:
    job = render(render_output_path=r"R:\x\######", blendfile=r"R:\a.blend")
    parameters = job.tasks[0].parameters()
    assert argument(parameters, "--render-output") == "R:/x/######"
    assert parameters["blendfile"] == r"R:\a.blend"
    assert job.settings["render_output_path"] == r"R:\x\######"


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"render_output_path": ""}, "no render_output_path setting!"),
        ({"chunk_size": None}, "invalid chunk size, must be positive number: 0"),
    ],
    ids=["no-output", "no-chunk-size"],
)
def test_missing_settings_are_named(changes: dict[str, Any], problem: str) -> None:
    with pytest.raises(ScriptError) as caught:
        render(**changes)
    assert caught.value.answer.problem.startswith(problem)


def test_the_sleeps_wait_for_the_echo() -> None:
    def tasks(**settings: Any) -> list[tuple[str, list[int]]]:
        job = compile_here(shipped("echo_sleep_test.js"), {"message": "hi", **settings})
        return [(task.name, task.waits_for) for task in job.tasks]

    assert tasks(sleep_repeats=2) == [("echo", []), ("sleep", [1]), ("sleep", [1])]
    assert tasks() == [("echo", [])]


def test_empty_arguments_are_ignored_and_may_be_deleted() -> None:
    empty = {"blender_args_before": "", "blender_args_after": ""}
    flags = {"experimental_gp3": False, "experimental_new_anim": False}
    job = compile_here(OPTIX, empty | flags)
    assert job.tasks[0].parameters()["argsBefore"] == []
    assert job.settings == {}


def test_an_image_is_rendered_in_tiles_and_merged() -> None:
    *tiles, merge = image().tasks
    root = "/r/2006-01-02_150405"
    assert [(t.name, argument(t.parameters(), "--render-output")) for t in tiles] == [
        ("render-0-0", f"{root}/tiles/0-0-64-64"),
        ("render-64-0", f"{root}/tiles/64-0-100-64"),
        ("render-0-64", f"{root}/tiles/0-64-64-80"),
        ("render-64-64", f"{root}/tiles/64-64-100-80"),
    ]
    assert (merge.name, merge.waits_for) == ("merge", [1, 2, 3, 4])
    assert argument(merge.parameters(), "--render-output") == f"{root}/merged"


@pytest.mark.parametrize(
    "changes",
    [{"resolution_scale": 0}, {"tile_size_x": 0}, {"tile_size_x": 1, "resolution_x": 20000}],
    ids=["no-scale", "no-tiles", "too-many-tiles"],
)
def test_an_image_with_invalid_tiles_is_refused(changes: dict[str, Any]) -> None:
    with pytest.raises(ScriptError, match=r"scale|at least 1|use larger ones"):
        image(**changes)


@pytest.mark.parametrize(
    ("frames", "tasks", "video"),
    [
        ("1-10x3", ["render-1,4", "render-7,10"], "1-10"),
        ("1\u20132; 5", ["render-1,2", "render-5"], "1-5"),
        ("7", ["render-7"], "7"),
    ],
)
def test_frames_in_any_notation_become_tasks_and_names(frames, tasks, video):
    job = render(frames=frames, chunk_size=2)
    assert [task.name for task in job.tasks[:-1]] == tasks
    assert job.tasks[-1].parameters()["outputFile"].endswith(f"-{video}.mp4")
