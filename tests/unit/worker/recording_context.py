"""A `CommandContext` that records what a command does."""

import asyncio
from dataclasses import dataclass, field
from pathlib import Path

from flamenco_p2p.common.results.staging import new_staging_name
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.farm.holds import HoldOrder, HoldReport
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.farm.jobs import FrameProgress, PassOrder
from flamenco_p2p.farm.kept_scenes import SceneOrder, SceneReport
from flamenco_p2p.farm.raw_passes import PassReport
from flamenco_p2p.worker.blender.resident_blender import ResidentBlender
from flamenco_p2p.worker.blender.shared_card import SharedCard
from flamenco_p2p.worker.commands.context import CommandContext
from flamenco_p2p.worker.frames_at_once import FrameCost
from flamenco_p2p.worker.programs import BlenderRequirement, Programs
from flamenco_p2p.worker.tasks.slot import TaskStopwatch


@dataclass
class RecordingContext:
    """Implements `CommandContext` and keeps everything in lists."""

    programs: Programs = field(default_factory=Programs)
    required_blender: BlenderRequirement | None = None
    device_need: DeviceNeed = field(default_factory=DeviceNeed)
    card: int | None = None
    folders: TaskFolders | None = None
    known_outputs: frozenset[str] = frozenset()
    stale_outputs: frozenset[str] = frozenset()
    from_scratch: bool = False
    is_repeated: bool = False
    denoises_on_card: bool = False
    draws: bool = False
    is_undivided: bool = False
    reads: tuple = ()
    keys: tuple = ()
    opened: tuple = ()
    job_id: str = ""
    oom_score_adjust: int | None = None
    frame_finished: None = None
    hold_order: HoldOrder | None = None
    pass_order: PassOrder | None = None
    scene_order: SceneOrder | None = None
    kept_scene: SceneReport | None = None
    file_provider: object = None
    segment_encoders: object = None
    raw_passes: PassReport = field(default_factory=PassReport)
    holds: HoldReport = field(default_factory=HoldReport)
    stopwatch: TaskStopwatch = field(default_factory=TaskStopwatch)
    lines: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    steps: int = 0
    progress: list[FrameProgress] = field(default_factory=list)
    measurements: list[FrameCost | None] = field(default_factory=list)
    costs: BlenderCosts | None = None
    files: list[str] = field(default_factory=list)
    kept_files: list[str] = field(default_factory=list)
    previews: list[tuple[bytes, str]] = field(default_factory=list)
    started: list[int] = field(default_factory=list)
    ended: list[int] = field(default_factory=list)
    resident_blender: ResidentBlender = field(init=False)
    shared_card: SharedCard = field(default_factory=SharedCard)
    first_start: asyncio.Event = field(default_factory=asyncio.Event)
    first_file: asyncio.Event = field(default_factory=asyncio.Event)
    first_end: asyncio.Event = field(default_factory=asyncio.Event)

    staging_name = CommandContext.staging_name
    remark_on_backups = CommandContext.remark_on_backups

    def __post_init__(self) -> None:
        self._staging_name, self._has_backups = new_staging_name("task"), False
        self.resident_blender = ResidentBlender(self.on_start, self.on_end)

    async def log(self, line: str) -> None:
        self.lines.append(line)

    async def remark(self, remark: object) -> None:
        self.remarks.append(str(remark))

    def repeat_steps(self) -> None:
        pass

    def begin_scene_check(self) -> None:
        pass

    async def step(self) -> None:
        self.steps += 1

    def frame_progress(self, progress: FrameProgress) -> None:
        self.progress.append(progress)

    async def saved(self, path: str) -> None:
        self.files.append(path)
        self.first_file.set()

    async def preview(self, path: str, frame: str) -> None:
        self.previews.append((await asyncio.to_thread(Path(path).read_bytes), frame))

    def measured(self, cost: FrameCost | None) -> None:
        self.measurements.append(cost)

    def skipped(self, path: str) -> None:
        self.kept_files.append(path)

    def on_start(self, pid: int) -> None:
        self.started.append(pid)
        self.first_start.set()

    def on_end(self, pid: int) -> None:
        self.ended.append(pid)
        self.first_end.set()

    def output(self) -> list[str]:
        """Return the program's output, without the process id before each line."""
        return [line.partition(" > ")[2] for line in self.lines if line.startswith("pid=")]

    def command_line(self) -> str:
        """Return the command line in the log."""
        return self.lines[self.lines.index("going to run:") + 2].strip()
