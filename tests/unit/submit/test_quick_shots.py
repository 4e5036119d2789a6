"""Which shots are rendered whole after a fix, as that is quicker than a search."""

from __future__ import annotations

import asyncio
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.kept import FinishedFrame
from flamenco_p2p.in_blender.results.marks import set_output_mark
from flamenco_p2p.submit.keys import quick_shots
from flamenco_p2p.submit.keys.versions import Version
from tests.support.variables import ALWAYS_COMPARE


def rendered_into(folder: Path, *, is_shared: bool) -> Version:
    folder.mkdir()
    (path := folder / "0001.png").write_text("rendered")
    set_output_mark(str(path))
    (folder / "notes.txt").write_text("no picture")
    files = {"paths": (str(path),)} if is_shared else {"results": (OutputFile(path.name, "", 8),)}
    finished = SimpleNamespace(frames=[FinishedFrame(1, rendering_s=0.1, **files)])
    return Version(SimpleNamespace(output="" if is_shared else str(folder)), finished, {1}, True)


@pytest.mark.parametrize("is_shared", [False, True])
@pytest.mark.parametrize("painted", ["", "last/0001.png", "last/0001.png.old", "older/0001.png"])
def test_a_quick_shot_is_searched_if_any_version_has_a_retouch(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, painted: str, *, is_shared: bool
) -> None:
    versions = [rendered_into(tmp_path / one, is_shared=is_shared) for one in ("last", "older")]
    monkeypatch.delenv(ALWAYS_COMPARE)
    monkeypatch.setattr(quick_shots, "versions_for_keys", AsyncMock(return_value=versions))
    if painted:
        (tmp_path / painted).write_text("painted over")
    new = SimpleNamespace(frames={1}, wanted=SimpleNamespace(blendfile=tmp_path / "shot.blend"))
    assert asyncio.run(quick_shots.is_quick_shot(None, new, versions[0])) == (not painted)
