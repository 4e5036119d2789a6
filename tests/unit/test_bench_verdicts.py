"""The benchmark of shots reports wrong files, and hides no slow shot in its summary."""

from tests.bench.render.shot_runs import Run, fault_of
from tests.bench.render.shots import Ratio, summary

FILES = {("", 1): b"a", ("", 2): b"b", ("passes_", 1): b"c", ("passes_", 2): b"c"}


def test_equal_files_of_a_moving_shot_have_no_fault() -> None:
    assert not fault_of(Run(1, FILES), Run(2, FILES))


def test_a_pass_that_differs_or_is_missing_is_named() -> None:
    differing = {**FILES, ("passes_", 2): b"d"}
    lacking = {key: digest for key, digest in FILES.items() if key != ("passes_", 2)}
    for files in (differing, lacking):
        assert fault_of(Run(1, FILES), Run(1, files)) == "1 of 4 FILES DIFFER, first passes_0002"


def test_a_shot_with_holds_is_no_fair_comparison() -> None:
    held = Run(1, {**FILES, ("", 3): b"b"})
    assert fault_of(held, held) == "THE SHOT HAS HOLDS"


def test_the_summary_counts_cancelled_shots_and_names_those_without_figures() -> None:
    ratios = {"a": [Ratio(1.0)], "b": [Ratio(3.5, is_cancelled=True)], "c": [Ratio(1.2)], "d": []}
    assert summary(ratios, 1.05) == [
        "3 of 4 shots: median 1.200, worst >3.500 (b); the goal is at most 1.05",
        "Not measured: d",
    ]


def test_the_summary_names_a_shot_with_wrong_files_in_one_round() -> None:
    ratios = {"a": [Ratio(1.0), Ratio(1.0, has_wrong_files=True)], "b": [Ratio(1.0)]}
    assert summary(ratios, 1.05)[-1] == "Wrong files: a"
