"""What a worker is started with."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from flamenco_p2p.farm.files import TaskFileProvider
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.worker.programs import Programs


class WorkerOptions(Struct, frozen=True, kw_only=True):
    """The worker keeps its files in `folder`. `programs` and `task_types` may change later.

    `file_provider`: None if this machine cannot download the files of jobs. `can_restart`:
    another part of the program starts the worker again when it ends with `RESTART`. `once`: the
    worker runs at most one task and ends. `oom_score_adjust`: how likely (0 to 1000) Linux ends
    the task's programs when memory runs out; None: as likely as this program. `sensor`: looks
    at who uses this machine; None: it renders whatever people do. `person`: see `GivingWay`.
    """

    client_url: str
    folder: Path
    name: str
    software: str
    is_temporary: bool = False
    programs: Programs
    task_types: Sequence[str] = ("blender", "ffmpeg", "file-management", "misc")
    node_id: bytes | None = None
    can_restart: bool = False
    once: bool = False
    oom_score_adjust: int | None = None
    file_provider: TaskFileProvider | None = None
    sensor: PresenceSensor | None = None
    person: str = ""
    started_by_hand: bool = False
