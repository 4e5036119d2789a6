"""A copied program counts only while it has the files with which it has arrived."""

import hashlib
from pathlib import Path

import pytest

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.software import FolderListing, ListedFile, PortableProgram
from flamenco_p2p.files.copy_folder import CopyFolder, this_system

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize("content", [None, b"cut", b"LIBRARY"])
def test_a_missing_or_changed_file_is_noticed(tmp_path: Path, content: bytes | None) -> None:
    folder = CopyFolder(tmp_path)
    copy = folder.place_of(
        PortableProgram(id="a" * 16, kind="blender", system=this_system(), start="b", origin="/b")
    )
    copy.folder.mkdir(parents=True)
    (copy.folder / "lib").write_bytes(b"library")
    blob = Blob(hashlib.sha256(b"library").hexdigest(), 7)
    folder.save_listing(copy, FolderListing([ListedFile("lib", blob)]))
    folder.keep(copy)
    assert folder.is_whole(copy)
    (copy.folder / "lib").unlink()
    if content is not None:
        (copy.folder / "lib").write_bytes(content)
    assert not CopyFolder(tmp_path).is_whole(copy)
