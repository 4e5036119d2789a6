"""Names that Windows cannot hold, and folders that it does not tell apart."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.formats.windows_names import (
    MAX_PATH,
    template_with_stand_ins,
    with_stand_ins,
    without_stand_ins,
)
from flamenco_p2p.common.notices import said
from flamenco_p2p.rules.errors import join_errors, remedy_for
from flamenco_p2p.rules.files.awaited_results import AwaitedJob
from flamenco_p2p.rules.files.checkout_layout import CheckoutLayout
from flamenco_p2p.rules.files.file_names import PlatformFileNames, short_result_path
from flamenco_p2p.rules.files.transfer_mode import (
    for_windows,
    is_inside,
    local_path,
    path_trouble,
    portable_settings,
)

PIECES = [*'<>:"|?*. \na渲\uf022', "%3A", "CON", "nul", "Lpt1", "conin$"]
NAMES = st.lists(st.sampled_from(PIECES), min_size=1, max_size=4).map("".join)


@given(NAMES.filter(lambda name: name not in (".", "..")))
def test_a_name_with_stand_ins_is_valid_and_comes_back(name: str) -> None:
    local = with_stand_ins(name)
    assert not re.search(r'[<>:"|?*\n]|[. ]$', local)
    assert local.partition(".")[0].rstrip(" ") not in ("CON", "nul", "Lpt1", "conin$")
    assert without_stand_ins(local) == name


def test_only_names_of_results_change_and_patterns_stay() -> None:
    others = ["a ? b : c", "{checkout}/x", "{outputs}/../a/f_????.png", 1]
    assert for_windows(others) == others
    assert for_windows("{outputs}/a*/*.png") == "{outputs}/a\uef2a/*.png"
    assert for_windows(["{outputs}/a*##"]) == ["{outputs}/a\uef2a##"]
    assert template_with_stand_ins("a:{fps:##.#}") == "a\uef3a{fps:##.#}"


def test_a_path_that_windows_refuses_gets_a_fitting_remedy() -> None:
    assert not path_trouble(["C:\\", r"\\?\C:\a", r"\\nas\farm", r"F:\a\*.png", "why?"])
    for path, remedy in ((r"F:\why?\##", "another name"), ("F:" + r"\deep" * 60, "long paths")):
        assert remedy in remedy_for(join_errors([*path_trouble([path]), said("No such file")]))


@pytest.mark.parametrize(
    ("path", "folder", "expected"),
    [
        (r"f:\Farm\a.blend", r"F:\farm", True),
        ("f:/Ärger", "F:\\", True),
        ("//NAS/Ärger/a", r"\\nas\ärger", True),
        (r"f:\Farmer", r"F:\farm", False),
        ("/Farm/a", "/farm", False),
    ],
)
def test_only_folders_of_windows_ignore_case(path: str, folder: str, expected: bool) -> None:
    assert is_inside(path, folder) is expected


def test_results_are_found_under_any_spelling_of_their_folder() -> None:
    assert portable_settings({"a": r"c:\OUT\Shot"}, r"C:\out", {}) == {"a": "{outputs}/Shot"}
    job = AwaitedJob(id="", name="", root=b"C:/out", folders=("", "Shot"))
    found = map(job.among_results, ("c:/OUT", "c:/out/shot/z", "c:/out/other"))
    assert [*found] == ["", "Shot/z", None]


def test_people_are_shown_the_path_that_windows_has() -> None:
    assert local_path("{outputs}/why?/##", r"C:\out") == r"C:\out\why%3F\##"


@pytest.mark.parametrize("path", ["/deep" * 30 + "/a.png", "/a/b/" + "n" * 120 + ".0001.png"])
def test_a_checkout_leaves_room_for_a_long_user_name(path: str) -> None:
    assert 87 + 30 + len(CheckoutLayout([path, "/other"]).file_path(path)) <= MAX_PATH


def test_the_longer_paths_of_older_submitters_stay() -> None:
    assert PlatformFileNames("windows")("a" * 160) == "a" * 160


def test_frames_with_too_long_paths_stay_together() -> None:
    first, second = (short_result_path("deep/" * 60 + name) for name in ("1.png", "2.png"))
    assert re.fullmatch(r"~long/\w{8}/1\.png", first)
    assert second == first.replace("1.png", "2.png")
