"""Report the files that a scene lacks."""

from __future__ import annotations

import os
from collections.abc import Container, Iterable, Iterator
from contextlib import suppress
from typing import Final

from flamenco_p2p.files.missing_content import placeholder_of
from flamenco_p2p.rules.files.transfer_mode import is_inside
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.data_blocks import Blend
from flamenco_p2p.submit.blend.findings import FileReference, ReferenceKind, data_block_label
from flamenco_p2p.wire.jobs.submissions import Problem

_LEVELS_ABOVE: Final = 3
_MAX_SEARCHED: Final = 20_000  # files and folders


class MissingFiles:
    """Reports each missing file once, as needed if anything needs it.

    `existing`: the paths of the files that were found. `folder`: that of the .blend to render.
    `problems`: by path. `shown`: whether what refers to the file affects the picture.
    """

    def __init__(self, existing: Container[str], folder: str) -> None:
        self._existing = existing
        self._folder = folder
        self._by_name: dict[str, dict[str, list[str]]] = {}  # for each folder that was searched
        self.problems: dict[str, Problem] = {}

    def add(self, named: FileReference, path: str, used_by: str, *, shown: bool) -> None:
        """Report the file to which a path in a .blend refers."""
        earlier, needed = self.problems.get(path), shown and named.needed
        if earlier is None or (needed and not earlier.blocks):
            if placeholder := placeholder_of(path):
                why = (
                    f"it is only in the cloud, and “{os.path.basename(placeholder)}” stands for it"  # noqa: PTH119
                )
                self.problems[path] = problems.without_content(path, used_by, why, blocks=needed)
            elif named.kind is not ReferenceKind.FOLDER:
                seen = shown and named.seen
                there = self._new_place(path) if needed else ""
                self.problems[path] = problems.missing(
                    path, used_by, blocks=needed, seen=seen, there=there
                )
            elif needed:
                self.problems[path] = problems.unbaked(path, used_by)

    def _new_place(self, path: str) -> str:
        """Return where a missing file is now; "": unknown, or there are several of its name."""
        if place := _place_in_moved_project(path, self._folder):
            return place
        above = self._folder.rpartition("/")[0]
        is_beside = is_inside(path, above) and not is_inside(path, self._folder)
        folder = above if is_beside else self._folder
        if folder not in self._by_name:
            self._by_name[folder] = _paths_by_name(folder)
        found = self._by_name[folder].get(path.replace("\\", "/").rpartition("/")[2], [])
        return found[0] if len(found) == 1 else ""

    def name_users(self, blend: Blend, visible: Iterable[int]) -> None:
        """Name the materials that use missing images, as artists know these better."""
        users = _users_of_images(blend, visible) if self.problems else {}
        for path, problem in self.problems.items():
            if problem.used_by in users:
                self.problems[path] = problems.with_users(problem, users[problem.used_by])

    def add_of_strip(self, named: FileReference, folder: str, used_by: str, *, shown: bool) -> None:
        """Report the first file that a strip lacks. Without some of its pictures, it has gaps."""
        paths = [f"{folder}/{name}" for name, _ in named.names]
        missing = [path for path in paths if path not in self._existing]
        if missing:
            is_needed = named.needed and len(missing) == len(paths)
            self.add(named._replace(needed=is_needed), missing[0], used_by, shown=shown)
        if shown and len(missing) < len(paths):
            self._add_view(named, folder, used_by)

    def _add_view(self, named: FileReference, folder: str, used_by: str) -> None:
        """Report the first picture that one of the eyes lacks: Blender may crash without it."""
        paths = (f"{folder}/{name}" for name in names_of_views(named))
        if path := next((path for path in paths if path not in self._existing), ""):
            problem = problems.missing(path, used_by, blocks=named.needed)
            self.problems.setdefault(path, problem)

    def add_linked(self, path: str, used_by: str) -> None:
        """Report a file that another file than a .blend names."""
        self.problems.setdefault(path, problems.missing(path, used_by, blocks=False))

    def add_without_content(self, path: str, why: str, used_by: str, *, needed: bool) -> None:
        """Report a file that exists without its content."""
        if path not in self.problems or (needed and not self.problems[path].blocks):
            self.problems[path] = problems.without_content(path, used_by, why, blocks=needed)


def _place_in_moved_project(path: str, folder: str) -> str:
    """Return where a missing file is if its project was moved or copied as a whole; "": unknown.

    The end of its former path then leads to it, from the folder of the .blend or one above.
    """
    parts = [part for part in path.replace("\\", "/").split("/") if part]
    above = folder.split("/")
    for levels in range(min(_LEVELS_ABOVE, len(above) - 1)):
        start = "/".join(above[: len(above) - levels])
        for first in range(1, len(parts) - (levels > 0)):  # above, a name alone says too little
            candidate = "/".join((start, *parts[first:]))
            if os.path.isfile(candidate):  # noqa: PTH113
                return candidate
    return ""


def _paths_by_name(top: str) -> dict[str, list[str]]:
    """Return the files below a folder; of a huge one, those nearest to it."""
    found: dict[str, list[str]] = {}
    folders, left = [top], _MAX_SEARCHED
    for folder in folders:  # grows meanwhile
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                if (left := left - 1) < 0:
                    return found
                if not entry.is_dir(follow_symlinks=False):
                    found.setdefault(entry.name, []).append(f"{folder}/{entry.name}")
                elif not entry.name.startswith("."):
                    folders.append(f"{folder}/{entry.name}")
    return found


def names_of_views(named: FileReference) -> Iterator[str]:
    """Yield the names of the files for the other views, of which a strip names those of one."""
    for name, _ in named.names if named.views else ():
        stem, ending = os.path.splitext(name)  # noqa: PTH122
        own = next((view for view in named.views if view and stem.endswith(view)), None)
        for view in named.views if own else ():
            if view != own:
                yield f"{stem.removesuffix(own or '')}{view}{ending}"


def _users_of_images(blend: Blend, visible: Iterable[int]) -> dict[str, list[str]]:
    """Return the materials, worlds and lights that use each image, also through node groups."""
    users: dict[str, list[str]] = {}
    blocks = blend.data_blocks
    for user in sorted((blocks[one] for one in visible), key=lambda one: one.name):
        reached = [user] if user.name[:2] in (b"MA", b"WO", b"LA") else []
        seen: set[int] = set()
        for data_block in reached:  # grows meanwhile
            for address in blend.dependencies_of(data_block) - seen:
                seen.add(address)
                if blocks[address].name.startswith(b"NT"):
                    reached.append(blocks[address])
                elif blocks[address].name.startswith(b"IM"):
                    image = data_block_label(blocks[address])
                    users.setdefault(image, []).append(data_block_label(user))
    return users
