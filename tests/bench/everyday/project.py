"""A production and the farm that has rendered it."""

import asyncio
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import astuple, dataclass
from pathlib import Path
from typing import Final

from PIL import Image

from flamenco_p2p import Farm
from tests.bench.own_node import OwnNode
from tests.integration.farm import terminal
from tests.support.projects.blenders import NEW, run_script

RENDERED: Final = "rendered"
"""The name of the long shot's completed job."""
LATER: Final = "20h"
"""Jobs that start no earlier can be paused and resumed, and take no processor from the actions."""
_EARLIER_JOB: Final = {
    "frames": "1-100", "chunk_size": 1, "render_output_root": "/render", "fps": 24.0,
    "render_output_path": "/render/######", "blendfile": "/earlier.blend", "format": "PNG",
    "image_file_extension": ".png", "has_previews": False, "scene": "Scene",
}  # fmt: skip


@dataclass(frozen=True)
class Size:
    """What grows with a project. `frames` are those of its long shot."""

    frames: int = 100
    shots: int = 3
    textures: int = 30
    objects: int = 100
    earlier_jobs: int = 20

    def times(self, factor: float) -> Size:
        return Size(*(max(2, round(count * factor)) for count in astuple(self)))

    def __str__(self) -> str:
        return ", ".join(f"{n:,} {what.replace('_', ' ')}" for what, n in vars(self).items())


class Project:
    """The files of a production, and the node of its artist."""

    def __init__(self, folder: Path, size: Size) -> None:
        self.folder, self.size = folder, size
        self.long_shot, self.shots = folder / "long.blend", folder / "shots"
        self.terminal = terminal.Farm(folder)

    def create_files(self) -> None:
        size = self.size
        (self.folder / ".blender_project").mkdir(parents=True)
        for name, count in (("textures", size.textures), ("signs", size.shots)):
            (self.folder / name).mkdir()
            for number in range(count):
                _paint(self.folder / name / f"{number}.png")
        run_script(NEW, "make_production", self.folder, size.objects, size.shots, size.frames)

    @contextmanager
    def running_node(self) -> Iterator[None]:
        node = OwnNode(self.terminal.data_dir, worker=True)
        asyncio.run(node.start())
        try:
            yield
        finally:
            asyncio.run(node.stop())

    def render(self) -> None:
        """Give the farm its past. Afterwards, one of the short shots is out of date."""
        farm = self.farm()
        for number in range(self.size.earlier_jobs):
            farm.submit(name=f"earlier {number}", settings=_EARLIER_JOB, paused=True).cancel()
        jobs = [*farm.submit_files(self.shots).jobs, farm.submit(self.long_shot, name=RENDERED)]
        for job in farm.wait(jobs):
            assert job.status == "completed", job.failure
        self.edit_one_shot()

    def edit_one_shot(self) -> None:
        _paint(self.folder / "signs" / "0.png")

    def farm(self) -> Farm:
        return Farm(data_dir=self.terminal.data_dir)


def _paint(path: Path) -> None:
    Image.frombytes("L", (256, 256), os.urandom(256 * 256)).save(path)
