"""The version of a checkout, signing, and what the downloads do before Python starts."""

import os
import plistlib
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from downloads import linux, lit_html, macos, signing
from downloads.program import HERE, list_contents
from downloads.version import RELEASE, version
from flamenco_p2p.distribution import packing

GIT = ("git", "-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgsign=false")


def repository(folder: Path, *tags: str) -> Path:
    """Return a repository with a commit for each tag, and one after them."""
    subprocess.run((*GIT, "init", "-q", str(folder)), check=True)
    for tag in (*tags, ""):
        subprocess.run((*GIT, "commit", "-q", "--allow-empty", "-m", "x"), cwd=folder, check=True)
        if tag:
            subprocess.run((*GIT, "tag", tag), cwd=folder, check=True)
    return folder


@pytest.mark.parametrize(
    ("tags", "expected"),
    [((), RELEASE), (("v0.1.0", "landed-99"), RELEASE), (("v9.10.0", "v9.9.0"), "9.10.0")],
)
def test_the_version_is_that_of_the_newest_release(
    tmp_path: Path, tags: tuple[str, ...], expected: str
) -> None:
    assert version(repository(tmp_path, *tags)) == expected


def test_an_archive_ignores_the_tags_of_a_repository_around_it(tmp_path: Path) -> None:
    (repository(tmp_path, "v9.0.0") / "unpacked").mkdir()
    assert version(tmp_path / "unpacked") == RELEASE


def test_the_changelog_describes_the_release() -> None:
    changelog = (HERE.parent / "CHANGELOG.md").read_text(encoding="utf-8")
    assert re.findall(r"^## ([0-9.]+)$", changelog, re.MULTILINE)[0] == RELEASE


def test_downloads_are_signed_only_with_a_certificate() -> None:
    setup, signed, app = Path("a.exe"), Path("b.exe"), Path("a.app")
    assert signing.windows_commands(setup, signed, {}) == signing.macos_commands(app, {}) == []
    environ = {"SIGN_WINDOWS_P12": "w.p12", "SIGN_MACOS_P12": "m.p12"}
    (command,) = signing.windows_commands(setup, signed, environ)
    assert "-pkcs12 w.p12 -in a.exe -out b.exe" in " ".join(command)
    assert len(signing.macos_commands(app, environ)) == 1
    sign, notarize = signing.macos_commands(app, environ | {"SIGN_MACOS_API_KEY_FILE": "k"})
    assert "--for-notarization" in sign
    assert "--staple" in notarize


def test_the_app_may_ask_for_the_permission_to_shut_down(tmp_path: Path) -> None:
    assert packing.app_info("1.0.0")["NSAppleEventsUsageDescription"]
    environ = {"SIGN_MACOS_P12": "m.p12", "SIGN_MACOS_API_KEY_FILE": "k"}
    sign, _ = signing.macos_commands(tmp_path, environ)
    (python,) = re.findall(
        r"\$resources(/python/bin/[\w.]+)",
        packing.script("start_macos.sh", SERIES=macos.SERIES).decode(),
    )
    assert f"Contents/Resources{python}:{signing.ENTITLEMENTS}" in sign
    rights = plistlib.loads(signing.ENTITLEMENTS.read_bytes())
    assert rights["com.apple.security.automation.apple-events"]


def test_the_app_needs_no_rosetta() -> None:
    assert packing.app_info("1.0.0")["LSArchitecturePriority"] == ["arm64"]


def desktop(folder: Path, dialog: str) -> dict[str, str]:
    """Return the environment of a desktop whose dialogs write into the file `shown`."""
    (folder / dialog).write_text(f'#!/bin/sh\necho "$@" > "{folder}/shown"\n')
    (folder / dialog).chmod(0o755)
    return {"HOME": str(folder), "PATH": f"{folder}:{os.environ['PATH']}", "DISPLAY": ":1"}


def click(program: Path, environ: dict[str, str]) -> str:
    """Start a program that fails, without a terminal; return what it prints."""
    done = subprocess.run(
        ("sh", program), env=environ, stdin=subprocess.DEVNULL, capture_output=True, text=True
    )
    assert done.returncode == 2
    return done.stderr


@pytest.mark.posix
def test_an_app_that_macos_runs_from_a_vanishing_path_asks_to_be_moved(tmp_path: Path) -> None:
    folder = tmp_path / "AppTranslocation/1234/d/Render Farm.app/Contents/MacOS"
    folder.mkdir(parents=True)
    click(
        Path(shutil.copy(packing.SCRIPTS / "start_macos.sh", folder)),
        desktop(tmp_path, "osascript"),
    )
    assert "Move Render Farm to Applications" in (tmp_path / "shown").read_text()


@pytest.mark.linux
@pytest.mark.parametrize(
    ("cause", "says"),
    [("disk", "free 200 MB"), ("download", "is incomplete"), ("system", "does not run in")],
)
def test_a_download_that_fails_after_a_double_click_shows_one_sentence(
    tmp_path: Path, cause: str, says: str
) -> None:
    made = tmp_path / "made"
    made.write_bytes(packing.one_file({"CONTENTS.txt": b""}, linux.SYSTEM, "0.2.0"))
    environ = desktop(tmp_path, "zenity")
    if cause == "disk":
        (tmp_path / "tar").write_text("#!/bin/sh\nprintf 'No space\\nNo space\\n' >&2; exit 2\n")
        (tmp_path / "tar").chmod(0o755)
    elif cause == "download":
        made.write_bytes(made.read_bytes()[:-20])
    (line,) = click(made, environ).splitlines()
    assert says in line
    assert line in (tmp_path / "shown").read_text()
    assert [*(tmp_path / ".local/share/flamenco-p2p/program").iterdir()] == []


def test_the_licences_name_the_lit_html_of_the_page(tmp_path: Path) -> None:
    name = f"lit-html {lit_html.VERSION}"
    header = lit_html.BUNDLE.read_text("utf-8").partition("*/")[0]
    assert name in header
    assert "BSD 3-Clause License" in header
    assert f"{name}: BSD-3-Clause" in list_contents(tmp_path, ())
