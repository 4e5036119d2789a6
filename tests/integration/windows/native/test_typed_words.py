"""Arguments, paths and commands as people type them on Windows."""

import sys
from pathlib import Path

import click
import pytest

from flamenco_p2p.cli.errors import ErrorReportingGroup
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.files import blend_file
from flamenco_p2p.integrations.executables import check_interpreted_script, find_program
from flamenco_p2p.library.shot_files import find_shots
from flamenco_p2p.submit.preflight import output_folder_problem

pytestmark = pytest.mark.on_windows


@pytest.fixture(autouse=True)
def _folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("Shot1.blend", "hook.py", "hook.bat"):
        Path(name).touch()


def test_only_paths_are_expanded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FILM", "F:")
    group, kept = ErrorReportingGroup(), ["s*", "shot[1].blend", "5%% $FILM", "~"]
    group.command("say")(click.argument("words", nargs=-1)(lambda words: [*words]))
    typed = [*kept, r"~\a", r"%FILM%\a", "*.blend", "--", "*.blend"]
    monkeypatch.setattr(sys, "argv", ["flamenco-p2p", "say", *typed])
    expanded = [rf"{Path.home()}\a", r"F:\a", "Shot1.blend", "*.blend"]
    assert group.main(standalone_mode=False) == [*kept, *expanded]


def test_a_scene_gets_the_case_that_linux_needs_in_a_shared_folder(tmp_path: Path) -> None:
    scene = str(tmp_path / "Shot1.blend")
    assert str(blend_file.as_on_disk(Path(scene.upper()))) == scene


def test_shots_are_named_as_on_the_disk(tmp_path: Path) -> None:
    for typed in ("SHOT1.blend", str(tmp_path).upper()):
        assert [*map(str, find_shots([Path(typed)]))] == [str(tmp_path / "Shot1.blend")]


def test_a_quoted_folder_with_a_last_backslash_gets_a_remedy() -> None:
    with pytest.raises(Refused, match="leave out the backslash"):
        blend_file.check_blend_file(Path('my shots" --changed'))


@pytest.mark.parametrize("name", ["hook.py", "./hook.py"])
def test_a_hook_that_is_no_program_asks_for_its_interpreter(name: str) -> None:
    with pytest.raises(Refused, match="interpreter"):
        find_program(name)


def test_a_batch_file_gets_no_arguments_that_cmd_would_run() -> None:
    check_interpreted_script([find_program("hook.bat"), "a b", r"C:\R & D"])
    with pytest.raises(Refused, match="R&D"):
        check_interpreted_script([find_program("hook.bat"), "R&D"])


@pytest.mark.parametrize(
    ("folder", "cause"), [(r"Q:\none", "not connected"), (r'C:\out" --wait', "quotation mark")]
)
def test_an_unusable_output_folder_names_the_cause(folder: str, cause: str) -> None:
    assert cause in output_folder_problem(folder).sentence
