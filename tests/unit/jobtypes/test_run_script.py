"""The tasks of *Run a Script*, and what it refuses."""

from typing import Any
from urllib.parse import parse_qs

import pytest

from flamenco_p2p.compiler.job_types import read_modules
from flamenco_p2p.compiler.script_runner import ScriptError
from tests.unit.jobtypes.in_this_process import SHIPPED, compile_here, shipped

SETTINGS = {
    "blendfile": "{checkout}/a.blend",
    "script": "{checkout}/a.py",
    "render_output_path": "{outputs}/a/######",
}


def file_names(**changes: Any) -> list[str]:
    modules = read_modules([SHIPPED])
    job = compile_here(shipped("run_script.js"), SETTINGS | changes, modules=modules)
    return [parse_qs(task.parameters()["args"][-4])["name"][0] for task in job.tasks]


def test_no_two_items_get_one_name_on_any_system() -> None:
    names = file_names(item_list="a/b, A:B, a_b_2, a/b, , .., NUL.txt")
    assert names == ["a_b", "A_B_2", "a_b_2_2", "__", "_NUL.txt"]


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"script": ""}, "Choose one script"),
        ({"script_text": "Text"}, "Choose one script"),
        ({"has_script": False}, "There is no file"),
        ({"script": "/home/a.py"}, "not among the job's files"),
        ({"item_list": "[]"}, "is empty"),
        ({"item_list": "[a"}, "not a JSON list"),
        ({"for_each": "selected", "scene_items": "[]"}, "no selected object"),
    ],
)
def test_a_job_that_cannot_run_is_refused(changes: dict, words: str) -> None:
    with pytest.raises(ScriptError, match=words):
        file_names(**changes)
