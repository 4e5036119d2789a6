"""`python -m downloads.check`: start each download for this system, and let it render.

Its frames must have the pixels of Blender alone. Each download that passes gets a receipt, which
`downloads.publish` asks for. Both need only the standard library, so no installed copy of the
program can stand in for a download.
"""

import argparse
import os
import shutil
import sys
import tempfile
import time
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from downloads import official_blender
from downloads.new_user import Failed, User, new_user, wait_until
from downloads.release_files import DIST, DOWNLOADS, Download, Kind, digest, receipt
from downloads.version import version

IN_BLENDER = Path(__file__).with_name("check_in_blender.py")
_UNFINISHED = ("under-construction", "queued", "active")


def main(arguments: Sequence[str]) -> int:
    """Check all downloads, also after one has failed; return 0 if all pass."""
    parser = argparse.ArgumentParser(prog="python -m downloads.check", description=__doc__)
    parser.add_argument("--dist", type=Path, default=DIST, help="the folder with the downloads")
    parser.add_argument("--mirror", default=official_blender.MIRROR, help="has Blender's releases")
    parser.add_argument("--blender", type=Path, help="render with this program, and fetch none")
    options = parser.parse_args(arguments)
    if not (downloads := [one for one in DOWNLOADS if one.platform == sys.platform]):
        sys.exit(f"There is no download for {sys.platform}.")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary:
        folder = Path(temporary).resolve()
        blender = options.blender or official_blender.fetch(sys.platform, folder, options.mirror)
        passed = [check(one, options.dist.absolute(), blender.absolute()) for one in downloads]
    return int(not all(passed))


def check(download: Download, folder: Path, blender: Path) -> bool:
    """Check a download in a folder, and print the result; return whether it has passed."""
    file, began_s = folder / download.name(version()), time.monotonic()
    receipt(file).unlink(missing_ok=True)
    try:
        with new_user() as user:
            copy = Path(shutil.copyfile(file, user.home / file.name))
            checked = digest(copy)
            _render(download.kind, copy, user, blender)
    except Failed as error:
        print(f"{file.name}: FAILED\n{error}", flush=True)
        return False
    receipt(file).parent.mkdir(exist_ok=True)
    receipt(file).write_text(checked, "ascii")
    print(f"{file.name}: passed in {time.monotonic() - began_s:.0f} s", flush=True)
    return True


def _render(kind: Kind, file: Path, user: User, blender: Path) -> None:
    def in_blender(*words: str | Path) -> None:
        user.run(blender, "-b", "--python-exit-code", "1", "--python", IN_BLENDER, "--", *words)

    scene = user.home / "shot" / "shot.blend"
    scene.parent.mkdir()
    in_blender("make_scene", scene)
    if kind == "add-on":
        in_blender("render_with_addon", file, scene)
        _judge(user, scene, user.home)
        return
    with _INSTALLERS[kind](file, user) as program:
        user.run(program, "start", "--blender", blender)
        user.run(program, "submit", scene)
        _judge(user, scene, program.parent if kind == "installer" else user.home)


def _judge(user: User, scene: Path, place: Path) -> None:
    """Wait for the job and its frames, and end the node. `place`: where the download has gone."""

    def job() -> dict[str, str]:
        return user.ask_node("/api/v3/jobs")["jobs"][0]

    def frames() -> list[Path]:
        return sorted(scene.parent.rglob("0*[0-9].png"))

    if not (python := user.python_of_node()).resolve().is_relative_to(place.resolve()):
        raise Failed(f"The node runs on {python}, which is not part of the download.")
    wait_until(lambda: job()["status"] not in _UNFINISHED, "the job ends")
    if (ended := job())["status"] != "completed":
        raise Failed(f"The job has the status {ended['status']}: {ended['activity']}")
    alone = sorted((user.home / "alone").iterdir())
    wait_until(lambda: len(frames()) == len(alone), "the frames arrive")
    for frame, expected in zip(frames(), alone, strict=True):
        if _pixel_rows(frame) != _pixel_rows(expected):
            raise Failed(f"The frame {frame.name} differs from that of Blender alone.")
    user.quit_node()


def _pixel_rows(png: Path) -> bytes:
    """Return a picture's data without its metadata, which names the date and the render time."""
    content, packed, at = png.read_bytes(), b"", 8
    while at < len(content):
        length = int.from_bytes(content[at : at + 4], "big")
        if content[at + 4 : at + 8] == b"IDAT":
            packed += content[at + 8 : at + 8 + length]
        at += length + 12
    try:
        return zlib.decompress(packed)
    except zlib.error as error:
        raise Failed(f"{png} is not a complete picture.") from error


@contextmanager
def _executable(file: Path, _user: User) -> Iterator[Path]:
    file.chmod(0o755)
    yield file


@contextmanager
def _zip(file: Path, user: User) -> Iterator[Path]:
    _unzip(file, user.home / "Downloads")
    yield user.home / "Downloads/flamenco-p2p/flamenco-p2p.exe"


@contextmanager
def _app(file: Path, user: User) -> Iterator[Path]:
    _unzip(file, user.home / "Applications")
    yield user.home / "Applications/Render Farm.app/Contents/MacOS/flamenco-p2p"


@contextmanager
def _installer(file: Path, user: User) -> Iterator[Path]:
    """The installer asks Windows for its places, so it installs for the real user."""
    local = Path(os.environ["LOCALAPPDATA"])
    folder = local / "Programs" / "flamenco-p2p"
    if folder.exists() or any(local.glob("flamenco-p2p/*/node.json")):
        raise Failed("This user has flamenco-p2p, which the check would remove. Use another user.")
    user.run(file, "/S")
    try:
        yield folder / "flamenco-p2p.exe"
    finally:
        user.run(folder / "uninstall.exe", "/S")  # it ends at once, and a copy of it goes on
        wait_until(lambda: not folder.exists(), "the uninstaller has removed the program")


def _unzip(file: Path, folder: Path) -> None:
    """Unpack a zip with the permissions that it stores, as the Finder does."""
    try:
        with zipfile.ZipFile(file) as archive:
            for entry in archive.infolist():
                Path(archive.extract(entry, folder)).chmod(entry.external_attr >> 16)
    except (zipfile.BadZipFile, zlib.error) as error:
        raise Failed(f"It cannot be unpacked: {error}") from error


_INSTALLERS: dict[Kind, Callable[[Path, User], AbstractContextManager[Path]]] = {
    "executable": _executable,
    "zip": _zip,
    "app": _app,
    "installer": _installer,
}

if __name__ == "__main__":
    sys.stdout.reconfigure(encoding="utf-8")  # Windows would use a code page for a pipe
    sys.exit(main(sys.argv[1:]))
