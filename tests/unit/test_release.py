"""Fetching Blender, signing with a command, and what stops a release."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from downloads import linux, macos, official_blender, publish, retries, signing, windows
from downloads.release_files import DOWNLOADS, digest, receipt
from flamenco_p2p.distribution.archives import addon_name
from flamenco_p2p.distribution.packing import download_name
from tests.support import blender_mirror
from tests.tools.lanes.running import ROOT

pytestmark = pytest.mark.posix

JOBS = yaml.safe_load((ROOT / ".github/workflows/systems.yml").read_bytes())["jobs"]
PROGRAM = b"#!/bin/sh\necho Blender\n"
# It stands in for GitHub: it notes each call, knows no release, and fails at the action in $FAILS.
GH = '#!/bin/sh\necho "$@" >> "${0%/*}/calls"\n[ "$2" != view ] && [ "$2" != "$FAILS" ]\n'


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(retries, "PAUSES_S", (0,))


@pytest.mark.parametrize(
    ("platform", "system", "name"),
    [("linux", "linux-x64", "blender"), ("win32", "windows-x64", "blender.exe")],
)
def test_blender_is_fetched_from_a_mirror(tmp_path, platform, system, name) -> None:
    blender_mirror.release(tmp_path / "mirror", system, name, PROGRAM)
    with blender_mirror.served(tmp_path / "mirror") as mirror:
        assert official_blender.fetch(platform, tmp_path, mirror).read_bytes() == PROGRAM


@pytest.mark.parametrize(("fault", "says"), [("changed", "its checksum"), ("missing", "404")])
def test_a_blender_that_cannot_be_verified_is_not_unpacked(tmp_path, fault, says) -> None:
    archive = blender_mirror.release(tmp_path / "mirror", "windows-x64", "blender.exe", PROGRAM)
    if fault == "changed":
        archive.write_bytes(archive.read_bytes() + b"\0")
    else:
        next(archive.parent.glob("*.sha256")).unlink()
    with blender_mirror.served(tmp_path / "mirror") as url, pytest.raises(SystemExit, match=says):
        official_blender.fetch("win32", tmp_path, url)
    assert not [*tmp_path.glob("*/blender.exe")]


@pytest.mark.parametrize("system", [linux, windows, macos])
def test_a_release_is_not_built_without_its_python(system, tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("UV_PYTHON_DOWNLOADS", "never")
    with pytest.raises(SystemExit, match="A release needs cpython-"):
        next(system.build(tmp_path / "wheel", tmp_path, "1.0.0", is_release=True))


@pytest.fixture
def checked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[Path]:
    """All downloads of version 1.0.0 with their receipts, on a machine with `gh`."""
    (tmp_path / "gh").write_text(GH)
    (tmp_path / "gh").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    files = [tmp_path / download.name("1.0.0") for download in DOWNLOADS]
    for file in files:
        file.write_text(file.name)
        receipt(file).parent.mkdir(exist_ok=True)
        receipt(file).write_text(digest(file))
    return files


def test_a_release_becomes_public_only_with_all_checked_files(checked, tmp_path, monkeypatch):
    (tmp_path / "flamenco-p2p-1.0.0-unchecked.zip").touch()
    monkeypatch.setenv("FAILS", "upload")
    with pytest.raises(SystemExit, match="upload failed"):
        publish.main(["v1.0.0", f"--dist={tmp_path}"])
    _, create, upload = (tmp_path / "calls").read_text().splitlines()
    assert "--draft" in create.split()
    assert upload.split()[4:] == [*map(str, checked), str(tmp_path / "SHA256SUMS")]
    assert f"{digest(checked[0])}  {checked[0].name}\n" in (tmp_path / "SHA256SUMS").read_text()

    monkeypatch.delenv("FAILS")
    publish.main(["v1.0.0", f"--dist={tmp_path}"])
    assert (tmp_path / "calls").read_text().endswith("release edit v1.0.0 --draft=false\n")


@pytest.mark.parametrize(
    ("spoil", "says"),
    [
        (Path.unlink, "is missing"),
        (lambda file: receipt(file).unlink(), "has not passed its check"),
        (lambda file: file.write_text("built again"), "is not the file that was checked"),
    ],
)
def test_any_one_download_stops_the_release(checked, tmp_path, spoil, says) -> None:
    spoil(checked[-1])
    with pytest.raises(SystemExit, match=f"{checked[-1].name} {says}"):
        publish.main(["v1.0.0", f"--dist={tmp_path}"])
    assert not (tmp_path / "calls").exists()


def test_a_release_has_each_systems_download_and_its_addon() -> None:
    names = [download_name(one, "1.0.0") for one in (linux.SYSTEM, "windows-x64", "macos-arm64")]
    assert {*names, *map(addon_name, names)} < {one.name("1.0.0") for one in DOWNLOADS}


def commands(job: str) -> list[str]:
    return [step["run"] for step in JOBS[job]["steps"] if "run" in step]


def test_the_workflow_publishes_only_after_all_tests_and_checks() -> None:
    assert {*JOBS["publish"]["needs"]} == {"test", "check", "image"}
    assert not re.search(r"\w\(\)", JOBS["publish"]["if"])  # such as always()
    assert [name for name, job in JOBS.items() if "permissions" in job] == ["publish"]
    assert not [name for name, job in JOBS.items() if "continue-on-error" in job]
    steps = [step for job in JOBS.values() for step in job["steps"]]
    assert all("selftest" in step["run"] for step in steps if "continue-on-error" in step)
    assert not [step for step in steps if "\n" in step.get("run", "")]
    assert "python -m downloads --release" in commands("build")
    assert commands("check") == ["python -m downloads.check"]
    assert "CI=false python -m tests" in commands("test")


def test_checking_and_publishing_need_no_packages() -> None:
    bare = (sys.executable, "-S", "-c", "import downloads.check, downloads.publish")
    subprocess.run(bare, cwd=ROOT, check=True)


def test_a_command_signs_the_app_before_apple_notarizes_it(tmp_path, monkeypatch) -> None:
    (app := tmp_path / "Render Farm.app").mkdir()
    seal = '"$1/Contents/_CodeSignature"'
    monkeypatch.setenv("SIGN_MACOS_COMMAND", f"mkdir -p {seal} && touch {seal}/CodeResources")
    assert signing.sign_app(app)
    _, notarize = signing.macos_commands(app, {**os.environ, "SIGN_MACOS_API_KEY_FILE": "key"})
    assert "notary-submit" in notarize


@pytest.mark.parametrize(
    ("program", "says"), [("true", "without a signature"), ("false", "failed")]
)
def test_a_command_that_does_not_sign_ends_the_build_and_keeps_its_pin_secret(
    tmp_path, monkeypatch, program, says
) -> None:
    (tmp_path / "hello.exe").write_bytes(windows.launcher("python.exe", ""))
    for system, sign in (("WINDOWS", signing.sign_for_windows), ("MACOS", signing.sign_app)):
        monkeypatch.setenv(f"SIGN_{system}_COMMAND", f"{program} --pin secret")
        with pytest.raises(SystemExit, match=says) as end:
            sign(tmp_path)
        assert "secret" not in str(end.value)
