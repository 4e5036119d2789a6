"""The worker chooses the right Blender, and explains what is missing."""

import shutil
import sys
from pathlib import Path

import pytest

from flamenco_p2p.worker import programs
from flamenco_p2p.worker.programs import (
    BlenderKind,
    BlenderProgram,
    BlenderRequirement,
    FfmpegProgram,
    NoBlender,
    Programs,
    find_programs,
)
from tests.support.embedded import EMBEDDED_BLENDER


def blender(version: tuple[int, int, int], kind: BlenderKind = "installed") -> BlenderProgram:
    return BlenderProgram(version, kind, (f"/{kind}/{version}",), f"/{kind}/{version}")


OLD, MIDDLE, NEW = blender((3, 4, 1)), blender((4, 2, 3)), blender((5, 1, 0))
EMBEDDED = blender((5, 0, 1), "embedded")
EMBEDDED_MIDDLE = blender((4, 2, 9), "embedded")
CONFIGURED = blender((4, 2, 0), "configured")


@pytest.mark.parametrize(
    ("here", "version", "newer", "chosen"),
    [
        ((OLD, MIDDLE, NEW), (4, 2), False, MIDDLE),
        ((OLD, MIDDLE, NEW), (4, 2), True, MIDDLE),
        ((OLD, MIDDLE, NEW), (4, 0), True, MIDDLE),
        ((MIDDLE, NEW, EMBEDDED), (5, 0), True, EMBEDDED),
        ((NEW, EMBEDDED), (4, 5), True, EMBEDDED),
        ((EMBEDDED_MIDDLE, MIDDLE), (4, 2), False, MIDDLE),
        ((EMBEDDED_MIDDLE, MIDDLE, CONFIGURED), (4, 2), False, CONFIGURED),
        ((MIDDLE, blender((4, 2, 7))), (4, 2), False, blender((4, 2, 7))),
        ((OLD, MIDDLE, EMBEDDED), None, False, MIDDLE),
        ((EMBEDDED,), None, False, EMBEDDED),
    ],
)
def test_the_nearest_suitable_blender_is_chosen(
    here: tuple[BlenderProgram, ...],
    version: tuple[int, int] | None,
    newer: bool,
    chosen: BlenderProgram,
) -> None:
    for order in (here, here[::-1]):
        assert Programs(order).choose_blender(BlenderRequirement(version, newer)) == chosen


def test_without_a_requirement_an_installed_blender_is_chosen() -> None:
    assert Programs((EMBEDDED, OLD, MIDDLE)).choose_blender(None) == MIDDLE


@pytest.mark.parametrize(
    ("here", "version", "newer", "says"),
    [
        ((OLD, MIDDLE), (4, 5), True, "needs Blender 4.5 or newer; this machine has 3.4.1, 4.2.3."),
        ((NEW,), (4, 2), False, "needs Blender 4.2; this machine has 5.1.0."),
        ((), (4, 2), True, "No Blender was found"),
    ],
)
def test_an_older_blender_is_never_chosen_and_the_reason_is_given(
    here: tuple[BlenderProgram, ...], version: tuple[int, int], newer: bool, says: str
) -> None:
    choice = Programs(here).choose_blender(BlenderRequirement(version, newer))
    assert isinstance(choice, NoBlender)
    assert says in choice.reason


def test_a_machine_takes_no_tasks_whose_program_is_missing() -> None:
    kinds = ("blender", "ffmpeg", "misc", "ours")
    assert Programs().runnable_task_types(kinds) == ("misc", "ours")
    assert Programs(ffmpeg=FfmpegProgram("installed", "/f")).runnable_task_types(kinds) == kinds[1:]
    assert Programs((OLD,)).runnable_task_types(kinds) == kinds  # Blender makes videos, too


def test_a_machine_without_programs_explains_how_to_install_them() -> None:
    text = " ".join(Programs().describe())
    assert "blender.org" in text
    assert "To make videos on this machine, install Blender or FFmpeg" in text


def test_the_error_for_a_missing_library_contains_the_install_command() -> None:
    output = ["ImportError: libXi.so.6: cannot open shared object file: No such file or directory"]
    sentence = programs._embedded_blender_error(output)
    assert "libXi.so.6" in sentence
    assert "sudo apt-get install -y libx11-6 " in sentence


@pytest.mark.parametrize(
    ("line", "version"),
    [
        ("Blender 3.4.1", (3, 4, 1)),
        ("Blender 4.2.23 LTS", (4, 2, 23)),
        ("Blender 2.82 (sub 7)", (2, 82, 0)),
        ("Blinder 1.0", None),
    ],
)
def test_versions_are_parsed(line: str, version: tuple[int, int, int] | None) -> None:
    assert programs._parse_version(["warning first", line]) == version


@pytest.mark.posix
async def test_the_error_names_a_program_that_is_not_a_blender(tmp_path: Path) -> None:
    impostor = tmp_path / "blender"
    impostor.write_text("#!/bin/sh\necho hello")
    impostor.chmod(0o755)
    found = await find_programs([str(impostor), str(tmp_path / "none")])
    assert not [one for one in found.blenders if one.kind == "configured"]
    text = " ".join(found.describe())
    assert "its output: hello" in text
    assert "no such file or directory" in text


@pytest.mark.posix
async def test_a_configured_blender_is_preferred(tmp_path: Path) -> None:
    own = tmp_path / "blender"
    own.write_text("#!/bin/sh\necho Blender 9.1.2")
    own.chmod(0o755)
    found = await find_programs([str(own)])
    assert found.choose_blender(None) == BlenderProgram(
        (9, 1, 2), "configured", (str(own),), str(own)
    )


@pytest.mark.posix
def test_blender_is_found_in_the_applications_folder_of_a_mac(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    blender = tmp_path / "Applications" / "Blender 4.5.app" / "Contents" / "MacOS" / "Blender"
    blender.parent.mkdir(parents=True)
    blender.touch(0o755)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(sys, "platform", "darwin")
    assert ("installed", str(blender)) in programs.blender_candidates([])


@pytest.mark.blender
async def test_the_installed_blender_is_found_with_its_version() -> None:
    path = shutil.which("blender")
    assert path is not None
    (installed,) = [one for one in (await find_programs()).blenders if one.kind == "installed"]
    assert installed.argv == (path,)
    assert installed.version >= (3, 0, 0)


@pytest.mark.blender
async def test_the_embedded_blender_is_found_with_its_version() -> None:
    found = await find_programs()
    (embedded,) = [one for one in found.blenders if one.kind == "embedded"]
    assert (embedded.argv[0], embedded.argv[-1]) == EMBEDDED_BLENDER
    assert embedded.version >= (4, 2, 0)


@pytest.mark.skipif(shutil.which("ffmpeg") is None, reason="FFmpeg is not installed")
async def test_ffmpeg_is_found_in_the_path_or_else_in_its_wheel(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    installed, embedded = await programs.find_ffmpegs()
    assert (installed.kind, installed.path) == ("installed", shutil.which("ffmpeg"))
    assert "libx264" in installed.encoders & embedded.encoders
    monkeypatch.setenv("PATH", "/nowhere")
    assert await programs.find_ffmpegs() == [embedded]


@pytest.mark.posix
async def test_an_ffmpeg_with_h264_is_preferred(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    poor = tmp_path / "ffmpeg"
    poor.write_text("#!/bin/sh\necho 'ffmpeg version 7'\necho ' V....D mpeg4   MPEG-4 part 2'\n")
    poor.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:/usr/bin:/bin")
    embedded, installed = await programs.find_ffmpegs()
    assert (embedded.kind, installed.encoders) == ("embedded", {"mpeg4"})
    found = Programs(ffmpeg=embedded, other_ffmpeg=FfmpegProgram("installed", "/f", {"own"}))
    assert found.ffmpeg_for_encoder("libx264") is embedded
    assert found.ffmpeg_for_encoder("own") is found.other_ffmpeg


@pytest.mark.parametrize(
    ("platform", "steam", "program"),
    [
        ("linux", ".steam/steam", "blender"),
        ("linux", ".var/app/com.valvesoftware.Steam/.local/share/Steam", "blender"),
        ("darwin", "Library/Application Support/Steam", "Blender.app/Contents/MacOS/Blender"),
    ],
)
@pytest.mark.posix
def test_blender_is_found_in_all_libraries_of_steam(
    platform: str, steam: str, program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    own, other = tmp_path / steam, tmp_path / "Jörg's [games]"
    blenders = [one / "steamapps/common/Blender" / program for one in (own, other)]
    for path in blenders:
        path.parent.mkdir(parents=True)
        path.touch(0o755)
    listed = "".join(f'"1"\n{{\n\t"path"\t\t"{one}"\n}}\n' for one in ("/" + "x" * 300, other))
    (own / "steamapps/libraryfolders.vdf").write_text(listed, encoding="utf-8")
    with monkeypatch.context() as patch:
        patch.setenv("HOME", str(tmp_path))
        patch.setattr(sys, "platform", platform)
        found = programs.blender_candidates(())
    assert {("installed", str(path)) for path in blenders} <= {*found}


async def test_a_path_into_the_microsoft_store_is_explained() -> None:
    path = r"C:\Program Files\WindowsApps\BlenderFoundation.Blender_5.1\Blender\blender.exe"
    assert "Microsoft Store" in await programs.probe_blender("configured", path)


@pytest.mark.blender
async def test_the_microsoft_store_is_explained_where_no_other_blender_fits(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "Microsoft/WindowsApps").mkdir(parents=True)
    (tmp_path / "Microsoft/WindowsApps/blender-launcher.exe").touch()
    monkeypatch.setenv("LOCALAPPDATA", str(tmp_path))
    assert "Microsoft Store" not in " ".join((await programs.find_blenders()).describe())
    monkeypatch.setattr(programs, "blender_candidates", lambda _: [])
    found = await programs.find_blenders()
    assert "Microsoft Store" in " ".join(found.describe())
    assert "Microsoft Store" in found.choose_blender(BlenderRequirement((9, 0), True)).reason


@pytest.mark.posix
async def test_a_copied_blender_may_wait_while_the_system_checks_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(programs, "_IDLE_LIMIT_S", 0.05)
    copy = tmp_path / "blender"
    copy.write_text("#!/bin/sh\nsleep 0.2\necho Blender 5.1.0")
    copy.chmod(0o755)
    assert await programs.why_not_working("blender", str(copy)) == ""
