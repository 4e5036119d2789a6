"""Choose which rendered pictures stay in Blender's temporary folder, for later frames."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .kept_frame import KeptFrame

_NEWEST_KEPT = 3
_MOST_BYTES = 512 * 1024**2  # the folder may be in memory


class KeptPictures:
    """One rendered frame for each key."""

    def __init__(self, most_bytes: int = _MOST_BYTES) -> None:
        self._free_bytes = most_bytes
        self._kept: dict[str, KeptFrame] = {}  # the oldest first

    def get(self, key: str) -> KeptFrame | None:
        return self._kept.get(key)

    def add(self, key: str, new: KeptFrame) -> None:
        """Keep a frame. The newest ones always stay, as the manager counts on them.

        Of the others, the oldest stay: a loop needs these next.
        """
        self.delete(key)
        self._kept[key] = new
        self._free_bytes -= new.size
        while self._free_bytes < 0 and len(self._kept) > _NEWEST_KEPT:
            self.delete(list(self._kept)[-_NEWEST_KEPT - 1])

    def delete(self, key: str) -> None:
        if kept := self._kept.pop(key, None):
            self._free_bytes += kept.size
            kept.delete()

    def clear(self) -> None:
        for key in list(self._kept):
            self.delete(key)
