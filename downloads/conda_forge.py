"""Installs programs from conda-forge into a folder, also those for Windows."""

import asyncio
import shutil
import sys
from datetime import UTC, datetime
from pathlib import Path

import rattler
from rattler import exceptions

from downloads.retries import tries

# Later packages are ignored, so that the same commit gives the same files.
NEWEST = datetime(2027, 1, 10, tzinfo=UTC)
_BROKEN_DOWNLOAD = (
    exceptions.ExtractError, exceptions.FetchRepoDataError, exceptions.GatewayError,
    exceptions.InstallerError, exceptions.IoError,
)  # fmt: skip


def install(packages: list[str], folder: Path, *, for_windows: bool = False) -> None:
    """Install packages and what they need."""
    if for_windows:
        windows = rattler.PackageName("__win"), rattler.Version("10"), rattler.BuildString("0")
        platform, system = rattler.Subdir("win-64"), [rattler.GenericVirtualPackage(*windows)]
    else:
        platform, system = rattler.Subdir.current(), rattler.VirtualPackage.detect()

    async def solve_and_install() -> None:
        records = await rattler.solve(
            ["conda-forge"], packages, platforms=[platform, "noarch"], virtual_packages=system,
            exclude_newer=NEWEST,
        )  # fmt: skip
        await rattler.install(records, folder, platform=platform, show_progress=False)

    for _ in tries():
        try:
            return asyncio.run(solve_and_install())
        except _BROKEN_DOWNLOAD as error:
            reason = error
    sys.exit(f"Cannot get {', '.join(packages)} from conda-forge: {reason}")


def install_windows_python(series: str, folder: Path) -> None:
    """Install Python for Windows in python.org's layout, which needs nothing in PATH."""
    install([f"python={series}"], folder, for_windows=True)
    for library in (folder / "Library" / "bin").glob("*.dll"):
        if not (folder / library.name).exists():
            shutil.move(library, folder / "DLLs")
    for name in ("Library", "conda-meta", "etc", "share", "Scripts", "Tools"):
        shutil.rmtree(folder / name, ignore_errors=True)
