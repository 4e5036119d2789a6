"""The worker asks a program what it can do only once, until its file changes."""

import asyncio
import os
from pathlib import Path

import platformdirs
import pytest

from flamenco_p2p.worker import programs
from flamenco_p2p.worker.programs import (
    MAX_WRAPPER_BYTES,
    BlenderProgram,
    cache_answer,
    cached_answer,
    probe_blender,
)


@pytest.fixture(autouse=True)
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Use a temporary folder instead of the user's cache."""
    place = tmp_path / "cache"
    monkeypatch.setattr(platformdirs, "user_cache_path", lambda *_, **__: place)
    return place


def program(path: Path, version: str, size: int = MAX_WRAPPER_BYTES) -> str:
    """Write a program that reports to be a Blender."""
    path.write_text(f"#!/bin/sh\necho Blender {version}\nexit\n".ljust(size))
    path.chmod(0o755)
    return str(path)


def probed_version(path: str) -> tuple[int, ...]:
    found = asyncio.run(probe_blender("configured", path))
    assert isinstance(found, BlenderProgram)
    return found.version


@pytest.mark.posix
def test_a_blender_is_asked_for_its_version_only_once_until_it_changes(tmp_path: Path) -> None:
    path = program(tmp_path / "blender", "4.2.1")
    assert probed_version(path) == (4, 2, 1)
    assert cached_answer(path) == "4 2 1\n"
    cache_answer(path, "4 2 2\n")
    assert probed_version(path) == (4, 2, 2)  # remembered, not started again
    assert probed_version(program(tmp_path / "blender", "5.1.0", MAX_WRAPPER_BYTES + 1)) == (
        5,
        1,
        0,
    )


@pytest.mark.posix
def test_a_wrapper_script_is_asked_each_time(tmp_path: Path) -> None:
    path = program(tmp_path / "blender", "4.2.1", size=0)
    assert probed_version(path) == (4, 2, 1)
    assert not cached_answer(path)


@pytest.mark.posix
def test_the_version_of_a_broken_or_missing_blender_is_not_remembered(tmp_path: Path) -> None:
    path = program(tmp_path / "blender", "?")
    assert isinstance(asyncio.run(probe_blender("configured", path)), str)
    assert not cached_answer(path)
    Path(path).unlink()
    assert not cached_answer(path)


@pytest.mark.posix
def test_a_blender_is_found_without_a_cache_folder(tmp_path: Path, cache: Path) -> None:
    cache.write_text("no folder")
    path = program(tmp_path / "blender", "4.2.1")
    assert probed_version(path) == (4, 2, 1)
    assert not cached_answer(path)


@pytest.mark.posix
def test_an_ffmpeg_is_asked_for_its_encoders_only_once_until_it_changes(tmp_path: Path) -> None:
    def encoders(name: str, size: int) -> frozenset[str]:
        path = tmp_path / "ffmpeg"
        starts = f"echo >>{tmp_path}/starts"
        answer = f"echo 'ffmpeg version 7'; echo ' V....D {name}   Video'"
        path.write_text(f"#!/bin/sh\n{starts}; {answer}\nexit\n".ljust(size))
        path.chmod(0o755)
        for _ in range(2):
            found = asyncio.run(programs._probe_ffmpeg("installed", str(path)))
            assert found is not None
        return found.encoders

    assert encoders("mpeg4", MAX_WRAPPER_BYTES) == {"mpeg4"}
    assert encoders("libx264", MAX_WRAPPER_BYTES + 1) == {"libx264"}
    assert (tmp_path / "starts").read_text() == "\n" * 2


@pytest.mark.parametrize(("beginning", "known"), [(b"\x7fELF", "mpeg4"), (b"#!/bin/sh", "")])
def test_the_answer_of_a_small_program_is_remembered_until_libraries_of_the_system_change(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, beginning: bytes, known: str
) -> None:
    path, libraries = tmp_path / "ffmpeg", tmp_path / "ld.so.cache"
    monkeypatch.setattr(programs, "_SYSTEM_PROGRAMS", str(tmp_path.resolve()))
    monkeypatch.setattr(programs, "_SYSTEM_LIBRARIES", str(libraries))
    path.write_bytes(beginning)
    libraries.touch()
    programs.cache_answer(str(path), "mpeg4")
    assert programs.cached_answer(str(path)) == known
    os.utime(libraries, (1, 1))
    assert programs.cached_answer(str(path)) == ""
