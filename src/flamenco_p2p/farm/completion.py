"""Records of what a completed attempt has measured."""

from typing import Annotated

from msgspec import Meta, Struct

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.protocol.keys import KeySet
from flamenco_p2p.common.protocol.shared_files import FileVersion
from flamenco_p2p.farm.holds import HoldReport
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.kept_scenes import SceneReport
from flamenco_p2p.farm.raw_passes import PassReport

_Seconds = Annotated[float, Meta(ge=0)]


class TaskTimes(Struct, frozen=True, omit_defaults=True):
    """How a completed task's time was used, in seconds. The rest of its time is not measured.

    `rendering`: Blender computed frames. `starting`: Blender started and opened the file.
    `reopening`: an open Blender opened it again. `copying`: the job's files came to the machine.
    `saving`: frames and other results were saved.
    """

    rendering: _Seconds = 0.0
    starting: _Seconds = 0.0
    reopening: _Seconds = 0.0
    copying: _Seconds = 0.0
    saving: _Seconds = 0.0


class Read(Struct, frozen=True, array_like=True):
    """A file that a script has looked for, or with a `pattern` as for `glob`, a folder.

    `path`: has slashes; // is the folder of the .blend. `size`: the file's bytes, or how many names
    have matched at least. `is_missing`: there was no such file.
    """

    path: str
    pattern: str = ""
    size: int = 0
    is_missing: bool = False


class KeptSource(Struct, frozen=True):
    """The job that has rendered a kept frame. `proved`: see `farm.kept.Keep`."""

    job: JobId
    name: str
    proved: bool


class RecordedKey(Struct, frozen=True, array_like=True):
    """The keys of a finished frame. Only keys of the same `maker` can be compared."""

    frame: int
    keys: KeySet
    maker: str


class OpenedFile(Struct, frozen=True, array_like=True):
    """The state of a shared file when Blender opened it.

    `name`: without its folder, which differs between machines. Size and time are 0 if the file
    was missing, or was saved while Blender opened it.
    """

    name: str
    size: int
    mtime_ms: int

    @property
    def version(self) -> FileVersion:
        return FileVersion(self.name, self.size, self.mtime_ms)


class Completion(Struct, frozen=True, omit_defaults=True):
    """`peak_bytes`: 0 if unknown; `times`: None if unknown; `notices`: what the result lacks.

    `holds`: without its lists. `skipped`: how many of its frames existed already, as after an
    interruption. `undivided`: its slices have made nothing, as their image cannot be divided.
    `reads`: what its scripts have looked for besides the copied files. `kept`: its only frame is
    that of an earlier version. `keys`: those of its frames that are known. `opened`: in a shared
    folder, the .blend and then its libraries.
    """

    peak_bytes: int = 0
    times: TaskTimes | None = None
    holds: HoldReport | None = None
    skipped: int = 0
    undivided: bool = False
    reads: tuple[Read, ...] = ()
    notices: tuple[Notice, ...] = ()
    kept: KeptSource | None = None
    keys: tuple[RecordedKey, ...] = ()
    opened: tuple[OpenedFile, ...] = ()
    raw_passes: PassReport | None = None
    kept_scene: SceneReport | None = None

    @property
    def finished_again(self) -> int:
        return self.raw_passes.finished_again if self.raw_passes else 0

    @property
    def reused(self) -> int:
        """How many of its frames were not rendered; `reused` in `store/sql/shared` is the same."""
        copied = self.holds.copied if self.holds else 0
        return self.skipped + copied + self.finished_again + bool(self.kept)
