"""Reads pip's settings, where a studio names its mirror and its proxy. All functions block."""

import configparser
import os
import sys
from contextlib import suppress
from pathlib import Path

import platformdirs


def pip_setting(name: str) -> str:
    """Return a setting such as "index-url" as `pip install` would see it; "" if it is not set."""
    if value := os.environ.get(f"PIP_{name.upper().replace('-', '_')}"):
        return value
    settings = configparser.RawConfigParser()
    settings.optionxform = lambda optionstr: optionstr.lower().replace("_", "-")  # type: ignore[method-assign]
    for file in _files():
        with suppress(configparser.Error, UnicodeError):  # pip itself reports these
            settings.read(file, "locale")
    return settings.get("install", name, fallback="") or settings.get("global", name, fallback="")


def _files() -> list[Path]:
    """Return pip's files. Later ones win."""
    if (named := os.environ.get("PIP_CONFIG_FILE")) == os.devnull:
        return []
    own = platformdirs.PlatformDirs("pip", appauthor=False, roaming=True, multipath=True)
    folders = [*map(Path, own.site_config_dir.split(os.pathsep))]
    if sys.platform == "win32":
        name = "pip.ini"
        folders += Path.home() / "pip", own.user_config_path
    else:
        name = "pip.conf"
        folders += Path("/etc"), Path.home() / ".pip", Path.home() / ".config/pip"
        folders.append(own.user_config_path)
    files = [folder / name for folder in (*folders, Path(sys.prefix))]
    return [*files, Path(named)] if named else files
