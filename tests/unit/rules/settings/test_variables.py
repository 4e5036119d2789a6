"""Variables give each platform its own value for the same name."""

from collections.abc import Sequence

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.variables import ManagerVariable
from flamenco_p2p.rules.settings.variables import (
    DEFAULT_VARIABLES,
    InvalidVariable,
    Variable,
    VariableTable,
    VariableValue,
    platform_path,
)
from tests.support.sweeps import FEWER_EXAMPLES

PLATFORMS = ("linux", "windows", "darwin")


def folder(name: str, *, linux: str = "", windows: str = "", darwin: str = "") -> Variable:
    paths = {"linux": linux, "windows": windows, "darwin": darwin}
    values = [VariableValue(path, (platform,)) for platform, path in paths.items() if path]
    return Variable(name, is_twoway=True, values=tuple(values))


def word(name: str, value: str) -> Variable:
    return Variable(name, is_twoway=False, values=(VariableValue(value),))


RENDER = folder("render", linux="/render", windows="R:\\", darwin="/Volumes/render/")
SHOTS = folder("shots", linux="/render/shots", windows="S:\\shots")
SERVER = folder("server", linux="/srv", windows="\\\\server\\share")
JOBS = word("jobs", "/render/jobs")


def table(*variables: Variable, manager: str = "linux") -> VariableTable:
    return VariableTable([*DEFAULT_VARIABLES, *variables], manager_platform=manager)


FARM = table(RENDER, SHOTS, SERVER, JOBS)


@pytest.mark.parametrize(
    ("platform", "text", "expanded"),
    [
        ("linux", "{blender}", "blender"),
        ("windows", "{blender}", "blender.exe"),
        ("windows", "{blender} {blenderArgs} {blender}", "blender.exe -b -y blender.exe"),
        ("linux", "{blenderargs} {timestamp}", "{blenderargs} {timestamp}"),
        ("haiku", "{blender} {blenderArgs}", "{blender} -b -y"),
        ("haiku", "{render}//x", "{render}//x"),
        ("linux", "{render}/a//b/", "/render/a/b"),
        ("windows", "{render}/a//b/", "R:\\a\\b"),
        ("windows", "{render}", "R:\\"),
        ("windows", "{render}a", "R:\\a"),
        ("windows", "{server}/a", "\\\\server\\share\\a"),
        ("darwin", "{render}\\a", "/Volumes/render/a"),
        ("windows", "--out={render}/a/b", "--out=R:\\a\\b"),
        ("windows", "pad=ceil(iw/2)*2:ceil(ih/2)*2", "pad=ceil(iw/2)*2:ceil(ih/2)*2"),
    ],
)
def test_variables_are_replaced_for_the_workers_platform(
    platform: str, text: str, expanded: str
) -> None:
    assert FARM.expand(text, platform=platform) == expanded


@pytest.mark.parametrize(
    ("platform", "text", "expanded"),
    [
        ("windows", "{jobs}/j-1/shot.blend", "R:\\jobs\\j-1\\shot.blend"),
        ("darwin", "{jobs}/j-1/shot.blend", "/Volumes/render/jobs/j-1/shot.blend"),
        ("windows", "/render/shots/sc01", "S:\\shots\\sc01"),
        ("darwin", "/render/shots/sc01", "/Volumes/render/shots/sc01"),
        ("windows", "/render", "R:\\"),
        ("windows", "/renderfarm/x", "/renderfarm/x"),
        ("windows", "/Render/x", "/Render/x"),
        ("windows", "/backup/render/x", "/backup/render/x"),
    ],
)
def test_the_managers_paths_are_converted_for_other_platforms(
    platform: str, text: str, expanded: str
) -> None:
    assert FARM.expand(text, platform=platform) == expanded


def test_paths_of_a_windows_manager_may_have_either_separator() -> None:
    farm = table(RENDER, SHOTS, manager="windows")
    assert farm.expand("S:\\shots\\sc01\\a", platform="linux") == "/render/shots/sc01/a"
    assert farm.expand("S:/shots/sc01/a", platform="linux") == "/render/shots/sc01/a"


def test_an_expanded_path_is_not_converted_again() -> None:
    farm = table(
        folder("a", linux="/mnt/a", darwin="/x"),
        folder("b", linux="/data", darwin="/mnt"),
        manager="darwin",
    )
    assert farm.expand("{a}/file", platform="linux") == "/mnt/a/file"


def test_variables_may_contain_variables_without_loops() -> None:
    farm = table(RENDER, word("x", "{y}!"), word("y", "{render}/{x}"))
    assert farm.expand("{x}", platform="windows") == "R:\\{x}!"


def test_only_strings_and_lists_of_strings_are_expanded() -> None:
    parameters = {
        "{blender}": "{blender}",
        "args": ["{render}/a", 4, ["{blender}"], None],
        "nested": {"exe": "{blender}"},
        "fps": 24.0,
    }
    assert FARM.expand_parameters(parameters, platform="windows") == {
        "{blender}": "blender.exe",
        "args": ["R:\\a", 4, ["{blender}"], None],
        "nested": {"exe": "{blender}"},
        "fps": 24.0,
    }


@pytest.mark.parametrize(
    ("platform", "text", "named"),
    [
        ("linux", "/render/a", "{render}/a"),
        ("linux", "/render", "{render}"),
        ("linux", "/RENDER/A//b", "{render}/A//b"),
        ("linux", "/render/shots/a", "{shots}/a"),
        ("linux", "/render/shotsB", "{render}/shotsB"),
        ("linux", "/renderfarm/x", "/renderfarm/x"),
        ("linux", "/backup/render/x", "/backup/render/x"),
        ("windows", "r:/x\\y", "{render}/x\\y"),
        ("windows", "s:/Shots\\y", "{shots}\\y"),
        ("windows", "//server/share/x", "{server}/x"),
        ("windows", "/render/a", "/render/a"),
        ("darwin", "/Volumes/render/a", "{render}/a"),
        ("haiku", "/render/a", "/render/a"),
        ("linux", "", ""),
        ("linux", "blender", "blender"),
    ],
)
def test_shared_folders_are_recognized_in_submitted_paths(
    platform: str, text: str, named: str
) -> None:
    assert FARM.replace_folder(text, platform=platform) == named


def test_a_whole_disk_may_be_shared() -> None:
    farm = table(folder("disk", linux="/", windows="F:\\"))
    assert farm.replace_folder("/a/b", platform="linux") == "{disk}/a/b"
    assert farm.replace_folder("a/b", platform="linux") == "a/b"
    assert farm.expand("{disk}/a/b", platform="linux") == "/a/b"
    assert farm.expand("{disk}", platform="linux") == "/"
    assert farm.expand("{disk}/a/b", platform="windows") == "F:\\a\\b"
    assert farm.expand("/a/b", platform="windows") == "F:\\a\\b"


def test_each_audience_has_its_own_values() -> None:
    variable = Variable(
        "store",
        is_twoway=True,
        values=(
            VariableValue("/all/", audience="all"),
            VariableValue("/workers/", ("linux", "darwin"), "workers"),
            VariableValue("/early", ("linux",), "users"),
            VariableValue("/late", ("linux",), "users"),
        ),
    )
    farm = VariableTable([variable], manager_platform="linux")
    assert farm.values_for("workers", "linux") == {"store": ManagerVariable("/workers", True)}
    assert farm.values_for("users", "linux") == {"store": ManagerVariable("/late", True)}
    assert farm.values_for("users", "darwin") == {"store": ManagerVariable("/all", True)}
    assert farm.values_for("nobody", "linux") == {}


def test_a_later_variable_overrides_an_earlier_one() -> None:
    farm = table(word("blender", "/opt/blender"), word("jobs", "/mine"), JOBS)
    assert farm.expand("{blender} {jobs}", platform="haiku") == "/opt/blender /render/jobs"


@pytest.mark.parametrize("value", ["", "  "])
def test_an_empty_value_of_a_two_way_variable_is_rejected(value: str) -> None:
    with pytest.raises(InvalidVariable, match="empty value") as refusal:
        Variable("x", is_twoway=True, values=(VariableValue("/a"), VariableValue(value)))
    assert refusal.value.remedy


@pytest.mark.parametrize("name", ["", "{x}", "a}b"])
def test_invalid_variable_names_are_rejected(name: str) -> None:
    with pytest.raises(InvalidVariable, match="is not a valid variable name"):
        word(name, "x")


@pytest.mark.parametrize(
    ("platform", "path", "expected"),
    [
        ("linux", "/", "/"),
        ("linux", "", ""),
        ("linux", "\\\\server\\a\\\\b\\", "//server/a/b"),
        ("linux", "F:\\a", "F:/a"),
        ("windows", "//server/a//b/", "\\\\server\\a\\b"),
        ("windows", "f:", "f:\\"),
        ("windows", "F:x/y", "F:\\x\\y"),
        ("windows", "FF:x/y", "FF:x\\y"),
    ],
)
def test_a_path_gets_the_platforms_separators(platform: str, path: str, expected: str) -> None:
    assert platform_path(platform, path) == expected


TEXTS = st.text(alphabet="ab/\\{}:R", max_size=30) | st.sampled_from(["{render}/a", "/render/b"])
BELOW = st.lists(st.text(alphabet="abcR", min_size=1), max_size=4).map(
    lambda parts: "".join(f"/{part}" for part in parts)
)


@given(st.permutations([*DEFAULT_VARIABLES, RENDER, SHOTS, SERVER, JOBS]), TEXTS)
def test_the_order_of_variables_does_not_matter(variables: Sequence[Variable], text: str) -> None:
    shuffled = VariableTable(variables, manager_platform="linux")
    for platform in PLATFORMS:
        assert shuffled.expand(text, platform=platform) == FARM.expand(text, platform=platform)
        assert shuffled.replace_folder(text, platform=platform) == FARM.replace_folder(
            text, platform=platform
        )


@FEWER_EXAMPLES
@given(st.sampled_from(PLATFORMS), st.sampled_from(["{render}", "{server}", "{shots}"]), BELOW)
def test_a_recognized_path_expands_to_the_same_file(platform: str, name: str, below: str) -> None:
    path = FARM.expand(name + below, platform=platform)
    assert FARM.expand(FARM.replace_folder(path, platform=platform), platform=platform) == path


@given(BELOW, st.sampled_from(PLATFORMS), st.sampled_from(PLATFORMS))
def test_a_path_leads_to_the_same_file_on_another_platform(
    below: str, artist: str, worker: str
) -> None:
    farm = table(RENDER)
    path = farm.expand("{render}" + below, platform=artist)
    named = farm.replace_folder(path, platform=artist)
    assert farm.expand(named, platform=worker) == farm.expand("{render}" + below, platform=worker)


@given(TEXTS, st.sampled_from(PLATFORMS))
def test_paths_do_not_change_without_shared_folders(text: str, platform: str) -> None:
    farm = table()
    assert farm.replace_folder(text, platform=platform) == text
    assert farm.expand(text, platform=platform) == text


@pytest.mark.parametrize(
    ("path", "platform", "called"),
    [
        ("/render/jobs", "linux", "/render/jobs"),
        ("/render/jobs", "windows", "R:\\jobs"),
        ("R:\\jobs", "linux", "/render/jobs"),
        ("r:/jobs", "darwin", "/Volumes/render/jobs"),
        ("/Volumes/render", "windows", "R:\\"),
        ("/render/shots/a", "windows", "S:\\shots\\a"),
        ("{render}/jobs", "windows", "R:\\jobs"),
        ("/srv/x", "darwin", "/srv/x"),
        ("/home/anna", "windows", "/home/anna"),
        ("", "windows", ""),
    ],
)
def test_a_path_is_translated_to_any_platform(path: str, platform: str, called: str) -> None:
    for manager in PLATFORMS:
        known = table(RENDER, SHOTS, SERVER, manager=manager)
        assert known.translate_path(platform, path) == called


def test_braces_in_file_names_are_not_expanded() -> None:
    path = "{outputs}/{blender} {outputs}/######"
    farm = VariableTable(DEFAULT_VARIABLES, manager_platform="linux")
    assert farm.expand(path, platform="linux") == path
    folder = Variable("outputs", True, (VariableValue("/out"),))
    worker = VariableTable([folder], manager_platform="linux")
    assert worker.expand(path, platform="linux") == "/out/{blender} {outputs}/######"


@pytest.mark.parametrize(
    ("parameters", "missing"),
    [
        ({"exe": "{tool}"}, {"darwin": ("tool",)}),
        ({"exe": "{toool}"}, {"linux": ("toool",), "darwin": ("toool",)}),
        ({"exe": "{checkout}/{8f1c-2}/run"}, {}),
        ({"args": ["-o", "{film}/shot {a}.png"]}, {"darwin": ("film",)}),
        ({"args": ["shot {a}.png"], "frames": 5}, {}),
        ({"path": "{both}"}, {"darwin": ("tool",)}),
        ({"path": "{outputs}/{tool}/1.png", "exe": "{checkout}/{tool}/run"}, {}),
    ],
)
def test_variables_without_a_value_on_a_platform_are_found(
    parameters: dict[str, object], missing: dict[str, tuple[str, ...]]
) -> None:
    tool = Variable("tool", False, (VariableValue("/opt/tool", ("linux",)),))
    values = table(tool, folder("film", linux="/film"), word("both", "{tool} {other}"))
    for platform in ("linux", "darwin"):
        found = values.missing_in([{"name": "x", "parameters": parameters}], platform=platform)
        assert found == missing.get(platform, ())
