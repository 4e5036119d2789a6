"""`flamenco-p2p demo`: renders an example scene on three local nodes, and kills their manager.

The job's files are not copied: all nodes see this machine's disk. So no frame has to be delivered
by a node that may be killed.
"""

from __future__ import annotations

import asyncio
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

import click
from PIL import Image

from flamenco_p2p import clock
from flamenco_p2p.bundled_files import example_scene
from flamenco_p2p.cli.demo.local_farm import (
    DemoFarm,
    Takeover,
    demo_farm,
    programs_for_scene,
    stop_nodes_on_exit,
)
from flamenco_p2p.cli.farm_requests import connected_node
from flamenco_p2p.cli.jobs.progress import Display, JobProgress, display
from flamenco_p2p.cli.jobs.watch import follow, wait_until_midway
from flamenco_p2p.cli.output import duration, print_json, print_line, print_note
from flamenco_p2p.farm.errors import InternalError
from flamenco_p2p.farm.text import is_or_has
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.submission import prepare_job
from flamenco_p2p.rules.frames.frame_ranges import count_frames
from flamenco_p2p.submit.job_submission import submit_job
from flamenco_p2p.worker.process import folder_of_this_process
from flamenco_p2p.worker.programs import Programs

DEFAULT_FOLDER: Final = "flamenco-demo"
DEFAULT_FRAMES: Final = "1-16"
_TYPE: Final = "simple-blender-render"
_CHUNK: Final = 2  # frames per task: starting Blender takes longer than rendering one


@dataclass(frozen=True, slots=True)
class Result:
    """What `--json` prints. Paths are absolute. `takeover`: null if no manager was killed."""

    status: str
    blender: str
    folder: str
    frames: list[str]
    video: str | None
    seconds: float
    takeover: Takeover | None


@click.command()
@click.option(
    "--keep",
    type=click.Path(file_okay=False, path_type=Path),
    default=Path(DEFAULT_FOLDER),
    show_default=True,
    help="Folder for the frames and the video.",
)
@click.option("--frames", default=DEFAULT_FRAMES, show_default=True, help="Frames to render.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def demo(*, keep: Path, frames: str, as_json: bool) -> None:
    """Render an example scene on a local farm, and kill its manager.

    Three nodes run on this machine for a minute, in a temporary folder. The manager is killed while
    they render; the other two finish the job. Only the frames and the video stay.
    """
    stop_nodes_on_exit()
    request = job_builder.JobRequest(
        file=example_scene(),
        job_type=_TYPE,
        settings={
            "frames": frames,
            "chunk_size": str(_CHUNK),
            "render_output_root": str(keep.absolute()),
        },
    )
    scene = job_builder.check_request(request)
    assert scene is not None  # noqa: S101 -- the request has a file
    started_s = clock.steady_s()
    programs, blender = asyncio.run(programs_for_scene(scene))
    print_note(f"Blender: {blender}")
    with folder_of_this_process() as temporary:
        ended = asyncio.run(_run_demo(temporary, request, scene, programs, quiet=as_json))
    status, folder, takeover = ended
    result = Result(
        status=status,
        blender=blender,
        folder=str(folder),
        frames=sorted(str(path) for path in folder.glob("*.png") if picture_size(path)),
        video=next((str(path) for path in folder.glob("*.mp4") if path.stat().st_size), None),
        seconds=round(clock.steady_s() - started_s, 1),
        takeover=takeover,
    )
    if as_json:
        print_json(asdict(result))
    if status != "completed":
        print_note(f"The demo's job {is_or_has(status)}.")
        click.get_current_context().exit(1)
    if missing := _missing_output(result, count_frames(frames)):
        raise InternalError(
            f"The job is completed, but {missing}.", remedy=f"Look at {result.folder}."
        )
    if not as_json:
        print_line(f"Done in {duration(result.seconds)}. The demo farm is removed. Its results:")
        print_line(f"  {len(result.frames)} frames  {result.folder}")
        print_line(f"  video      {result.video}")
        print_line("Start a node with `flamenco-p2p`, then submit your own scene:")
        print_line("  flamenco-p2p submit FILE.blend --wait")


async def _run_demo(
    folder: Path,
    request: job_builder.JobRequest,
    scene: job_builder.Scene,
    programs: Programs,
    *,
    quiet: bool,
) -> tuple[str, Path, Takeover | None]:
    """Run a farm until it has rendered one job; return the job's status and output folder."""
    async with demo_farm(folder) as farm:
        manager = await farm.manager()
        print_note(f"The demo farm has {len(farm.nodes)} nodes. Its manager is {manager.name}.")
        async with connected_node(farm.target) as node:
            async with job_builder.scene_in_blender(request, scene, programs) as open_scene:
                job = await prepare_job(node, request, scene, open_scene)
            submitted = await submit_job(node, job, print_note)
        output = Path(job_builder.output_folder(submitted.settings) or ".")
        print_note(f"Frames and video go to {output}")
        progress = JobProgress(submitted.id, submitted.name)
        with display(quiet=quiet) as screen:
            async with asyncio.TaskGroup() as group:
                kill = group.create_task(_kill_manager(farm, progress, screen))
                await follow(farm.target, progress, screen)
    return progress.status, output, kill.result()


async def _kill_manager(farm: DemoFarm, job: JobProgress, screen: Display) -> Takeover | None:
    """Kill the manager once a quarter is rendered; return which node replaced it, if in time."""
    await wait_until_midway(job, lambda done, total: done >= total // 4)
    if job.is_finished:
        return None
    manager = await farm.manager()
    screen.message(f"Killing the manager, {manager.name} (process {manager.process.pid}).")
    killed_s = clock.steady_s()
    await asyncio.to_thread(manager.kill)
    await manager.process.wait()
    takeover = await farm.wait_for_successor(manager, killed_s)
    screen.message(
        f"{takeover.manager} became manager after {takeover.seconds:.1f} s. The job continues."
    )
    return takeover


def picture_size(path: Path) -> tuple[int, int] | None:
    """Return the width and height of an image; None if it is incomplete."""
    try:
        with Image.open(path) as image:
            image.load()
            return image.size
    except (OSError, SyntaxError):  # `SyntaxError`: a PNG that is cut off at certain places
        return None


def _missing_output(result: Result, wanted: int) -> str:
    if len(result.frames) != wanted:
        return f"only {len(result.frames)} of {wanted} frames are complete"
    return "" if result.video else "the video is missing"
