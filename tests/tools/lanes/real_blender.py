"""Unpacks the Blender of Debian's unstable suite, so that it runs on an older Debian.

Unlike a wheel, it has a window, and Blender's own command line and log. Nothing is installed: the
program and all its libraries, down to the C library, lie in one folder.
"""

import re
import shlex
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from downloads.retries import tries
from downloads.tools import run

PACKAGES = (
    "blender", "libegl-mesa0", "libgl1-mesa-dri", "libglx-mesa0", "mesa-vulkan-drivers",
    "python3-cattr", "python3-numpy", "python3-requests", "python3-zstandard",
)  # fmt: skip
KEYS = "/usr/share/keyrings/debian-archive-keyring.gpg"
LIBRARIES = "usr/lib/x86_64-linux-gnu"


class NotSupplied(Exception):
    """Debian has no Blender to give: the suite changes daily, and is broken at times."""


def prepare(folder: Path) -> Path:
    """Unpack the program unless that is done; return a folder for PATH that has `blender`."""
    script = folder / "bin" / "blender"
    if not script.exists():
        shutil.rmtree(folder, ignore_errors=True)
        root = folder / "root"
        with tempfile.TemporaryDirectory() as temporary:
            _unpack(_download(Path(temporary)), root)
        _link_to_own_libraries(root)
        _write_start_script(script, folder)
    return script.parent


def start_script(folder: Path, shader_cache: str) -> str:
    """Return a script that starts the program in `folder`. `shader_cache`: NAME=VALUE for Mesa."""
    usr = shlex.quote(str(folder / "root" / "usr"))
    return (
        "#!/bin/sh\n"
        f"export BLENDER_SYSTEM_PYTHON={usr} BLENDER_SYSTEM_RESOURCES={usr}/share/blender\n"
        f"export {shader_cache}\n"
        f'exec {usr}/bin/blender "$@"\n'
    )


def _download(state: Path) -> list[Path]:
    """Get the packages with all that they need, by an apt that believes nothing is installed."""
    sources = run("apt-get", "--print-uris", "update").stdout if shutil.which("apt-get") else ""
    if not (mirror := re.search(r"^'(\S+/debian)/dists/", sources, re.MULTILINE)):
        raise NotSupplied("apt knows no mirror of Debian on this machine")
    for folder in ("lists/partial", "archives/partial", "no-parts"):
        (state / folder).mkdir(parents=True)
    (state / "sources.list").write_text(f"deb [signed-by={KEYS}] {mirror[1]} unstable main\n")
    (state / "status").touch()
    options = {
        "Dir::Etc::SourceList": state / "sources.list", "Dir::Etc::SourceParts": state / "no-parts",
        "Dir::State": state, "Dir::State::Status": state / "status", "Dir::Cache": state,
        "APT::Update::Error-Mode": "any", "APT::Install-Recommends": "false",
    }  # fmt: skip
    apt = ("apt-get", "-qq", *(f"-o{name}={value}" for name, value in options.items()))
    for _ in tries():
        done = run(*apt, "update", check=False)
        if not done.returncode:
            done = run(*apt, "install", "--download-only", "--yes", *PACKAGES, check=False)
        if not done.returncode:
            return sorted(state.glob("archives/*.deb"))
    raise NotSupplied((done.stdout + done.stderr).strip())


def _unpack(packages: list[Path], root: Path) -> None:
    def unpack(package: Path) -> None:
        command = 'dpkg-deb --fsys-tarfile "$0" | tar -x --keep-directory-symlink -C "$1"'
        run("bash", "-o", "pipefail", "-c", command, str(package), str(root))

    for name in ("bin", "lib", "lib64", "sbin"):
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    with ThreadPoolExecutor(2) as threads:
        list(threads.map(unpack, packages))


def _link_to_own_libraries(root: Path) -> None:
    """Store the libraries' places in the programs. A variable would reach their children, too."""
    libraries = root / LIBRARIES
    for library in (root / "usr/lib").rglob("*.so*"):
        if library.is_file() and not library.is_symlink() and _has_own_path(library):
            run("patchelf", "--remove-rpath", str(library))  # or the program's would not apply
    places = [libraries, *(libraries / one for one in ("blas", "lapack", "pulseaudio"))]
    for name in ("blender", "python3"):
        run(
            "patchelf", "--set-interpreter", str(libraries / "ld-linux-x86-64.so.2"),
            "--force-rpath", "--set-rpath", ":".join(map(str, [*places, libraries.parent])),
            str((root / "usr/bin" / name).resolve()),
        )  # fmt: skip


def _has_own_path(library: Path) -> bool:
    sections = subprocess.run(["readelf", "--dynamic", library], capture_output=True, check=False)
    return b"(RUNPATH)" in sections.stdout


def _write_start_script(script: Path, folder: Path) -> None:
    script.parent.mkdir()
    unfinished = script.with_suffix(".new")
    # Two versions of Mesa would resize one mapped file of their cache, and crash each other.
    # A folder of its own is not enough: a node that the add-on starts would inherit it.
    unfinished.write_text(start_script(folder, "MESA_SHADER_CACHE_DISABLE=true"))
    unfinished.chmod(0o755)
    run(str(unfinished), "--version")
    unfinished.rename(script)
