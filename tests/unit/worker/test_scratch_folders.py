"""Programs leave no temporary files behind, even if they or their worker are killed."""

import asyncio
import subprocess
import sys
from pathlib import Path

import pytest

from flamenco_p2p.common.machine.own_folders import make_folder
from flamenco_p2p.worker import process
from flamenco_p2p.worker.process import delete_abandoned, keep_file, scratch_variables

CRASH = """
import os, tempfile
tempfile.mkdtemp()
print(tempfile.gettempdir(), flush=True)
os.abort()
"""


@pytest.fixture(autouse=True)
def temporary(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Use a folder of the test as the system's folder for temporary files."""
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    return tmp_path


@pytest.fixture
def ended_process() -> int:
    with subprocess.Popen([sys.executable, "-c", ""]) as process:
        return process.pid


async def test_temporary_files_of_a_program_that_crashes_are_deleted(temporary: Path) -> None:
    lines: list[str] = []

    async def on_line(line: str) -> None:
        lines.append(line)

    argv = (sys.executable, "-c", CRASH)
    await process.run(argv, on_line=on_line, on_start=lambda _: None, on_end=lambda _: None)
    assert Path(lines[0]).parent == temporary
    assert not names_in(temporary)


async def test_a_kept_file_outlives_its_program(temporary: Path) -> None:
    async with scratch_variables() as variables:
        picture = Path(variables["TMPDIR"], "0012.jpg")
        await asyncio.to_thread(picture.write_text, "picture")
        kept = await asyncio.to_thread(keep_file, picture)
    assert await asyncio.to_thread(kept.read_text) == "picture"
    assert kept.stem.endswith("-0012")
    assert names_in(temporary) == {kept.name}


async def test_folders_of_killed_workers_are_deleted_and_no_others(
    temporary: Path, ended_process: int
) -> None:
    abandoned = temporary / f"flamenco-p2p-of-{ended_process}-x"
    await asyncio.to_thread(make_folder, abandoned)
    (abandoned / "blender").mkdir()
    (temporary / f"flamenco-p2p-of-{ended_process}-x-0001.jpg").write_text("picture")
    (temporary / "flamenco-p2p-of-mine").mkdir()
    async with scratch_variables() as variables:
        await asyncio.to_thread(delete_abandoned)
        in_use = Path(variables["TMPDIR"]).name
        assert names_in(temporary) == {"flamenco-p2p-of-mine", in_use}


def names_in(folder: Path) -> set[str]:
    return {each.name for each in folder.iterdir()}
