"""An environment of this checkout for each of today's Blenders, with it as the embedded one."""

from __future__ import annotations

import hashlib
import re
import shutil
from pathlib import Path

from downloads import conda_forge
from downloads.tools import run

ROOT = Path(__file__).parents[3]
PYTHONS = {"4.5.18": "3.11", "5.2.6": "3.13", "5.3.1": "3.13"}
"""The Python that each wheel needs. The extra `embedded` must take the last one."""
SERIES = {version.rpartition(".")[0]: version for version in PYTHONS}


def prepare(series: str, folder: Path) -> Path:
    """Install an environment below `folder` unless it is up to date; return its Python."""
    version, environment = SERIES[series], folder / series
    pins = re.sub(r"(?m)^bpy==.*\n", "", (ROOT / "tests/constraints.txt").read_text("utf-8"))
    mark = environment / hashlib.sha256(f"{version}{pins}".encode()).hexdigest()[:12]
    python = environment / "bin" / "python"
    if not mark.exists():
        shutil.rmtree(environment, ignore_errors=True)
        base = folder / f"python-for-{series}"  # its own, as two lanes may install at a time
        conda_forge.install([f"python={PYTHONS[version]}"], base)
        run("uv", "venv", "--python", str(base / "bin" / "python"), str(environment))
        (constraints := environment / "constraints.txt").write_text(pins, "utf-8")
        run(
            "uv", "pip", "install", "--python", str(python), "--constraints", str(constraints),
            "--editable", f"{ROOT}[test]", f"bpy=={version}", "imageio-ffmpeg", "openexr",
        )  # fmt: skip
        mark.touch()
    return python
