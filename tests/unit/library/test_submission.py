"""A person is asked once for each add-on."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p.library.shots_child import _Child
from flamenco_p2p.library.submission import Submitter
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.submit.shot_submissions import ShotsOrder
from flamenco_p2p.wire.shots import ShotsWanted
from flamenco_p2p.wire.submissions import BlenderProfile, UsedAddon

pytestmark = pytest.mark.on_windows


def profile(*modules: str) -> BlenderProfile:
    return BlenderProfile(addons=tuple(UsedAddon(module=module) for module in modules))


def test_an_answer_is_remembered_until_a_person_chooses_otherwise(tmp_path: Path) -> None:
    asked: list[str] = []

    def answer(text: str, **_: bool) -> bool:
        asked.append(text)
        return "shapes" in text

    def copied(wanted: bool | None = None, *, quiet: bool = False) -> list[bool]:
        uses = profile("shapes", "waves")
        submitter = Submitter(TargetNode(tmp_path))
        submitter.warn = pytest.fail
        if not quiet:
            submitter.ask = answer
        return [one.copy for one in asyncio.run(submitter.with_consent(uses, wanted=wanted)).addons]

    assert copied(quiet=True) == [False, False]
    assert (copied(), copied(), copied(quiet=True)) == ([True, False],) * 3
    assert len(asked) == 2
    assert (copied(wanted=True), copied()) == ([True, True],) * 2
    assert (copied(wanted=False), copied()) == ([False, False],) * 2
    assert len(asked) == 2


def test_files_of_blenders_chooser_bring_the_addons_that_its_panel_allows(tmp_path: Path) -> None:
    wanted = ShotsWanted(paths=("a.blend",), profile=profile(), copied_addons=("waves", "unused"))
    child = _Child(ShotsOrder(id="1", data_dir=bytes(tmp_path), wanted=wanted))
    chosen = asyncio.run(child.with_consent(profile("shapes", "waves"), wanted=None))
    assert {one.module: one.copy for one in chosen.addons} == {"shapes": False, "waves": True}
