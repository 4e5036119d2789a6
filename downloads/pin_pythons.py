"""`python -m downloads.pin_pythons` writes `pythons.txt`: the files that a node may fetch."""

import asyncio
import re

import rattler

from downloads.conda_forge import NEWEST
from downloads.program import HERE
from flamenco_p2p.distribution import fetching

# The folder of each system on conda-forge, and its oldest version.
SYSTEMS = {
    "windows-x64": ("win-64", {"__win": "10"}),
    "macos-arm64": ("osx-arm64", {"__osx": "11.0", "__unix": "0"}),
    "macos-x86_64": ("osx-64", {"__osx": "11.0", "__unix": "0"}),
    "linux-x86_64": ("linux-64", {"__glibc": "2.28", "__linux": "4.18", "__unix": "0"}),
}
# Tk, line editing, tools for compilers, and what the systems or the packages have themselves.
UNNEEDED = re.compile(
    "tk|libedit|readline|ncurses|ld_impl.*|libpython|libgcc|libgomp|_openmp_mutex|vcomp14|vc|ucrt"
    "|pip|setuptools|wheel|packaging|python_abi|tzdata|ca-certificates"
)


async def python_packages(system: str, series: str) -> list[rattler.RepoDataRecord]:
    """Return the needed packages of a Python, in the order of their files' names."""
    folder, oldest = SYSTEMS[system]
    given = [
        rattler.GenericVirtualPackage(
            rattler.PackageName(name), rattler.Version(version), rattler.BuildString("0")
        )
        for name, version in oldest.items()
    ]
    records = await rattler.solve(
        ["conda-forge"], [f"python={series}"], platforms=[rattler.Subdir(folder), "noarch"],
        virtual_packages=given, exclude_newer=NEWEST,
    )  # fmt: skip
    needed = (one for one in records if not UNNEEDED.fullmatch(one.name.normalized))
    return sorted(needed, key=lambda one: one.file_name)


async def main() -> None:
    lines = [
        f"{system} {one.subdir}/{one.file_name} {one.sha256.hex()}\n"
        for system in fetching.SYSTEMS
        for one in await python_packages(system, fetching.SYSTEMS[system].python)
    ]
    (HERE / "pythons.txt").write_text("".join(lines))


if __name__ == "__main__":
    asyncio.run(main())
