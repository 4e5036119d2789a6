"""Installations of this program and a portable Blender, made without the Internet."""

import shutil
import subprocess
import sys
import sysconfig
import venv
from contextlib import suppress
from importlib.util import cache_from_source
from pathlib import Path

from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests.support.embedded import EMBEDDED_PYTHON
from tests.support.versions import wheel_folder

ROOT = Path(__file__).parents[3]
LIBRARIES = Path(sysconfig.get_path("purelib"))
_LEFT_OUT = ("flamenco", "_editable", "openexr-")  # without it, the extra allows no fetch


def run(*argv: object) -> None:
    subprocess.run([str(one) for one in argv], check=True)


def why_missing(commit: str) -> str:
    """Return why a commit cannot be built here; "" if it can."""
    query = ["git", "--git-dir", ROOT / ".git", "cat-file", "-e", f"{commit}^{{commit}}"]
    if shutil.which("git") and subprocess.run(query, capture_output=True).returncode == 0:
        return ""
    return (
        f"The commit {commit} is missing, as in an archive or a shallow clone. "
        "Use a full git clone, or run `git fetch --unshallow`."
    )


def build_wheel(commit: str, folder: Path) -> Path:
    """Build the wheel of a commit of this repository."""
    run("git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, folder)
    exact = subprocess.check_output(["git", "-C", ROOT, "rev-parse", commit], text=True).strip()
    run("git", "-C", folder, "checkout", "--quiet", exact)
    run(sys.executable, "-m", "uv", "build", "--quiet", "--wheel", folder)
    return next((folder / "dist").glob("*.whl"))


def install(wheel: Path, folder: Path) -> Path:
    """Install a wheel in an environment of its own, without Blender; return its package."""
    libraries = folder / "libraries"
    packages = folder / LIBRARIES.relative_to(sys.prefix)
    if not folder.exists():
        venv.create(folder, symlinks=True)
        libraries.mkdir()
        for one in LIBRARIES.iterdir():
            if not one.name.startswith(_LEFT_OUT):
                (libraries / one.name).symlink_to(one)
        (packages / "libraries.pth").write_text(str(libraries))
    options = ("--quiet", "--no-deps", "--reinstall", "--link-mode", "copy", "--python", folder)
    run(sys.executable, "-m", "uv", "pip", "install", *options, wheel)
    _copy_compiled_modules(packages / "flamenco_p2p")
    return packages / "flamenco_p2p"


def _copy_compiled_modules(package: Path) -> None:
    """Spare the first start some seconds, for the modules that are those of this checkout."""
    for module in package.rglob("*.py"):
        original = ROOT / "src" / module.relative_to(package.parent)
        with suppress(FileNotFoundError):  # the checkout lacks it, or has not compiled it
            if original.read_bytes() == module.read_bytes():
                compiled = Path(cache_from_source(original)).read_bytes()
                (copy := Path(cache_from_source(module))).parent.mkdir(exist_ok=True)
                copy.write_bytes(compiled)
                shutil.copystat(original, module)  # Python compares the source's time


def portable_blender(folder: Path) -> Path:
    """Make a portable Blender of the `bpy` wheel, with all its files; return its program."""
    shutil.copytree(wheel_folder(), folder / "bpy", symlinks=True)
    shutil.copytree(EMBEDDED_SCRIPT.parent, folder / "start")
    (series,) = (folder / "bpy").glob("[0-9].[0-9]")
    (folder / series.name).symlink_to(f"bpy/{series.name}")
    program = folder / "blender"
    program.write_text(
        '#!/bin/sh\nhere=$(dirname "$0")\n'
        f'PYTHONPATH="$here" exec {EMBEDDED_PYTHON} "$here/start/{EMBEDDED_SCRIPT.name}" "$@"\n'
    )
    program.chmod(0o755)
    return program
