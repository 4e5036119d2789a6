"""The installer as a process, with small programs that print what their files contain."""

import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.machine.own_folders import MARK, make_folder
from flamenco_p2p.common.machine.program_folder import delete_programs
from flamenco_p2p.distribution import installer, packing
from flamenco_p2p.distribution.installation import Shortcuts
from flamenco_p2p.distribution.installer import NewerInstalled, install
from flamenco_p2p.distribution.replacing import SET_ASIDE
from tests.trials.software import interrupted_installer

pytestmark = pytest.mark.linux

START = f"""#!/bin/sh
[ "$1" = install-unpacked ] && exec "{sys.executable}" -m flamenco_p2p.cli "$@"
cd "${{0%/*}}/.." && cat flamenco_p2p/*
"""


def unpack(folder: Path, version: str) -> Path:
    files = {
        "bin/flamenco-p2p": START,
        "flamenco_p2p/_version.py": f"__version__ = '{version}'\n",
        f"flamenco_p2p/only_in_{version}.py": version,
        f"flamenco-p2p-{version}-linux-x86_64": "",
    }
    for name, text in files.items():
        path = folder / version / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)
    return folder / version


def read_folder(folder: Path) -> packing.Files:
    return packing.read_folder(folder, without=[MARK])


def output_of(program: Path) -> str:
    return subprocess.check_output([program / "bin/flamenco-p2p"], text=True)


@pytest.fixture
def place(tmp_path: Path) -> Path:
    return tmp_path / "Anna's programs" / "current"


@pytest.mark.parametrize(("fault", "is_first"), [("kill", True), ("kill", False), ("fail", False)])
def test_a_whole_version_starts_after_an_interruption_at_each_step(
    fault: str, is_first: bool, tmp_path: Path, place: Path
) -> None:
    seen = []
    for step in itertools.count():
        shutil.rmtree(tmp_path)
        old, new = unpack(tmp_path, "1.0"), unpack(tmp_path, "2.0")
        if not is_first:
            install(old, place)
        argv = [sys.executable, interrupted_installer.__file__, fault, str(step), new, place]
        done = subprocess.run(argv, capture_output=True, text=True)
        if "interrupted" not in done.stdout:
            assert done.returncode == 0, done.stderr
            break
        assert done.returncode in ((-signal.SIGKILL,) if fault == "kill" else (0, 2)), done.stderr
        shutil.rmtree(new)  # as the installer's callers do
        seen.append(output_of(place) if place.exists() else None)

        if seen[-1] == output_of(unpack(tmp_path, "2.0")):
            with pytest.raises(NewerInstalled):
                install(old, place)
        else:
            assert done.returncode != 0
            install(new, place)
        assert read_folder(place) == read_folder(new), step
        assert [*place.parent.iterdir()] == [place]
    assert set(seen) == {None if is_first else output_of(old), output_of(new)}


def test_an_older_version_is_installed_only_on_request(tmp_path: Path, place: Path) -> None:
    old, new = unpack(tmp_path, "0.9"), unpack(tmp_path, "0.10")
    install(new, place)
    with pytest.raises(NewerInstalled, match=r"0\.10"):
        install(old, place)
    assert output_of(place) == output_of(new)
    install(old, place, allow_older=True)
    assert output_of(place) == output_of(old)


def test_a_version_that_does_not_start_replaces_nothing(tmp_path: Path, place: Path) -> None:
    old, new = unpack(tmp_path, "1.0"), unpack(tmp_path, "2.0")
    (new / "bin/flamenco-p2p").write_text("#!/bin/sh\necho libz is missing; exit 1")
    install(old, place)
    with pytest.raises(Conflict, match="libz is missing"):
        install(new, place)
    assert read_folder(place) == read_folder(old)


def test_a_program_that_keeps_running_is_not_replaced(tmp_path, place, monkeypatch) -> None:
    monkeypatch.setattr(installer, "END_LIMIT_S", 0)
    install(old := unpack(tmp_path, "1.0"), place)
    python = shutil.copy(shutil.which("cat"), place / "bin/python")
    with subprocess.Popen([python], stdin=subprocess.PIPE):
        install(old, place)  # the same version needs no change
        with pytest.raises(Conflict, match="Press Quit"):
            install(unpack(tmp_path, "2.0"), place)
    assert output_of(place) == output_of(old)


def test_files_and_folders_can_swap_names_and_the_users_files_stay(tmp_path, place) -> None:
    old, new = unpack(tmp_path, "1.0"), unpack(tmp_path, "2.0")
    for path in (old / "lib/a", old / "lib/b/c", new / "lib/a/c", new / "lib/b"):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    install(old, place)
    (place / "notes.txt").write_text("mine")
    install(new, place)
    assert read_folder(place) == read_folder(new) | {"notes.txt": b"mine"}


def test_of_simultaneous_installers_the_newest_wins(tmp_path: Path, place: Path) -> None:
    programs = [unpack(tmp_path, f"{major}.0") for major in (4, 3, 2, 1)]
    installers = [
        subprocess.Popen([program / "bin/flamenco-p2p", "install-unpacked", program, place])
        for program in programs
    ]
    assert {process.wait() for process in installers} <= {0, 3}
    assert read_folder(place) == read_folder(programs[0])


def test_an_older_download_for_linux_starts_the_newer_program(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "Anna's data"))
    download = tmp_path / "download"
    for version, started in (("1.0", "1.0"), ("3.0", "3.0"), ("2.0", "3.0")):
        files = read_folder(unpack(tmp_path, version))
        download.write_bytes(packing.one_file(files, "linux-x86_64", version))
        done = subprocess.run(["sh", download, "status"], capture_output=True, text=True)
        assert done.stdout == output_of(tmp_path / started), done.stderr
        assert ("A newer flamenco-p2p" in done.stderr) == (version != started)
    assert [one.name for one in tmp_path.glob("Anna's data/flamenco-p2p/program/*")] == ["current"]


def test_command_and_menu_lead_to_a_new_download_before_it_has_run_a_node(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    old = Shortcuts(unpack(tmp_path / "data/flamenco-p2p/program", "1.0"), tmp_path)
    old.write()
    download = tmp_path / "download"
    files = read_folder(unpack(tmp_path, "2.0"))
    download.write_bytes(packing.one_file(files, "linux-x86_64", "2.0"))
    done = subprocess.run(["sh", download, "status"], capture_output=True, text=True, check=True)
    start = old.command.readlink()
    assert output_of(start.parents[1]) == output_of(tmp_path / "2.0")
    assert str(start) in old.menu_entry.read_text()
    assert "restart" in done.stderr


def test_only_old_scratch_folders_of_installers_are_deleted(tmp_path: Path, place: Path) -> None:
    theirs = write_by_hand(place.parent, "unpacking-theirs/notes.txt")
    for name in ("unpacking-old", "unpacking-recent", "another"):
        make_folder(place.with_name(name))
    for name in ("unpacking-old", "unpacking-theirs", "another"):
        os.utime(place.with_name(name), (1, 1))
    program = unpack(tmp_path, "1.0")
    subprocess.run([program / "bin/flamenco-p2p", "install-unpacked", program, place], check=True)
    left = {one.name for one in place.parent.iterdir()}
    assert left == {"another", "current", "unpacking-recent", "unpacking-theirs"}
    assert packing.read_folder(place.parent).items() >= theirs.items()


def write_by_hand(folder: Path, *names: str) -> dict[str, bytes]:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("made by hand")
    return dict.fromkeys(names, b"made by hand")


def test_peoples_files_in_the_programs_folders_outlast_update_and_removal(
    tmp_path: Path, place: Path
) -> None:
    theirs = write_by_hand(place, "bin/before.sh")
    install(unpack(tmp_path, "1.0"), place)
    theirs |= write_by_hand(place, "bin/after.sh", "bin/tools/a.py", "flamenco_p2p/mine.py")
    theirs |= write_by_hand(place, "flamenco-p2p-0.1-my-notes.txt")
    install(new := unpack(tmp_path, "2.0"), place)
    assert read_folder(place) == read_folder(new) | theirs
    delete_programs(place.parent)
    assert packing.read_folder(place) == theirs


@pytest.mark.parametrize(
    "name", ["current/bin", "current/bin/flamenco-p2p", "current/bin/flamenco-p2p/a",
             "current.new/files/a", "current.new/lock", "current.new"],
)  # fmt: skip
def test_an_installation_is_refused_if_it_needs_the_name_of_a_persons_file(
    name: str, tmp_path: Path, place: Path
) -> None:
    theirs = write_by_hand(place.parent, name)
    with pytest.raises(Conflict, match="Move that away"):
        install(unpack(tmp_path, "1.0"), place)
    assert packing.read_folder(place.parent) == theirs


def test_nothing_is_installed_through_a_link(tmp_path: Path, place: Path) -> None:
    install(unpack(tmp_path, "1.0"), place)
    (place / "flamenco_p2p").rename(moved := tmp_path / "moved")
    (place / "flamenco_p2p").symlink_to(moved)
    before = read_folder(moved)
    with pytest.raises(Conflict, match="Move that away"):
        install(unpack(tmp_path, "2.0"), place)
    assert read_folder(moved) == before


def test_a_program_without_a_list_is_set_aside_whole_after_a_kill_at_each_step(
    tmp_path: Path, place: Path
) -> None:
    for step in itertools.count():
        shutil.rmtree(tmp_path)
        shutil.copytree(unpack(tmp_path, "1.0"), place)
        write_by_hand(place, "bin/mine.sh", "notes.txt")
        before, new = read_folder(place), unpack(tmp_path, "2.0")
        argv = [sys.executable, interrupted_installer.__file__, "kill", str(step), new, place]
        done = subprocess.run(argv, capture_output=True, text=True)
        install(new, place)

        assert output_of(place) == output_of(new), step
        delete_programs(place.parent)
        assert (place / "notes.txt").exists()
        left = packing.read_folder(place).items()
        assert {re.sub(rf"{SET_ASIDE}-\w+/", "", name): one for name, one in left} == before, step
        if "interrupted" not in done.stdout:
            assert done.returncode == 0, done.stderr
            break


def test_a_persons_python_beside_a_download_is_not_set_aside(tmp_path: Path, place: Path) -> None:
    theirs = write_by_hand(place, "python/python.exe", "flamenco-p2p-1.0-windows-x64-setup.exe")
    (new := unpack(tmp_path, "2.0")).joinpath("python").mkdir()
    (new / "python/python.exe").touch()
    with pytest.raises(Conflict, match="Move that away"):
        install(new, place)
    assert packing.read_folder(place) == theirs
