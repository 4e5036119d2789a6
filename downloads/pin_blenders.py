"""`python -m downloads.pin_blenders` writes `blenders.txt`: the files of the embedded Blender."""

import asyncio
import posixpath
import tomllib
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from downloads.pin_pythons import python_packages
from downloads.program import HERE
from downloads.tools import run

# For each system: the newest Blender with long-term support, its Python, and uv's name for it.
SYSTEMS = {
    "windows-x64": ("5.2", "3.13", "x86_64-pc-windows-msvc"),
    "macos-arm64": ("5.2", "3.13", "aarch64-apple-darwin"),
    "macos-x86_64": ("4.5", "3.11", "x86_64-apple-darwin"),
    "linux-x86_64": ("5.2", "3.13", "x86_64-manylinux_2_28"),
}


def wheels(blender: str, python: str, platform: str) -> Iterator[str]:
    with TemporaryDirectory() as folder:
        (wanted := Path(folder, "wanted.txt")).write_text(f"bpy=={blender}.*")
        lock = run(
            "uv", "pip", "compile", str(wanted), "--format=pylock.toml", "--only-binary=:all:",
            f"--python-platform={platform}", f"--python-version={python}",
        )  # fmt: skip
    for package in tomllib.loads(lock.stdout)["packages"]:
        wheel = package["wheels"][0]
        path = f"{package['name']}/{posixpath.basename(wheel['url'])}"
        yield f"{path} {wheel['size']} {wheel['hashes']['sha256']}"


def main() -> None:
    lines = []
    for system, (blender, python, platform) in SYSTEMS.items():
        files = [
            f"{one.subdir}/{one.file_name} {one.size} {one.sha256.hex()}"
            for one in asyncio.run(python_packages(system, python))
        ]
        lines += [f"{system} {one}\n" for one in (*files, *wheels(blender, python, platform))]
    (HERE / "blenders.txt").write_text("".join(lines))


if __name__ == "__main__":
    main()
