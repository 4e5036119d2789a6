"""The lanes, the programs that each needs, and the rule that gives a test its lanes."""

import sys
from collections.abc import Set
from pathlib import PurePath

_OWN_NETWORK = {"ip": "iproute2"}
_CHROMIUM = {"chromium-headless-shell": "chromium-headless-shell"}
_RENDERING = {"blender": "blender", "ffmpeg": "ffmpeg", **_OWN_NETWORK}
_SCREEN = {"Xvfb": "xvfb", "xauth": "xauth"}

PACKAGES = {
    "quick": {"gio": "libglib2.0-bin", "openssl": "openssl", **_CHROMIUM, **_OWN_NETWORK},
    "render": _RENDERING,
    "farm": {
        "mosquitto": "mosquitto", "nginx": "nginx", "dbus-daemon": "dbus-daemon",
        "strip": "binutils", **_RENDERING, **_SCREEN,
    },
    "page": {**_CHROMIUM, "firefox-esr": "firefox-esr", **_RENDERING, **_SCREEN},
    "addon": {**_RENDERING, **_SCREEN},
    "network": {
        "nft": "nftables", "munged": "munge", "sbatch": "slurm-client", "slurmctld": "slurmctld",
        "slurmd": "slurmd", "wget": "wget", "strip": "binutils", **_RENDERING,
    },
    "container": {
        "podman": "podman", "runc": "runc", "/usr/lib/podman/netavark": "netavark",
        "iptables": "iptables", "catatonit": "catatonit", "mmdebstrap": "mmdebstrap",
        "nft": "nftables", **_OWN_NETWORK,
    },
}  # fmt: skip
"""For the lanes of this Python: the Debian package of each program that their tests start."""
FOR_BLENDERS = {"readelf": "binutils", "nft": "nftables", **PACKAGES["addon"]}
FOR_WINDOWS = {
    "wine": "wine", "wineserver": "wine64", "makensis": "nsis", "ld": "binutils",
    "osslsigncode": "osslsigncode", **_OWN_NETWORK,
}  # fmt: skip

LANES = (*PACKAGES, "blenders", "wheel", "other_wheels", "program", "windows")
"""Each is also a mark. `blenders` has the parts `wheel` (5.2), `other_wheels` and `program`."""

JOINING_MARKS = {
    "quick": ("on_windows" if sys.platform == "win32" else "in_quick",),
    "wheel": ("main_blender", "each_wheel", "bpy"),
    "other_wheels": ("main_blender", "each_wheel", "bpy"),
    "program": ("real_program", "real_blender"),
    "blenders": ("main_blender", "each_wheel", "bpy", "real_program", "real_blender"),
}
"""The marks that can put a test into a lane, wherever its file is."""


def lane_of_folder(file: PurePath) -> str:
    """Return the lane that a file has by its path below `tests`."""
    kind, *below = file.parts
    return below[0] if kind == "integration" else "quick"


def lanes_of(file: PurePath, marks: Set[str], platform: str) -> set[str]:
    """Return the lanes of a test with these marks, in a file below `tests`."""
    needs_installed = bool(marks & {"blender", "real_blender"})
    if platform == "win32":  # only the tests that are known to pass there
        return {"quick"} if "on_windows" in marks and not needs_installed else set()
    if needs_installed:
        return _lanes_with_installed(file, marks)
    lanes = {"other_wheels", "blenders"} if "each_wheel" in marks else set()
    # All lanes have the same embedded Blender, so only one of them runs a test with it.
    if "in_quick" in marks:
        return {*lanes, "quick"}
    if marks & {"main_blender", "each_wheel", "bpy"}:
        return {*lanes, "wheel", "blenders"}
    return {lane_of_folder(file)}


def _lanes_with_installed(file: PurePath, marks: Set[str]) -> set[str]:
    lanes = {"program", "blenders"} if marks & {"real_blender", "real_program"} else set()
    also_runs_with_5_2 = marks & {"old_of_both", "real_program"}
    is_repetition = also_runs_with_5_2 and "main_blender" in marks and "each_wheel" not in marks
    return lanes if is_repetition else {*lanes, lane_of_folder(file)}
