"""Finds and deletes what a node has made in its data folder. All functions block.

People may have put their own files there, such as scenes, job types or delivered frames.
"""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from flamenco_p2p.cluster.persistence import way_back
from flamenco_p2p.common.machine import own_files
from flamenco_p2p.common.machine.node_search import DATA_MARK
from flamenco_p2p.common.machine.own_folders import (
    Contents,
    contents_of,
    delete_paths,
    delete_tree,
    is_link,
    is_own,
    own_folders_in,
)
from flamenco_p2p.common.machine.own_names import DATA_FOLDER
from flamenco_p2p.data_folder import LOCK_FILE, DataFolder
from flamenco_p2p.features.software import updates
from flamenco_p2p.files.blobs.checkouts import Checkouts
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.folders import OWN_STORAGE
from flamenco_p2p.integrations.executables import load_command


def find(data_dir: Path) -> Contents:
    """Return the node's files and trees, and the folders that go if they are empty then."""
    files, folders = _files(data_dir)
    trees = [contents_of(tree) for tree in _trees(data_dir, folders)]
    last = [path for path in _last_files(data_dir) if path.is_file()]
    return Contents(
        [*(path for tree in trees for path in tree.paths), *files, *last],
        [*(path for tree in trees for path in tree.folders), *folders],
    )


def delete(folder: DataFolder) -> None:
    """Delete as much as possible, and release the folder. Raises `OSError`."""
    data_dir, storage = folder.path, folder.path / OWN_STORAGE
    if not any(map(is_link, (storage, storage / "jobs", storage / "file-store"))):
        with ThreadPoolExecutor(1) as threads:
            Checkouts(storage / "jobs", BlobStore(storage / "file-store", "", threads)).remove_all()
    files, folders = _files(data_dir)
    trees = _trees(data_dir, folders)
    for tree in trees:
        delete_tree(tree, ignore_errors=True)
    try:
        delete_paths(Contents(files, folders))
    finally:
        folder.release()
    delete_paths(Contents(_last_files(data_dir), [data_dir]))
    for tree in trees:  # this reports what has failed above
        delete_tree(tree)


def _files(data_dir: Path) -> Contents:
    files, folders = own_files.find(data_dir, DATA_FOLDER)
    return Contents([file for file in files if _has_own_content(file, data_dir)], folders)


def _has_own_content(file: Path, data_dir: Path) -> bool:
    """People may well choose these names, too."""
    if file == data_dir / "temporary":
        return not file.stat().st_size
    if file.parent == data_dir / "hooks" and file.suffix == ".json":
        return load_command(data_dir, file.stem) is not None
    return True


def _trees(data_dir: Path, folders: list[Path]) -> list[Path]:
    """Return the marked folders in those of the node's folders that are no links."""
    places = ("work/inputs", "work/outputs", "programs", "submitting", updates.FOLDER)
    parents = {data_dir / place for place in places}.intersection(folders)
    former_data = filter(is_own, [data_dir / way_back.FOLDER])
    return [*former_data, *(tree for parent in parents for tree in own_folders_in(parent))]


def _last_files(data_dir: Path) -> list[Path]:
    return [data_dir / LOCK_FILE, data_dir / DATA_MARK]
