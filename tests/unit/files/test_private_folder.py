"""Other users cannot read the data folder, but reach what is shared in it."""

import re
import sys
from pathlib import Path

import pytest

from flamenco_p2p.files import folders

pytestmark = pytest.mark.on_windows

PRIVATE = ("farm.db", "farm.db-wal", "flamenco-p2p.toml.bak", "logs/node.log", "attic/farm.db.1")
PUBLIC = ("address", "shared-storage/jobs/shot.blend", "my frames/1.png")


def others_read(folder: Path, name: str) -> bool:
    path = folder / name
    if sys.platform == "win32":  # Wine passes no ACL on to files that exist
        acl = folders.read_acl(folder if name in PRIVATE else path)
        return bool(re.search(r";(WD|BU|AU)\)", acl))
    passes = all((folder / one).stat().st_mode & 0o011 for one in Path(name).parents)
    return passes and bool(path.stat().st_mode & 0o044)


def test_the_folder_of_an_older_version_is_closed_except_for_what_is_shared(tmp_path: Path) -> None:
    folder, names = tmp_path / "data", (*PRIVATE, *PUBLIC)
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(b"old")
    for path in (folder, *folder.rglob("*")):
        path.chmod(0o755)
    assert all(others_read(folder, name) for name in names)
    for _ in range(2):
        folders.make_private(folder)
        assert tuple(name for name in names if others_read(folder, name)) == PUBLIC
    assert {(folder / name).read_bytes() for name in names} == {b"old"}
    (folder / "new").write_bytes(b"")
