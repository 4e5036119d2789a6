"""Find the add-ons and the colour configuration that a job takes along from the artist's Blender.

Nothing else leaves the artist's machine: no preferences, and no add-on without consent.
"""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct, field, structs

from flamenco_p2p.common.notices import warnings
from flamenco_p2p.config import os_name
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.colour_config import read_colour_config
from flamenco_p2p.submit.blend.paths import project_colours, project_of
from flamenco_p2p.submit.blend.scan_messages import NeededFile
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.wire import submissions as wire

_BUILT_IN: Final = "ocio://"
_LEFT_OUT: Final = frozenset({"__pycache__", ".git", ".svn", ".mypy_cache", ".DS_Store"})
_PROGRAMS: Final = (".so", ".pyd", ".dll", ".dylib", ".exe")

_FIRST_WITH_PROJECTS: Final = (5, 3)


class ProfileFiles(Struct):
    files: list[NeededFile] = field(default_factory=list)
    problems: list[wire.Problem] = field(default_factory=list)
    platform: str = ""  # If the add-ons have compiled code, they run only on this platform.


def brings_addons(profile: wire.BlenderProfile) -> bool:
    return any(addon.copy for addon in profile.addons)


def is_solved_by_addons(problem: wire.Problem, profile: wire.BlenderProfile) -> bool:
    """Return whether a problem is about a render engine whose add-on is copied."""
    engines = [engine for addon in profile.addons if addon.copy for engine in addon.engines]
    notice = problem.notice
    return notice.code == warnings.OTHER_ENGINE and notice.values["engine"] in engines


def profile_problems(profile: wire.BlenderProfile, *, copies_files: bool) -> list[wire.Problem]:
    """Return a problem for each add-on that is not copied, and that workers must have already."""
    code = warnings.ADDON if copies_files else warnings.ADDON_TO_INSTALL
    return [
        problems.problem(
            code, addon.path, f"add-on “{addon.title or addon.module}”",
            why=addon.reason and f": {addon.reason}",
        )
        for addon in profile.addons
        if not (addon.copy and copies_files)
    ]  # fmt: skip


def with_project_colours(profile: wire.BlenderProfile, blendfile: Path) -> wire.BlenderProfile:
    """Add the colour configuration of the Blender project to a profile that has none. Blocks.

    The copy of the project's settings does not suffice, as its paths may be wrong elsewhere.
    """
    colours = "" if profile.colours else project_colours(project_of(str(blendfile)))
    if colours and check_blend_file(blendfile)[1] >= _FIRST_WITH_PROJECTS:
        return structs.replace(profile, colours=colours)
    return profile


def colour_sources(profile: wire.BlenderProfile) -> list[NeededFile]:
    """Return the original files of a colour configuration, to notice their changes. Blocks."""
    if not profile.colours or profile.colours.startswith(_BUILT_IN):
        return []
    path = Path(profile.colours)
    try:
        tables = read_colour_config(path, profile.colour_context).files
        return [NeededFile.of(one, "") for one in (path, *tables.values())]
    except OSError:
        return []


def profile_files(profile: wire.BlenderProfile, folder: Path) -> ProfileFiles:
    """Return the files of the add-ons and colour configuration that a job takes along. Blocks.

    Generated files are written into `folder`.
    """
    found = ProfileFiles(problems=profile_problems(profile, copies_files=True))
    addons = [addon for addon in profile.addons if addon.copy]
    for addon in addons:
        _add_addon(found, addon)
    colours = _add_colours(found, profile, folder)
    if addons or colours:
        described = wire.BlenderProfile(
            colours=colours, addons=tuple(structs.replace(addon, path="") for addon in addons)
        )
        description = folder / wire.DESCRIPTION
        description.write_bytes(msgspec.json.encode(described))
        _add(found, {wire.DESCRIPTION: description})
    return found


def _add_addon(found: ProfileFiles, addon: wire.UsedAddon) -> None:
    path, place = Path(addon.path), f"{wire.ADDONS}/{addon.module.replace('.', '/')}"
    try:
        files = (
            {f"{place}/{one.relative_to(path).as_posix()}": one for one in _files_in(path)}
            if path.is_dir()
            else {f"{place}{path.suffix}": path}
        )
        _add(found, files)
    except OSError as error:
        found.problems.append(
            problems.problem(warnings.UNREADABLE, addon.path, "scene", why=file_error_text(error))
        )
        return
    if any(one.suffix in _PROGRAMS or ".so." in one.name for one in files.values()):
        found.platform = os_name()


def _files_in(folder: Path) -> Iterator[Path]:
    for parent, folders, names in os.walk(folder, followlinks=True):
        folders[:] = sorted(set(folders) - _LEFT_OUT)
        yield from (Path(parent, name) for name in sorted(set(names) - _LEFT_OUT))


def _add_colours(found: ProfileFiles, profile: wire.BlenderProfile, folder: Path) -> str:
    """Add a colour configuration; return its path in the profile."""
    config = profile.colours
    if not config or config.startswith(_BUILT_IN):
        return config
    try:
        copy = read_colour_config(Path(config), profile.colour_context, folder)
        edited = folder / "config.ocio"
        edited.write_bytes(copy.text)
        beside = wire.COLOURS.rpartition("/")[0]
        _add(
            found,
            {wire.COLOURS: edited, **{f"{beside}/{at}": one for at, one in copy.files.items()}},
        )
    except OSError as error:
        found.problems.append(
            problems.problem(
                warnings.UNREADABLE, config, "colour management", why=file_error_text(error)
            )
        )
        return ""
    return wire.COLOURS


def _add(found: ProfileFiles, files: Mapping[str, Path]) -> None:
    for place, path in files.items():
        found.files.append(NeededFile.of(path, f"{wire.FOLDER}/{place}"))
