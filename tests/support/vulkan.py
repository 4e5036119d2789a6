"""Give the real Blender software devices for Vulkan, and preferences that choose a back end."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.tools.lanes.real_blender import LIBRARIES


def use_software_devices(count: int, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each copy of Mesa's driver is a device of its own."""
    program = Path(shutil.which("blender"))
    driver = program.parents[1] / "root" / LIBRARIES / "libvulkan_lvp.so"
    files = [folder / f"device{number}.json" for number in range(count)]
    for file in files:
        copy = shutil.copyfile(driver, file.with_suffix(".so"))
        about = {"api_version": "1.3.0", "library_path": str(copy)}
        file.write_text(json.dumps({"ICD": about, "file_format_version": "1.0.1"}))
    monkeypatch.setenv("VK_DRIVER_FILES", ":".join(map(str, files)))


def prefer_backend(backend: str, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (config := folder / "config").mkdir(exist_ok=True)
    monkeypatch.setenv("BLENDER_USER_CONFIG", str(config))
    monkeypatch.setenv("XDG_CACHE_HOME", str(folder / "cache"))
    script = f"import bpy; bpy.context.preferences.system.gpu_backend = {backend!r}"
    argv = ["blender", "-b", "--python-expr", f"{script}; bpy.ops.wm.save_userpref()"]
    subprocess.run(argv, check=True, capture_output=True, timeout=120)
