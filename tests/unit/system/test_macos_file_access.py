"""On a Mac, refusals and waits name the permission for people's folders."""

import errno
import sys
from pathlib import Path

import pytest

from flamenco_p2p.files.output_folder import Unwritable
from flamenco_p2p.system.drives import NotAnswering
from flamenco_p2p.system.errors import file_error_text

SETTINGS = "Privacy & Security > Files & Folders"


@pytest.mark.parametrize("system", ["darwin", "linux"])
def test_only_a_mac_is_sent_to_its_settings_and_not_for_a_files_own_rights(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, system: str
) -> None:
    by_system, by_rights = OSError(errno.EPERM, "No"), OSError(errno.EACCES, "No")
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", system)
        texts = [
            Unwritable(tmp_path, by_system),
            file_error_text(by_system),
            NotAnswering(tmp_path),
        ]
        others = [Unwritable(tmp_path, by_rights), file_error_text(by_rights)]
    assert {SETTINGS in str(text) for text in texts} == {system == "darwin"}
    assert not any(SETTINGS in str(text) for text in others)
