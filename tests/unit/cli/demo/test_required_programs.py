"""The demo on a machine without Blender or its libraries."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p.cli import demo
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.distribution import blender_wheel
from flamenco_p2p.library.job_builder import Scene
from flamenco_p2p.worker.programs import LIBRARIES_DEBIAN, BlenderProgram, FfmpegProgram, Programs

SCENE = Scene(Path("/orrery.blend"), (3, 4))
FFMPEG = FfmpegProgram("embedded", "/ffmpeg")
EMBEDDED = BlenderProgram((5, 0, 1), "embedded", ("python",), "embedded in this program")
COMPLETE = Programs(blenders=(EMBEDDED,), ffmpeg=FFMPEG)
LIBRARIES_MISSING = Programs(
    ffmpeg=FFMPEG, missing=("libX.so is missing.",), libraries_missing=True
)


def machine(monkeypatch: pytest.MonkeyPatch, *found: Programs, root: bool) -> None:
    """Make each search for programs return the next of these results."""
    answers = iter(found)

    async def find_programs() -> Programs:
        return next(answers)

    monkeypatch.setattr(demo, "find_programs", find_programs)
    monkeypatch.setattr("os.geteuid", lambda: 0 if root else 1000, raising=False)


@pytest.fixture
def apt_calls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Replace `apt-get` by a script that records its arguments; return the file with them."""
    calls = tmp_path / "calls"
    program = tmp_path / "apt-get"
    program.write_text(f'#!/bin/sh\necho "$@" >> {calls}\necho E: no such package\nexit $APT\n')
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    monkeypatch.setenv("APT", "0")
    return calls


@pytest.mark.posix
def test_root_gets_missing_libraries_installed(
    apt_calls: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    machine(monkeypatch, LIBRARIES_MISSING, COMPLETE, root=True)
    programs, blender = asyncio.run(demo.programs_for_scene(SCENE))
    assert programs is COMPLETE
    assert blender == "5.0.1 (embedded), embedded in this program"
    assert apt_calls.read_text().splitlines() == ["update", f"install -y {LIBRARIES_DEBIAN}"]
    assert f"apt-get install -y {LIBRARIES_DEBIAN}" in capsys.readouterr().err


@pytest.mark.posix
def test_a_failed_installation_of_libraries_is_reported_with_the_reason(
    apt_calls: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("APT", "100")
    machine(monkeypatch, LIBRARIES_MISSING, root=True)
    with pytest.raises(Refused, match="no such package"):
        asyncio.run(demo.programs_for_scene(SCENE))


@pytest.mark.posix
def test_nothing_is_installed_without_root(
    apt_calls: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    machine(monkeypatch, LIBRARIES_MISSING, root=False)
    with pytest.raises(Refused, match=r"libX\.so is missing"):
        asyncio.run(demo.programs_for_scene(SCENE))
    assert not apt_calls.exists()


def test_without_blender_the_error_says_how_to_install_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    machine(
        monkeypatch,
        Programs(ffmpeg=FFMPEG, fetchable=blender_wheel.pinned("linux-x86_64")),
        root=True,
    )
    monkeypatch.setattr(blender_wheel, "is_asked_for", lambda: False)
    with pytest.raises(Refused, match="flamenco-p2p fetch-blender"):
        asyncio.run(demo.programs_for_scene(SCENE))
