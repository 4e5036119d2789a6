"""The ids of output folders, and the files that were delivered there."""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, new_job_id
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.system.disk import mount_of

pytestmark = pytest.mark.on_windows

OLD, NEW = Blob("a" * 64, 1), Blob("b" * 64, 2)
JOB, OTHER = JobId(b"1" * 16), JobId(b"2" * 16)


def test_a_folder_id_belongs_to_the_first_job_that_uses_it(tmp_path: Path) -> None:
    with closing(OutputFolders(tmp_path / "homes.db")) as folders:
        first, second = (folders.add(tmp_path / "renders") for _ in range(2))
        assert first != second
        assert folders.claim_folder(first, JOB) == tmp_path / "renders"
        assert folders.claim_folder(first, OTHER) is None, (
            "the other job may know the id from the farm"
        )
    with closing(OutputFolders(tmp_path / "homes.db")) as folders:
        assert folders.claim_folder(first, OTHER) is None
        assert folders.claim_folder(first, JOB) == folders.folder(second) == tmp_path / "renders"
        assert folders.folder("of another machine") is None
        assert folders.claim_folder("of another machine", JOB) is None


def test_a_restored_backup_knows_the_folders_of_later_jobs(tmp_path: Path) -> None:
    path, backup = tmp_path / "homes.db", tmp_path / "backup.db"
    OutputFolders(path).close()
    shutil.copy(path, backup)
    with closing(OutputFolders(path)) as folders:
        folder_id = folders.add(tmp_path / "renders")
    assert "renders" not in folder_id, "the farm does not know the folder"
    with closing(OutputFolders(backup)) as folders:
        assert folders.claim_folder(folder_id, JOB) == tmp_path / "renders"
        assert folders.folder(folder_id) == tmp_path / "renders"
        assert folders.mount_point(folder_id) == mount_of(tmp_path)
        assert folders.claim_folder(folder_id, OTHER) is None
    with closing(OutputFolders(tmp_path / "another machine.db")) as folders:
        assert folders.claim_folder(folder_id, JOB) is None


def test_both_the_old_and_the_new_file_may_be_there_until_a_delivery_ends(tmp_path: Path) -> None:
    with closing(OutputFolders(tmp_path / "homes.db")) as folders:
        records = folders.deliveries_of(JOB)
        assert records.delivered(tmp_path, "0001.png") == frozenset()
        records.begin_delivery(tmp_path, "0001.png", OLD)
        records.end_delivery(tmp_path, "0001.png", OLD)
        records.begin_delivery(tmp_path, "0001.png", NEW)
        assert records.delivered(tmp_path / "x" / "..", "0001.png") == {OLD, NEW}
        records.end_delivery(tmp_path, "0001.png", NEW)
        assert records.delivered(tmp_path, "0001.png") == {NEW}
        assert records.delivered(tmp_path, "0002.png") == frozenset()


def test_files_of_older_versions_belong_to_the_jobs_of_that_time(tmp_path: Path) -> None:
    older = sqlite3.connect(tmp_path / "homes.db", isolation_level=None)
    with closing(older) as db:
        for version in "12":
            db.executescript(queries("homes", "migration")[version])
        db.execute("PRAGMA user_version = 2")
        db.execute("INSERT INTO delivered VALUES (?, '0001.png', ?, ?)", (str(tmp_path), *OLD))
    hour_ms = 3_600_000
    with closing(OutputFolders(tmp_path / "homes.db")) as folders:
        earlier, later = (
            folders.deliveries_of(new_job_id(clock.now_ms() + difference_ms, b"r" * 10))
            for difference_ms in (-hour_ms, hour_ms)
        )
        assert earlier.delivered(tmp_path, "0001.png") == {OLD}
        assert later.delivered(tmp_path, "0001.png") == frozenset()
        earlier.begin_delivery(tmp_path, "0001.png", NEW)
        earlier.end_delivery(tmp_path, "0001.png", NEW)
        assert earlier.delivered(tmp_path, "0001.png") == {NEW}


@pytest.mark.parametrize("version", [2, 4])
def test_released_files_keep_their_other_names(tmp_path, version):
    names = {"a (farm)/1.png": "a (farm)/1 (farm 2).png", "2": "2 (farm)", "3.png": "3.png"}
    scripts = queries("homes", "migration")
    with closing(sqlite3.connect(tmp_path / "homes.db", isolation_level=None)) as db:
        db.executescript(scripts["1"] + scripts["2"])
        rows = [(str(tmp_path), path, *OLD) for path in names.values()]
        db.executemany("INSERT INTO delivered VALUES (?, ?, ?, ?)", rows)
        db.executescript(scripts["3"] + scripts["4"] if version == 4 else "")
        db.execute(f"PRAGMA user_version = {version}")
    with closing(OutputFolders(tmp_path / "homes.db")) as folders:
        for own, given in names.items():
            assert folders.delivered_as(tmp_path, own) == {own: set(), given: {OLD}}
        assert folders.renamed() == {}, "their notices have ended with the older program"


def test_other_names_are_forgotten_with_their_files(tmp_path):
    with closing(OutputFolders(tmp_path / "homes.db")) as folders:
        folders.add(tmp_path)
        records = folders.deliveries_of(JOB)
        records.begin_delivery(tmp_path, "1 (farm).png", NEW)
        records.add_other_name(tmp_path, "1.png", "1 (farm).png", is_news=True)
        folders.withhold(JOB, {"2.png"}, ["2.png"])
        (place,) = folders.forget_old(set())
        folders.forget_missing_files(*place)
        assert (folders.renamed(), folders.withheld()) == ({}, {})


def test_a_lost_folder_is_remembered_until_it_is_forgotten_or_a_week_is_over(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "homes.db"
    with closing(OutputFolders(path)) as folders:
        folders.deliveries_of(JOB).begin_delivery(tmp_path, "a/b/1.png", NEW)
        folders.deliveries_of(OTHER).begin_delivery(tmp_path / "a", "b/1.png", NEW)
        folders.lose_folder(tmp_path / "a" / "b", {JOB, OTHER})
        folders.lose_folder(tmp_path / "a" / "b" / "1", {JOB})
    with closing(OutputFolders(path)) as folders:
        assert folders.lost_folders() == dict.fromkeys((JOB, OTHER), tmp_path / "a" / "b")
        folders.forget_lost_folder(JOB)
        assert list(folders.lost_folders()) == [OTHER]
        week_later_ms = clock.now_ms() + 8 * 86_400_000
        monkeypatch.setattr(clock, "now_ms", lambda: week_later_ms)
        assert folders.lost_folders() == {}


def test_a_damaged_file_goes_to_the_quarantine(tmp_path: Path) -> None:
    (tmp_path / "homes.db").write_bytes(b"nonsense" * 1000)
    with closing(OutputFolders(tmp_path / "homes.db")) as folders:
        assert folders.folder(folders.add(tmp_path)) == tmp_path
    assert list((tmp_path / "attic").iterdir())


def test_a_damaged_file_is_replaced_as_soon_as_the_disk_allows_it(tmp_path: Path) -> None:
    path, in_the_way = tmp_path / "homes.db", tmp_path / "attic"
    with closing(OutputFolders(path)) as folders:
        ids = [folders.add(tmp_path) for _ in range(300)]
    spoil_a_page(path)
    in_the_way.touch()
    with closing(OutputFolders(path)) as folders:
        with pytest.raises(FileExistsError):
            [folders.folder(home_id) for home_id in ids]
        in_the_way.unlink()
        assert len([1 for home_id in ids if folders.folder(home_id)]) > 200


def spoil_a_page(path: Path) -> None:
    """Damage a page with rows in the middle of a file; other pages lead to many of these."""
    kinds = path.read_bytes()[::4096]
    with path.open("r+b") as file:
        file.seek(kinds.index(0x0A, len(kinds) // 2) * 4096)
        file.write(b"\xff" * 4096)


def test_a_page_that_is_damaged_during_use_loses_only_its_own_rows(tmp_path: Path) -> None:
    path = tmp_path / "homes.db"
    with closing(OutputFolders(path)) as folders:
        ids = {folders.add(tmp_path / f"renders {number}"): number for number in range(300)}
    spoil_a_page(path)
    with closing(OutputFolders(path)) as folders:
        found = [folders.folder(home_id) for home_id in ids]
        known = [folder for folder in found if folder is not None]
        assert 200 < len(known) < 300
        assert known == [
            tmp_path / f"renders {ids[home_id]}" for home_id in ids if folders.folder(home_id)
        ]
        assert folders.folder(folders.add(tmp_path)) == tmp_path
    assert (tmp_path / "attic" / "homes.db.1").exists()
