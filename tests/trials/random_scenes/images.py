"""`python -m tests.trials.random_scenes.images`: do nodes make the same image as Blender alone?

Renders the scenes of `tests/support/projects/images_in_ranges.py` with `submit --still`. While an
image is rendered, a node is killed in the middle of a range, and one that was off joins.
"""

import argparse
import asyncio
import re
import sys
import tempfile
from collections.abc import Sequence
from contextlib import AsyncExitStack
from pathlib import Path

from flamenco_p2p.farm.error_groups import single_error
from tests.bench.many_workers import farm_of
from tests.bench.own_node import OwnNode
from tests.integration.farm.test_one_image import differences
from tests.support.on_disk import files_below
from tests.support.projects.blenders import run_script
from tests.trials.random_scenes.rendering import VERSIONS, BlenderFailed, run_program

PROGRAM = str(Path(sys.executable).with_name("flamenco-p2p"))


def _range_files(node: OwnNode) -> set[Path]:
    return {one for one in files_below(node.folder, "*.exr") if one.parents[1].name == ".ranges"}


async def _render(scene: Path, home: OwnNode, others: list[OwnNode], *, kills: bool) -> str:
    """Return how a scene was rendered. `others`: the last one is off, before and afterwards."""
    where = ("--data-dir", str(home.folder))
    before = {file for node in others for file in _range_files(node)}
    options = ("--still", "--wait", "--name", scene.name, "--output", str(scene / "farm"))
    command, killed = [PROGRAM, "submit", str(scene / "shot.blend"), *options, *where], ""
    with single_error():
        async with asyncio.TaskGroup() as group:
            submit = group.create_task(run_program(command))
            while kills and not killed and not submit.done():
                await asyncio.sleep(0.02)
                if busy := next((one for one in others if _range_files(one) - before), None):
                    await busy.kill()
                    await others[-1].start()
                    others.remove(busy)
                    others.append(busy)
                    killed = f", {busy.folder.name} killed"
    log = await run_program([PROGRAM, "log", f"{scene.name}/render-3", *where])
    return str(re.findall("The image is (.*)\\.", log)[-1]) + killed


async def _compare(scenes: Sequence[Path], folder: Path, nodes: int, kill_every: int) -> int:
    wrong = 0
    async with AsyncExitStack() as stack:
        home, *others = await farm_of(nodes + 1, folder, stack, worker=True)
        await others[-1].stop()
        for number, scene in enumerate(scenes):
            try:
                made = await _render(scene, home, others, kills=number % kill_every == 0)
                (delivered,) = scene.glob("farm/*/*")
                # In volumes, Cycles learns from pixels that may lie beyond a range's margin.
                is_near = "of samples" in made or scene.name.startswith(("denoised", "volume"))
                found = differences(scene / "alone", delivered, is_exact=not is_near)
            except BlenderFailed as error:
                made, found = "failed", [str(error)]
            wrong += bool(found)
            print(f"{scene.name}: {made}: {'; '.join(found) or 'equal'}", flush=True)  # noqa: T201
    return wrong


def main() -> int:
    """Compare the scenes that the arguments name; return 0 if all are equal."""
    parser = argparse.ArgumentParser(prog=f"python -m {__spec__.name}", description=__doc__)
    parser.add_argument("scenes", nargs="*", help="default: all")
    parser.add_argument("--blender", choices=VERSIONS, default=VERSIONS[0])
    parser.add_argument("--nodes", type=int, default=2, choices=range(2, 9))
    parser.add_argument("--kill-every", type=int, default=1, metavar="SCENES")
    chosen = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="flamenco-p2p-images-"))
    blender = "installed" if chosen.blender == VERSIONS[0] else "embedded"
    run_script(blender, "images_in_ranges", folder / "scenes", *chosen.scenes)
    scenes = sorted((folder / "scenes").iterdir())
    wrong = asyncio.run(_compare(scenes, folder / "nodes", chosen.nodes, chosen.kill_every))
    print(f"{wrong} of {len(scenes)} differ. The files are in {folder}.")  # noqa: T201
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
