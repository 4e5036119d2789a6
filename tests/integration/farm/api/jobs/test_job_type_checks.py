"""Job types of a farm with people's own scripts, in a real node with its compiler."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Answer, Farm
from tests.unit.jobtypes.test_golden import SAMPLE

JOB_TYPE = 'const JOB_TYPE = { label: "T", settings: [] };'
SCRIPTS = {
    "boom.js": f'{JOB_TYPE} function compileJob() {{ throw "boom"; }}',
    "twice.js": f"""{JOB_TYPE} function compileJob(job) {{
        const task = author.Task("one", "misc"); job.addTask(task); job.addTask(task); }}""",
    "echo_sleep_test.js": "const JOB_TYPE = {;",
    "1234.js": "1234567",
    "X.JS": JOB_TYPE,
}


@pytest.fixture(scope="module")
def scripted(nothing_left_behind: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Farm]:
    """A farm with people's own scripts, some of which are faulty."""
    folder = tmp_path_factory.mktemp("scripted")
    (folder / "scripts" / "lib").mkdir(parents=True)
    for name, text in {**SCRIPTS, "lib/deep.js": JOB_TYPE}.items():
        (folder / "scripts" / name).write_text(text)
    with NodeInAThread(folder / "node", job_types=str(folder / "scripts")) as node:
        farm = Farm(node.url)
        yield farm
        farm.close()


def submit(farm: Farm, path: str = "/jobs", **fields: Any) -> Answer:
    return farm.ask("POST", V3 + path, farm.submission(**fields))


BOTH_PATHS = pytest.mark.parametrize("path", ["/jobs", "/jobs/check"])


@BOTH_PATHS
def test_an_error_thrown_by_a_script_reaches_the_artist(scripted: Farm, path: str) -> None:
    assert submit(scripted, path, type="boom").says(400).message.startswith("boom")


@BOTH_PATHS
def test_a_task_that_is_added_twice_is_reported_to_the_submitter(scripted: Farm, path: str) -> None:
    assert '"one"' in submit(scripted, path, type="twice").says(400).message


@BOTH_PATHS
def test_a_submission_for_another_version_of_the_script_is_refused(
    scripted: Farm, path: str
) -> None:
    submit(scripted, path, type_etag="another").says(412)
    for status in (submit(scripted, path, type_etag=""), submit(scripted, path)):
        assert status.status in (200, 204)


def test_a_script_that_cannot_be_parsed_does_not_replace_the_bundled_one(scripted: Farm) -> None:
    assert submit(scripted, type="echo-sleep-test").says(200).json()["steps_total"] == 3


def test_only_scripts_are_job_types(scripted: Farm) -> None:
    names = {one["name"] for one in scripted.get("/jobs/types")["job_types"]}
    assert {"boom", "twice", "echo-sleep-test", "simple-blender-render"} <= names
    assert names.isdisjoint({"X", "1234", "deep", "lib/deep"})


def test_the_sample_job_has_four_render_tasks_and_a_video(scripted: Farm) -> None:
    settings = SAMPLE | {"render_output_root": "/shared/out", "add_path_components": 0}
    job = submit(scripted, type="simple-blender-render", settings=settings).says(200).json()
    tasks = scripted.tasks(job["id"])
    assert [(task["name"], task["task_type"], task["steps_total"]) for task in tasks] == [
        ("render-1-3", "blender", 3),
        ("render-4-6", "blender", 3),
        ("render-7-9", "blender", 3),
        ("render-10", "blender", 1),
        ("preview-video", "ffmpeg", 1),
    ]
    (command,) = scripted.task(tasks[0]["id"])["commands"]
    args = command["parameters"].pop("args")
    assert command == {
        "name": "blender-render",
        "parameters": {
            "exe": "{blender}", "exeArgs": "{blenderArgs}", "argsBefore": [],
            "blendfile": SAMPLE["blendfile"],
        },
        "total_step_count": 3,
    }  # fmt: skip
    output = job["settings"]["render_output_path"]
    assert output.startswith("/shared/out/shot010/2")
    assert args[:3:2] == ["--scene", "--python-expr"]
    assert args[4:] == [
        "--render-output", output, "--render-format", "PNG", "--render-frame", "1..3",
    ]  # fmt: skip


def test_scripts_are_read_again_for_every_request(tmp_path: Path) -> None:
    (tmp_path / "scripts").mkdir()
    with NodeInAThread(tmp_path / "node", job_types=str(tmp_path / "scripts")) as node:
        farm = Farm(node.url)
        submit(farm, type="late").says(400)
        (tmp_path / "scripts" / "late.js").write_text(f"{JOB_TYPE} function compileJob() {{}}")
        submit(farm, type="late").says(200)
        farm.close()
