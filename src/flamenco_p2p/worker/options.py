"""What a worker is started with."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from flamenco_p2p.farm.files import TaskFileProvider
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.worker.programs import Programs


class WorkerOptions(Struct, frozen=True, kw_only=True):
    client_url: str
    folder: Path
    name: str
    software: str
    is_temporary: bool = False
    programs: Programs  # these and the task types may change later
    task_types: Sequence[str] = ("blender", "ffmpeg", "file-management", "misc")
    node_id: bytes | None = None
    can_restart: bool = False  # it is started again when it ends with `RESTART`
    once: bool = False  # it runs at most one task
    oom_score_adjust: int | None = None  # for the programs of tasks, 0 to 1000; None: unchanged
    file_provider: TaskFileProvider | None = None  # None: it cannot download the files of jobs
    sensor: PresenceSensor | None = None  # None: it renders whatever people do
    person: str = ""  # USER@HOST of this machine's person
    started_by_hand: bool = False
