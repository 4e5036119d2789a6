"""A download is put together from a folder and the running version."""

from pathlib import Path

import pytest

from downloads.tools import write_files
from flamenco_p2p.common.machine.program_folder import python_in, start_file, version_of
from flamenco_p2p.distribution.fetching import unzipped
from flamenco_p2p.distribution.packing import below, laid_out, pack


def test_packages_that_an_update_has_brought_replace_their_earlier_versions() -> None:
    kept = {"click/core.py": b"", "rich_extras/more.py": b""}
    earlier = {"rich/gone.py": b"", "rich-13.dist-info/METADATA": b""}
    brought = {"rich/new.py": b"", "rich-14.dist-info/METADATA": b""}
    download = pack("windows-x64", "1.0", below("python/packages", kept | earlier), brought)
    assert unzipped(download) == below("flamenco-p2p/python/packages", kept | brought)


@pytest.mark.parametrize(
    ("system", "python"), [("windows-x64", "python.exe"), ("macos-arm64", "bin/python3.14")]
)
def test_python_version_and_start_are_found_in_the_download_for_another_system(
    system: str, python: str, tmp_path: Path
) -> None:
    write_files(tmp_path / "brought", folder := laid_out(system, "3.14", {python: b""}, {}))
    assert python_in(tmp_path / "brought") == tmp_path / "brought/python" / python

    program = {"flamenco_p2p/_version.py": b"__version__ = '1.0'"}
    write_files(place := tmp_path / "current", unzipped(pack(system, "1.0", folder, program)))
    assert version_of(place) == "1.0"
    start = start_file(place)
    assert start.name == python or f"/python/{python}" in start.read_text()
