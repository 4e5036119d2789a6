"""Installs the program and its packages into a folder, and lists them with their licences."""

import csv
import shutil
from collections.abc import Iterable
from email.message import Message
from email.parser import HeaderParser
from pathlib import Path

from downloads import lit_html
from downloads.tools import run

HERE = Path(__file__).parent
IN_THE_PAGE = (f"lit-html {lit_html.VERSION}: BSD-3-Clause", "Atkinson Hyperlegible Next: OFL-1.1")


def build_wheel(folder: Path) -> Path:
    """Build the program's wheel in `folder`."""
    run("uv", "build", "--quiet", "--wheel", "--out-dir", str(folder), str(HERE.parent))
    (wheel,) = folder.glob("*.whl")
    return wheel


def install(wheel: Path, folder: Path, *, platform: str, python: str) -> None:
    """Install the wheel and the packages of `packages.txt` for a platform and a Python version."""
    target = ("--target", str(folder), "--python-platform", platform, "--python-version", python)
    command = ("uv", "pip", "install", "--quiet", "--link-mode", "copy", "--no-deps", *target)
    locked = ("--only-binary", ":all:", "--require-hashes", "--requirement")
    run(*command, *locked, str(HERE / "packages.txt"))
    run(*command, str(wheel))
    _remove_build_traces(folder)


def _remove_build_traces(folder: Path) -> None:
    """Remove files that differ between builds, and commands that contain this folder's path."""
    shutil.rmtree(folder / "bin", ignore_errors=True)
    (folder / ".lock").unlink(missing_ok=True)
    for name in ("direct_url.json", "uv_cache.json"):
        for path in folder.glob(f"*.dist-info/{name}"):
            path.unlink()
    for record in folder.glob("*.dist-info/RECORD"):  # by it, a node gives a package to another
        rows = csv.reader(record.read_text("utf-8").splitlines())
        kept = sorted((path, "", "") for path, *_ in rows if (folder / path).is_file())
        with record.open("w", encoding="utf-8", newline="") as file:
            csv.writer(file).writerows(kept)


def list_contents(packages: Path, others: Iterable[str]) -> str:
    """Return a list of the packages and `others`, with versions and licences."""
    lines = [*others, *IN_THE_PAGE]
    for path in sorted(
        packages.glob("*.dist-info/METADATA"), key=lambda one: one.parent.name.lower()
    ):
        metadata = HeaderParser().parsestr(path.read_text(encoding="utf-8"))
        lines.append(f"{metadata['Name']} {metadata['Version']}: {_licence(metadata)}")
    return "\n".join(("Contents and their licences:", "", *lines, ""))


def _licence(metadata: Message) -> str:
    """Return a package's licence; older packages have it in other fields."""
    if metadata["License-Expression"]:
        return str(metadata["License-Expression"])
    licences = [one for one in metadata.get_all("Classifier", ()) if one.startswith("License ::")]
    if licences:
        return ", ".join(one.rpartition(" :: ")[2] for one in licences)
    return (metadata["License"] or "see its own files").partition("\n")[0]
