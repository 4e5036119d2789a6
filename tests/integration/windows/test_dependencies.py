"""The README's installation finds all packages on each system, processor and Python it names."""

import re

import pytest

from downloads.tools import run
from tests.integration.network.lab.namespaces import in_the_machines_network
from tests.integration.windows.wine import ROOT

INTEL_MAC = "x86_64-apple-darwin"
PLATFORMS = (
    "x86_64-pc-windows-msvc", "x86_64-manylinux_2_28", "aarch64-manylinux_2_28",
    "aarch64-apple-darwin", INTEL_MAC,
)  # fmt: skip


@pytest.mark.parametrize("python", ["3.14", "3.15"])
@pytest.mark.parametrize("platform", PLATFORMS)
def test_all_packages_have_wheels(platform: str, python: str) -> None:
    compiled = ("--no-binary", "quickjs-ng") if platform == INTEL_MAC else ()
    if (platform, python) == (INTEL_MAC, "3.15"):
        compiled += ("--no-binary", "zeroconf")
    with in_the_machines_network():
        done = run(
            "uv", "pip", "compile", str(ROOT / "pyproject.toml"), "--extra=embedded",
            "--python-platform", platform, "--python-version", python, "--no-python-downloads",
            "--extra=mqtt", "--only-binary", ":all:", *compiled, check=False,
        )  # fmt: skip
    assert done.returncode == 0, done.stderr
    packages = re.findall(r"^([\w-]+)==", done.stdout, re.MULTILINE)
    assert "imageio-ffmpeg" in packages
