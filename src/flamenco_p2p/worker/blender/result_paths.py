"""Let the files that scripts save refer to the artist's files, not to their copies here.

Paths are found by their text, so this knows no format and no version of Blender. A path into the
checkout cannot be mistaken, as that folder is named after a digest. Everything here blocks.
"""

import glob
import json
import mmap
import ntpath
import os
import posixpath
import re
from collections.abc import Mapping, Sequence
from compression import zstd
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePath
from typing import Final
from uuid import uuid4

from flamenco_p2p.common.formats.image_names import is_image
from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.common.notices import Notice, remarks
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.files import RANGES_FOLDER, TaskFolders
from flamenco_p2p.files.blend_file import open_blend, read_blender_version
from flamenco_p2p.files.blobs.staging import has_integrity_mark
from flamenco_p2p.rules.files.origins import Origins
from flamenco_p2p.system import disk

_SLASH: Final = rb"(?:/|\\\\?)"  # JSON doubles a backslash, so both forms match.
_ONE_BACKSLASH: Final = re.compile(rb"(?<!\\)\\(?!\\)")
_ENDS: Final = b"\"'@,;:<>|"
_RELATIVE_IN_BLEND: Final = rb"//[^\0-\x1f/][^\0-\x1f]{0,700}(?=\0)"
_RELATIVE_IN_TEXT: Final = rb'(?<=["@ ])[^"@\s/][^"@\n]{0,700}?\.\w{2,4}(?=["@\r\n])'
_WITH_RELATIVE_PATHS: Final = frozenset((".mtl", ".gltf", ".usda"))
# In a .blend, a path may only be replaced by a longer one inside a path field, which has at least
# 768 bytes. Other texts have no spare room, as the header of the file's next block follows them.
# Such a header is recognized by a control character or the code DATA.
_FIELD_BYTES, _HEADER_BYTES = 768, 40
_HEADER: Final = re.compile(rb"[\x01-\x1f]|DATA")


@dataclass(eq=False)
class ResultPaths:
    """Rewrites this machine's paths in a task's new result files to the artist's paths.

    Create it before Blender starts, so that it knows the older files. `opened` is the .blend
    that the task opens.
    """

    folders: TaskFolders
    origins: Origins
    opened: str

    def __post_init__(self) -> None:
        self._delivered: Mapping[str, str] = {}
        self._known = self._results()

    def rewrite_new(self, delivered: Mapping[str, str], only: Sequence[str] = ()) -> list[Notice]:
        """Rewrite the paths in the new results; return a remark if paths of this machine are left.

        `delivered` is `ObservedReads.delivered`. `only` limits the work to the files of one frame,
        relative to the output folder, while Blender is already writing those of the next frame.
        """
        self._delivered, wrong = delivered, set()
        paths = [Path(self.folders.outputs, one) for one in only]
        for file, _ in self._results(paths) - self._known:
            with suppress(OSError):
                if self._rewrite(file):
                    continue
            wrong.add(file.suffix or file.name)
        return [Notice(remarks.LOCAL_PATHS, {"kinds": join_names(sorted(wrong))})] if wrong else []

    def _results(self, only: Sequence[Path] = ()) -> set[tuple[Path, int]]:
        """Return the results that may contain paths, each with its modification time.

        Pictures, videos, empty files and the files of earlier tasks are left out.
        """
        paths = only or Path(self.folders.outputs).rglob("*")
        files = (one for one in paths if not (is_image(one.name) or is_video(one.name)))
        found = (
            (one, one.stat()) for one in files if one.is_file() and RANGES_FOLDER not in one.parts
        )
        return {(one, s.st_mtime_ns) for one, s in found if s.st_size and not has_integrity_mark(s)}

    def _rewrite(self, file: Path) -> bool:
        """Rewrite the paths in one result; return whether all are right now. Raises `OSError`."""
        checkout, outputs = map(PurePath, (self.folders.checkout, self.folders.outputs))
        marks = [os.fsencode(one) for one in (checkout.parent.name, outputs.name)]
        is_blend = read_blender_version(file) is not None
        with file.open("rb") as raw, mmap.mmap(raw.fileno(), 0, access=mmap.ACCESS_READ) as data:
            has_marks = any(data.find(one) >= 0 for one in marks)
            # Other binary files are not changed. FBX and Alembic name their source .blend, which
            # does no harm.
            if not is_blend and b"\0" in data[:4096]:
                uses = re.findall(re.escape(marks[0]) + rb"[^\0-\x1f]*", data) if has_marks else ()
                return all(os.fsencode(PurePath(self.opened).name) in one for one in uses)
        if not (is_blend or has_marks or file.suffix in _WITH_RELATIVE_PATHS):
            return True
        with open_blend(file) as (source, compression):
            content = bytearray(source.read())
        # In JSON, non-ASCII letters of these paths, as in a user's name, may be escaped.
        for root in () if is_blend else (checkout, outputs):
            escaped, plain = (
                json.dumps(str(root), ensure_ascii=one)[1:-1] for one in (True, False)
            )
            content = content.replace(escaped.encode(), os.fsencode(plain))
        is_right, is_changed = True, False
        for start, end, new in reversed(self._edits(file, content, is_blend=is_blend)):
            if is_blend:
                tail = content[end : start + len(new) + _HEADER_BYTES]
                if len(new) > end - start and (len(new) >= _FIELD_BYTES or _HEADER.search(tail)):
                    is_right = False
                    continue
                end = max(end, start + len(new) + 1)
                new = new.ljust(end - start, b"\0")
            content[start:end], is_changed = new, True
        if is_changed:
            # The temporary file lies outside the output folder, so it is never taken for a result.
            part = Path(self.folders.outputs).with_name(f"{uuid4()}.part")
            part.write_bytes(zstd.compress(content) if compression == "zstd" else content)
            disk.flush(part)
            disk.replace(part, file)
        return is_right and (is_blend or marks[0] not in content)

    def _edits(
        self, file: Path, data: bytearray, *, is_blend: bool
    ) -> list[tuple[int, int, bytes]]:
        """Return the start, the end and the new text of each path in a file that must change."""
        checkout, outputs = map(PurePath, (self.folders.checkout, self.folders.outputs))
        upwards = rb"(?://)?(?:\.\.%b)+%b" % (_SLASH, _spellings(*checkout.parts[-3:]))
        start = b"|".join((_spellings(*checkout.parts), _spellings(*outputs.parts), upwards))
        # In a text file, a path's end is unknown. That does no harm, as only its start changes.
        pattern = rb"(%b)(?:(?!%b)[^\0-\x1f%b])*" % (start, start, b"" if is_blend else _ENDS)
        saved = next((one for one, to in self._delivered.items() if file == Path(to)), self.opened)
        if is_blend or (saved != self.opened and file.suffix in _WITH_RELATIVE_PATHS):
            pattern += b"|" + (_RELATIVE_IN_BLEND if is_blend else _RELATIVE_IN_TEXT)
        edits = []
        for match in re.finditer(pattern, data):
            old = match[0]
            if not is_blend and not _ONE_BACKSLASH.search(match[1] or b""):
                old = _ONE_BACKSLASH.split(old)[0]  # The backslash begins an escape, as in JSON.
            text = re.sub(r"\\+", "/", old.decode(errors="surrogateescape"))
            path = os.path.normpath(file.parent / text.removeprefix("//"))
            if not match[1]:  # A relative path starts where the script has saved the file.
                there = os.path.normpath(Path(saved).parent / text.removeprefix("//"))
                path = "" if _exists(path) or not _exists(there) else there
            if new := self._artists_path(self._delivered.get(path, path)):
                here = self._artists_path(str(file.parent))
                is_relative = text.startswith("//") or not PurePath(text).is_absolute()
                if is_relative and here and ntpath.splitdrive(here)[0] == ntpath.splitdrive(new)[0]:
                    new = "//" * is_blend + posixpath.relpath(f"/{new}", f"/{here}")
                elif is_blend and new.startswith("//"):
                    # Blender would take a network path that starts with "//" for a relative one.
                    new = new.replace("/", "\\")
                new += "/" * text.endswith("/")
                edits.append(
                    (match.start(), match.start() + len(old), new.encode(errors="replace"))
                )
        return edits

    def _artists_path(self, path: str) -> str:
        """Translate a path in the task's folders to the artist's machine; "" for other paths."""
        here, output = PurePath(path), self.origins.output
        if here.is_relative_to(self.folders.checkout):
            return self.origins.artists_path(here.relative_to(self.folders.checkout).as_posix())
        if output and here.is_relative_to(self.folders.outputs):
            return posixpath.normpath(
                f"{output}/{here.relative_to(self.folders.outputs).as_posix()}"
            )
        return ""


def _exists(path: str) -> bool:
    return bool(glob.glob(re.sub("<UDIM>|<UVTILE>", "*", glob.escape(path))))  # noqa: PTH207


def _spellings(*parts: str) -> bytes:
    """Return a regular expression for a path with any kind of slashes."""
    names = re.split(r"[/\\]", str(PurePath(*parts)))
    return _SLASH.join(re.escape(os.fsencode(one)) for one in names)
