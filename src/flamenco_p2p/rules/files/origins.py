"""Where a job's copied files came from, and which of their neighbours were not copied.

A job with scripts carries this record in its checkout. If a script misses a file, the worker can
then tell whether the file was not copied, or is missing on the artist's machine, too. The
artist's paths are absolute, with forward slashes.
"""

import posixpath
import re
from fnmatch import fnmatchcase
from functools import cached_property
from typing import Final

from msgspec import Struct

from flamenco_p2p.rules.files.transfer_mode import is_inside

ORIGINS_PLACE: Final = ".origins.json"

_NO_DATA: Final = re.compile(r"/\.|/__pycache__|\.blend\d+$")


class Origins(Struct, frozen=True, kw_only=True, dict=True):
    """Relates a job's checkout to the folders on the artist's machine.

    `paths` maps paths in the checkout to the artist's paths, for all folders and for renamed files.
    `left_out` maps each of the artist's folders that was listed to its entries that were not
    copied. `output` is the folder to which results are delivered, or "" if that is unknown.
    `added` has the globs of the files that the artist has had copied for scripts.
    """

    paths: dict[str, str]
    left_out: dict[str, list[str]]
    output: str = ""
    added: tuple[str, ...] = ()

    @cached_property
    def places(self) -> dict[str, str]:
        return {path: place for place, path in self.paths.items()}

    @cached_property
    def _left_out(self) -> dict[str, str]:
        """The uncopied paths, keyed in lower case, as a script from Windows may use any case."""
        paths = (f"{folder}/{name}" for folder, names in self.left_out.items() for name in names)
        return {path.lower(): path for path in paths}

    def artists_path(self, place: str) -> str:
        """Return the artist's path for a path in the checkout, whether or not a file is there."""
        known = place
        while known and known not in self.paths:
            known = posixpath.dirname(known)
        rest = place[len(known) :].lstrip("/")
        return posixpath.normpath(posixpath.join(self.paths.get(known, "/"), rest))

    def not_copied(self, path: str, pattern: str = "") -> list[str] | None:
        """Return the files that the artist has but the job lacks; None if that is unknown.

        Without a `pattern`, only `path` is looked up. With one, `path` is the folder to search.
        """
        own = f"{_escaped(path)}/{pattern}" if pattern else path
        if any(own == one or fnmatchcase(own, one) for one in self.added):
            return []  # The job has all that was there.
        if not pattern and path.lower() in self._left_out:
            return [path]
        if pattern and path in self.left_out:
            below = (one for one in self._left_out.values() if one.startswith(f"{path}/"))
            return [
                one
                for one in below
                if _matches(one[len(path) + 1 :], pattern) and may_be_data(one, path, self.output)
            ]
        while (folder := posixpath.dirname(path)) not in self.left_out and folder != path:
            path = folder
        return [] if folder in self.left_out and path.lower() not in self._left_out else None

    def glob_for(self, path: str, pattern: str = "") -> str:
        """Return what to copy for a lacking file, so that the job need not stop for each frame.

        That is the file with its numbered siblings, or all of its type if its folder has lacked a
        file before.
        """
        if pattern:
            return f"{_escaped(path)}/{pattern}"
        folder, name = posixpath.split(_escaped(path))
        stem, ending = posixpath.splitext(name)
        is_again = ending and folder in map(posixpath.dirname, self.added)
        return f"{folder}/{'*' if is_again else re.sub('[0-9]+', '*', stem)}{ending}"


def may_be_data(path: str, folder: str, output: str) -> bool:
    """Return whether a path that a search finds below a folder may matter to a script."""
    return not (_NO_DATA.search(path, len(folder)) or is_inside(output, path))


def _escaped(path: str) -> str:
    return re.sub(r"[*?[]", r"[\g<0>]", path)


def _matches(path: str, pattern: str) -> bool:
    has_depth = "**" in pattern or path.count("/") == pattern.count("/")
    return has_depth and fnmatchcase(path.lower(), pattern.lower().replace("**/", "*"))
