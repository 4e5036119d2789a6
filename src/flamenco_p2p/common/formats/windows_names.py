"""Replace what Windows forbids in names: some characters, a dot or space at the end, and devices.

People get `escaped` names. A worker uses stand-ins from Unicode's private use area, so that its
results get their real names back: `%3A` could be part of a real name.

Paths are relative, with slashes.
"""

from __future__ import annotations

import re
from typing import Final

MAX_PATH: Final = 259  # characters of an absolute path, unless long paths are enabled
DEVICE: Final = r"(?i:con|conin\$|conout\$|prn|aux|nul|com[0-9¹²³]|lpt[0-9¹²³]) *(?:\.[^/]*)?"

_FORBIDDEN: Final = rf'[<>:"|?*\\\x00-\x1f]|[. ]\Z|\A(?={DEVICE}\Z).'
_STAND_INS: Final = 0xEF00  # Cygwin and file servers for Macs use those from 0xF000
# The letters are those with which the names of devices begin.
_REPLACED_CODES: Final = (*range(1, 32), *b'<>:"|?*\\. acnlpACNLP')
_ORIGINALS: Final = {_STAND_INS + code: code for code in _REPLACED_CODES}


def escaped(path: str) -> str:
    """Return a path that Windows can hold: `why?` becomes `why%3F`."""
    return _replaced(path, "%{:02X}", 0)


def with_stand_ins(path: str) -> str:
    """Return a path that Windows can hold, and that `without_stand_ins` restores."""
    return _replaced(path, "{:c}", _STAND_INS)


def without_stand_ins(text: str) -> str:
    """Return a path, or a sentence with paths, with the real names."""
    return text.translate(_ORIGINALS)


def template_with_stand_ins(path: str) -> str:
    """Return `with_stand_ins` for a path of Blender 5, in which `{fps:###}` keeps its colon."""
    return re.sub(r"(?<=\w)\uef3a(?=[#.]+\})", ":", with_stand_ins(path))


def _replaced(path: str, form: str, offset: int) -> str:
    """Replace each forbidden character with its code plus `offset`, formatted by `form`."""

    def replacement(found: re.Match[str]) -> str:
        return form.format(offset + ord(found[0]))

    return "/".join(
        name if name in (".", "..") else re.sub(_FORBIDDEN, replacement, name)
        for name in path.split("/")
    )
