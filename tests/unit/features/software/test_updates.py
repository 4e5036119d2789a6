"""A container's program is updated only by a new image."""

import sys
from pathlib import Path

import pytest

from flamenco_p2p import __version__
from flamenco_p2p.config import Config
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.features.software.updates import how_to_update


@pytest.mark.parametrize(("theirs", "needed"), [("10.0.0", "10.0.0"), ("0.1.0", __version__)])
def test_a_container_names_the_image_that_it_needs_whatever_its_settings(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, theirs: str, needed: str
) -> None:
    config = Config(updates="always")
    neighbour = NodeView(id=NodeId(bytes(16)), name="anna", version=theirs)
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    assert how_to_update(config, neighbour) == ""
    (tmp_path / "IMAGE").touch()
    assert f"needs the image of version {needed}." in how_to_update(config, neighbour)
