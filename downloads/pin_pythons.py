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
    "linux-x86_64": ("linux-64", {"__glibc": "2.28", "__linux": "4.18", "__unix": "0"}),
}
# Tk, line editing, tools for compilers, and what the systems or the packages have themselves.
UNNEEDED = re.compile(
    "tk|libedit|readline|ncurses|ld_impl.*|libpython|libgcc|libgomp|_openmp_mutex|vcomp14|vc|ucrt"
    "|pip|python_abi|tzdata|ca-certificates"
)


async def main() -> None:
    lines = []
    for system, (folder, oldest) in SYSTEMS.items():
        given = [
            rattler.GenericVirtualPackage(
                rattler.PackageName(name), rattler.Version(version), rattler.BuildString("0")
            )
            for name, version in oldest.items()
        ]
        python = f"python={fetching.SYSTEMS[system].python}"
        records = await rattler.solve(
            ["conda-forge"], [python], platforms=[rattler.Subdir(folder), "noarch"],
            virtual_packages=given, exclude_newer=NEWEST,
        )  # fmt: skip
        lines += sorted(
            f"{system} {one.subdir}/{one.file_name} {one.sha256.hex()}\n"
            for one in records
            if not UNNEEDED.fullmatch(one.name.normalized)
        )
    (HERE / "pythons.txt").write_text("".join(lines))


if __name__ == "__main__":
    asyncio.run(main())
