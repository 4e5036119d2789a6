"""The options with which a worker is started."""

from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from flamenco_p2p.farm.files import TaskFileProvider
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.video.pool import SegmentEncoders


class WorkerOptions(Struct, frozen=True, kw_only=True):
    client_url: str
    folder: Path
    name: str
    software: str
    is_temporary: bool = False
    programs: Programs  # The programs and the task types may change while the worker runs.
    task_types: Sequence[str] = ("blender", "ffmpeg", "file-management", "misc")
    node_id: bytes | None = None
    can_restart: bool = False  # True if the worker is started again after it ends with `RESTART`.
    once: bool = False  # If True, the worker runs at most one task.
    oom_score_adjust: int | None = None
    # Without a provider, no job files are downloaded.
    file_provider: TaskFileProvider | None = None
    segment_encoders: SegmentEncoders | None = None  # Without them, videos are made in one piece.
    sensor: PresenceSensor | None = None  # Without a sensor, the worker never gives way to people.
    person: str = ""  # This is USER@HOST of the person who uses this machine.
    started_by_hand: bool = False
