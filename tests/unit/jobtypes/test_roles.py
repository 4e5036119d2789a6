"""What job types declare as the role and frames of their tasks."""

import msgspec
import pytest

from flamenco_p2p.compiler.script_runner import ScriptError
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.jobs.task_roles import derive_role
from tests.unit.jobtypes.in_this_process import compile_here, run, shipped
from tests.unit.jobtypes.test_golden import IMAGE, SAMPLE
from tests.unit.jobtypes.test_run_script import SETTINGS as SCRIPT

STILL = SAMPLE | {"frames": "0,7", "render_output_path": "{outputs}/######"}


@pytest.mark.parametrize(
    ("job_type", "settings", "roles"),
    [
        ("simple-blender-render", SAMPLE | {"whole_shot_first": True}, "frame preview"),
        ("simple-blender-render", SAMPLE | {"format": "FFMPEG", "frames": "0-9x3"}, "frame video"),
        (
            "bake-then-render",
            SAMPLE | {"test_first": True, "test_percentage": 25},
            "bake test approval frame preview",
        ),
        ("render-image", STILL, "slice image"),
        ("render-image", STILL | {"cameras": "a, b"}, "slice image"),
        ("single-image-render", IMAGE, "tile merge"),
        ("single-image-render", IMAGE | {"in_one_piece": True}, "image"),
        ("run-script", SCRIPT | {"frames": "0-3"}, "item"),
        ("run-script", SCRIPT | {"item_list": "bake, frame-3, test-1, a&frame=true&"}, "item"),
    ],
)
def test_shipped_job_types_declare_what_older_members_derive(job_type, settings, roles):
    tasks = compile_here(shipped(f"{job_type.replace('-', '_')}.js"), settings).tasks
    assert [*dict.fromkeys(task.role for task in tasks)] == roles.split()
    for task in tasks:
        commands = msgspec.json.encode(task.commands)
        assert derive_role(job_type, task.name, commands) == (task.role, task.frames)


def declared(code):
    (task,) = run(f'const task = author.Task("a", "misc"); {code}; job.addTask(task);').tasks
    return task.role, task.frames


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("", ("", "")),
        ("task.frames = 0", ("frame", "0")),
        ('task.role = "item"; task.frames = "9, 1..5x2, 2"', ("item", "1-3,5,9")),
        *(
            (f'task.role = "{one}"; task.frames = 3', (one, "3"))
            for one in TaskRole
            if one != "probe"
        ),
    ],
)
def test_a_script_declares_role_and_frames(code, expected):
    assert declared(code) == expected


def test_a_plain_object_declares_them_too():
    (task,) = run('job.addTask({name: "a", type: "misc", role: "test", frames: 0})').tasks
    assert (task.role, task.frames) == ("test", "0")


@pytest.mark.parametrize(
    ("code", "words"),
    [
        ('task.role = "frames"', 'role "frames" is none of frame, image'),
        ('task.role = "probe"', "is none of"),
        ('task.role = "frame"', "but no frames"),
        ('task.frames = "first"', "invalid range"),
        ("task.frames = -1", "invalid range"),
        ("task.frames = undefined", "invalid range"),
    ],
)
def test_a_bad_declaration_is_refused_with_its_line(code, words):
    with pytest.raises(ScriptError, match=rf"{words}.*\(test\.js, line 2\)"):
        declared(code)
