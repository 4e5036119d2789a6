"""Guess from a script's text which files to copy for it. The script is in a .blend or a file.

A wrong guess does no harm: workers observe what scripts really look for (`worker/blender/reads`).
"""

import re
from collections.abc import Iterator
from typing import Final

from flamenco_p2p.submit.blend.data_blocks import FileReference, ReferenceKind

_IMPORT: Final = re.compile(
    r"(?:^|[;:])[ \t]*(?:from +(\.*)([\w.]*) +)?import +(\([^)]*|[^\n;]+)", re.M
)
_LITERAL: Final = re.compile(rb"""([\"'])((?:(?!\1)[^\\\n])+)\1""")
# A script's `render.filepath` is skipped: files there are earlier results, and no inputs.
_OUTPUT_PATH: Final = re.compile(rb"""\brender\.filepath\s*=\s*[rf]?(["'])//[^"'\n]*\1""")
_DEFAULT_OUTPUT_FOLDER: Final = "render"
_FOLDER_NAME: Final = re.compile(r"\w[\w -]*(?:/[\w -]+)*")
_FILE_NAME: Final = re.compile(r"(?:[A-Za-z]:/)?[^:*?<>|]*\.[A-Za-z]\w{0,7}")
_GLOB_PATTERN: Final = re.compile(r"\w[\w /-]*(?:/\*|\*[\w /*-]*\.[A-Za-z]\w{0,7})")


def guessed_files(code: bytes) -> Iterator[FileReference]:
    """Yield the modules that a script imports, and the files and folders that it names."""
    for path in dict.fromkeys(imported_files(code)):
        yield FileReference(path, sure=False)
    for match in _LITERAL.finditer(_OUTPUT_PATH.sub(b"", code)):
        path = match[2].decode(errors="surrogateescape")
        if (path.startswith("//") and path.strip("/")) or _GLOB_PATTERN.fullmatch(path):
            yield FileReference(path, ReferenceKind.BUILT, sure=False)
        elif _FILE_NAME.fullmatch(path):
            yield FileReference(path, sure=False)
        elif _FOLDER_NAME.fullmatch(path) and path != _DEFAULT_OUTPUT_FOLDER:
            yield FileReference(f"{path}/", ReferenceKind.BUILT, sure=False)


def imported_files(code: bytes) -> Iterator[str]:
    """Yield each path that a module imported by `code` could have, relative to the script."""
    text = re.sub(r"#.*|\\\r?\n", "", code.decode("utf-8-sig", "replace"))
    for dots, package, names in _IMPORT.findall(text):
        for name in re.findall(r"([\w.]+|\*)(?:\s+as\s+\w+)?", names):
            path = "../" * (len(dots) - 1)
            for part in re.findall(r"\w+", f"{package}.{name}"):
                yield from (f"{path}{part}.py", f"{path}{part}/__init__.py")
                path += f"{part}/"
