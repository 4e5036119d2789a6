"""What an artist does to the files of a project, with other programs than the farm."""

import itertools
import os
import shutil
from pathlib import Path

from tests.simulation.farm.virtual_time import START_MS, now_s

PAINTED = b"painted "  # how each content begins that a person has written
SIZE = 40  # that of the workers' pictures
COARSE_TICK_NS = 2 * 10**9


class FileTimes:
    """Gives files their times, since the system's would differ from run to run.

    No two are equal: no program can notice a change that keeps both size and time.
    """

    def __init__(self, *, is_coarse):
        self._tick_ns, self._last_ns = COARSE_TICK_NS if is_coarse else 10**6, 0

    def stamp(self, path):
        now_ns = START_MS * 10**6 + int(now_s() * 10**9)
        self._last_ns = max(now_ns - now_ns % self._tick_ns, self._last_ns + self._tick_ns)
        os.utime(path, ns=(self._last_ns, self._last_ns))


class Artist:
    """`project`: the folder in which the artist works at present."""

    def __init__(self, root, times):
        self._root, self._times, self._numbers = root, times, itertools.count(1)
        self.project, self._elsewhere = root / "shot", root / "textures"
        self._elsewhere.mkdir(parents=True)

    def change_file(self, kind, path, rng):
        """Return what the artist has done. Raises `FileNotFoundError` if that makes no sense."""
        path.parent.mkdir(parents=True, exist_ok=True)
        match kind:
            case "paint":
                return self._paint(path, SIZE + rng.randint(1, 2))
            case "dab":
                return self._paint(path, path.stat().st_size or SIZE)
            case "save":
                painted = self._paint(saved := path.with_name("saving"), SIZE)
                os.rename(saved, path)  # noqa: PTH104 -- as other programs do
                return painted
            case "symlink" | "hard link":
                painted = self._paint(texture := self._new_texture(), SIZE)
                path.unlink(missing_ok=True)
                (path.symlink_to if kind == "symlink" else path.hardlink_to)(texture)
                return painted
        return self._rearrange(kind, path, rng)

    def change_project(self, kind):
        """Go on in another folder. Raises `FileNotFoundError` if there is no project yet."""
        new = self._root / f"shot {next(self._numbers)}"
        if kind == "move project":
            os.rename(self.project, new)  # noqa: PTH104 -- as other programs do
        else:
            shutil.copytree(self.project, new, symlinks=True)
        if kind == "copy project without times":
            for path in (one for one in visible_files(new) if not one.is_symlink()):
                self._times.stamp(path)
        self.project = new

    def _rearrange(self, kind, path, rng):
        """Make a change that brings no new content."""
        others = [one for one in visible_files(path.parent) if one != path]
        other = rng.choice(others) if others else path.with_name("missing")
        match kind:
            case "link elsewhere":
                self._new_texture().hardlink_to(path.resolve())
                return ""
            case "rename":
                os.rename(other, path)  # noqa: PTH104 -- as other programs do
                return f"from {other.name}"
            case "rename away":
                other = rng.choice((other, path.with_name(f"{path.name}.old")))
                os.rename(path, other)  # noqa: PTH104 -- as other programs do
                return f"to {other.name}"
            case "copy" | "copy with time":
                self._copy(other, path, keeps_time=kind != "copy")
                return f"from {other.name}"
            case "back up":
                self._copy(path, path.with_name(f"{path.name}.old"), keeps_time=False)
                return ""
            case "remove":
                path.unlink()
                return ""
        raise AssertionError(kind)

    def _paint(self, path, size):
        """Write in place, and so through a link."""
        content = PAINTED + str(next(self._numbers)).encode()
        path.write_bytes(content.ljust(size))
        self._times.stamp(path)
        return content.decode()

    def _copy(self, source, target, *, keeps_time):
        status = source.stat()
        target.write_bytes(source.read_bytes())
        self._times.stamp(target)
        if keeps_time:
            os.utime(target, ns=(status.st_atime_ns, status.st_mtime_ns))

    def _new_texture(self):
        return self._elsewhere / f"{next(self._numbers)}.png"


def visible_files(folder):
    """Return the files and links below a folder, without those that are plainly the farm's own."""
    found = []
    for parent, folders, names in os.walk(folder):
        folders[:] = (one for one in folders if not one.startswith("."))
        found += (Path(parent, one) for one in names if not one.endswith(".part"))
    return sorted(found)
