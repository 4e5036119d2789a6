"""Find the project to which a .blend belongs, and the files of its settings."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

# The folder of a project contains one of these.
MARKERS: Final = (".blender_project", ".git", ".svn", ".hg", ".subversion")
PROJECT_SETTINGS: Final = ".blender_project/project.toml"
_ROOT: Final = "{project_root}"
_SEARCH_PATH: Final = re.compile(r'^search_path:\s*["\']?([^"\'\n]+)', re.MULTILINE)


def project_of(blendfile: str) -> str:
    """Return the project folder of a .blend: its nearest parent with a marker, or its own one."""
    folder = Path(blendfile).parent
    for each in (folder, *folder.parents):
        if any((each / marker).exists() for marker in MARKERS):
            return each.as_posix()
    return folder.as_posix()


def project_settings_files(root: str) -> Iterator[str]:
    """Yield the files and folders of a project's settings, whether or not they exist.

    `root`: the project's folder.
    """
    settings = f"{root}/{PROJECT_SETTINGS}"
    if not os.path.exists(settings):  # noqa: PTH110 - this raises no errors
        return
    import tomllib  # few projects have settings

    try:
        color_config = tomllib.loads(Path(settings).read_text(encoding="utf-8")).get("ocio_config")
    except (OSError, UnicodeError, tomllib.TOMLDecodeError):
        return  # Blender does not read it either
    yield settings
    if not isinstance(color_config, str) or "/" not in color_config.replace("\\", "/"):
        return  # a config that comes with Blender
    config = Path(os.path.normpath(color_config.replace(_ROOT, root).replace("\\", "/")))
    yield config.as_posix()
    try:
        search_path = _SEARCH_PATH.search(config.read_text(encoding="utf-8", errors="replace"))
    except OSError:
        return
    for folder in search_path[1].split(":") if search_path else ():
        yield (config.parent / folder.strip()).as_posix()
