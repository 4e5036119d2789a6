"""A person is asked once for each add-on."""

from __future__ import annotations

from pathlib import Path

import pytest

from flamenco_p2p.library.addon_consent import with_consent
from flamenco_p2p.wire.jobs.submissions import BlenderProfile, UsedAddon


def profile(*modules: str) -> BlenderProfile:
    return BlenderProfile(addons=tuple(UsedAddon(module=module) for module in modules))


def test_an_answer_is_remembered_until_a_person_chooses_otherwise(tmp_path: Path) -> None:
    asked: list[str] = []

    def answer(text: str) -> bool:
        asked.append(text)
        return "shapes" in text

    def copied(wanted: bool | None = None, *, quiet: bool = False) -> list[bool]:
        uses = profile("shapes", "waves")
        return [
            one.copy
            for one in with_consent(
                uses, tmp_path, wanted=wanted, ask=None if quiet else answer, say=pytest.fail
            ).addons
        ]

    assert copied(quiet=True) == [False, False]
    assert (copied(), copied(), copied(quiet=True)) == ([True, False],) * 3
    assert len(asked) == 2
    assert (copied(wanted=True), copied()) == ([True, True],) * 2
    assert (copied(wanted=False), copied()) == ([False, False],) * 2
    assert len(asked) == 2
