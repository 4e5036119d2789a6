"""A start as administrator must not lock the user out of the data folder.

Wine has one user, and keeps only what a mode of Unix can express. So the rights are stand-ins.
"""

from pathlib import Path

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.files import folders

pytestmark = pytest.mark.on_windows

OF_PYTHON = "D:P(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)(A;OICI;FA;;;OW)"  # for the mode 0o700
INHERITED = "D:AI(A;ID;FA;;;SY)(A;ID;FA;;;BA)(A;ID;FA;;;OW)"


class Rights:
    """A data folder in which an older version has made `logs`. Writing reaches Windows, too."""

    def __init__(self, folder: Path, patch: pytest.MonkeyPatch) -> None:
        self.folder, self.log = folder, folder / "logs/node.log"
        (folder / "logs/temporary").mkdir(parents=True)
        self.log.write_text("old")
        self.acls = dict.fromkeys((folder / "logs", folder / "logs/temporary"), OF_PYTHON)
        self.acls[self.log] = INHERITED
        self.denied: set[Path] = set()
        self.inheriting: list[str] = []
        read, write = folders.read_acl, folders._write_acl

        def reading(path: Path) -> str:
            if path in self.denied:
                raise PermissionError(13, "Access is denied")
            return self.acls.get(path) or read(path)

        def writing(path: Path, text: str, *kind: object) -> None:
            self.inheriting += [path.name] if kind == (folders._INHERITING_ACL,) else []
            write(path, "D:(A;OICI;FA;;;WD)" if kind else text, *kind)  # Wine inherits nothing

        patch.setattr(folders, "read_acl", reading)
        patch.setattr(folders, "_write_acl", writing)


def test_folders_of_an_older_version_inherit_the_users_rights_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    rights = Rights(tmp_path, monkeypatch)
    folders.make_private(tmp_path)
    assert rights.inheriting == ["temporary", "logs"]
    assert rights.log.read_text() == "old"


@pytest.mark.parametrize("denied", ["logs", "logs/node.log"])
def test_a_user_who_is_locked_out_hears_the_remedy_and_it_still_works(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, denied: str
) -> None:
    rights = Rights(tmp_path, monkeypatch)
    rights.denied.add(tmp_path / denied)
    with pytest.raises(Refused, match="Only administrators may use logs") as refusal:
        folders.make_private(tmp_path)
    assert "once as administrator" in refusal.value.remedy
    assert not rights.inheriting  # or that start would find nothing to repair
