"""Measures shot after shot on the same nodes, and prints each row as soon as it is known."""

import shutil
import statistics
import tempfile
from collections.abc import Sequence
from contextlib import AsyncExitStack
from pathlib import Path
from typing import NamedTuple

from rich.console import Console

from tests.bench.many_workers import farm_of
from tests.bench.own_node import OwnNode, on_core
from tests.bench.render.shot_files import ShotFiles, generate
from tests.bench.render.shot_runs import TooSlow, fault_of, render_alone, render_on_farm
from tests.bench.render.timing import until_idle

GOALS = {1: 1.05, 2: 0.6}
ROW = "{:<20} {:>6} {:>9} {:>9} {:>7}  {}"
GRACE_S = 30.0
HANGS_AFTER_S = 300.0  # more than the planned time


class Plan(NamedTuple):
    """What to measure. `frames`: None for as many as Blender alone renders in `seconds`."""

    nodes: int
    repeats: int
    seconds: float
    frames: int | None
    give_up_ratio: float

    @property
    def prefix(self) -> Sequence[str]:
        """The beginning of the command line of Blender alone."""
        return on_core(0) if self.nodes > 1 else ()


class Ratio(NamedTuple):
    """The farm's time by Blender's. That of a cancelled job would have been higher."""

    value: float
    is_cancelled: bool = False
    has_wrong_files: bool = False

    def __str__(self) -> str:
        return f"{'>' if self.is_cancelled else ''}{self.value:.3f}"


async def prepare(names: Sequence[str], files: ShotFiles, plan: Plan, console: Console) -> bool:
    """Generate and calibrate shots; return whether all are ready."""
    is_complete = True
    for name in names:
        try:
            calibration = await files.calibration(name, plan.prefix)
        except (RuntimeError, TimeoutError) as error:
            console.print(f"{name}: {_reason(error)}")
            is_complete = False
        else:
            frames = calibration.frames_in(plan.seconds)
            console.print(f"{name}: {frames} frames of {calibration.frame_s:.2f} s")
    return is_complete


async def compare(
    names: Sequence[str], files: ShotFiles, plan: Plan, folder: Path, console: Console
) -> bool:
    """Print a row for each shot and round, then a summary; return whether all went well."""
    ratios: dict[str, list[Ratio]] = {name: [] for name in names}
    async with AsyncExitStack() as stack:
        nodes = await farm_of(plan.nodes, folder, stack, worker=True, is_pinned=plan.nodes > 1)
        await _warm_up(nodes, folder / "warm-up" / "warm-up.blend")
        console.print(ROW.format("shot", "frames", "alone", "farm", "ratio", "files"))
        # Rounds are the outer loop, so that a run that is cut short has seen most shots.
        for number in range(plan.repeats):
            for name in names:
                place = folder / f"{name}-{number}"
                try:
                    ratios[name].append(await _measure(name, files, plan, nodes, place, console))
                except (RuntimeError, TimeoutError) as error:
                    console.print(f"{name:<20} not measured: {_reason(error)}")
                shutil.rmtree(place, ignore_errors=True)
    for line in summary(ratios, GOALS[plan.nodes]):
        console.print(line)
    good = [one for some in ratios.values() for one in some if not one.has_wrong_files]
    return len(good) == len(ratios) * plan.repeats


async def _warm_up(nodes: Sequence[OwnNode], file: Path) -> None:
    """Render a tiny shot, so that the nodes have found their programs and loaded their parts."""
    await generate("cycles-persistent", file, size=0.1)
    await until_idle(nodes)
    await render_on_farm(file, 2 * len(nodes), nodes, HANGS_AFTER_S)


async def _measure(
    name: str, files: ShotFiles, plan: Plan, nodes: Sequence[OwnNode], place: Path, console: Console
) -> Ratio:
    """Print a shot's row. Raises `RuntimeError` and `TimeoutError`."""
    # The calibration also runs if the frames are given, as it compiles the shaders.
    calibration = await files.calibration(name, plan.prefix)
    frames = plan.frames or calibration.frames_in(plan.seconds)
    file = await files.copy(name, place / "alone")
    alone = await render_alone(file, frames, plan.prefix, plan.seconds + HANGS_AFTER_S)
    limit_s = plan.give_up_ratio * alone.seconds + GRACE_S
    try:
        farm = await render_on_farm(await files.copy(name, place / "farm"), frames, nodes, limit_s)
    except TooSlow as reason:
        farm_s, fault, remarks = limit_s, "", [str(reason)]
        ratio = Ratio(limit_s / alone.seconds, is_cancelled=True)
    else:
        farm_s, fault = farm.seconds, fault_of(alone, farm)
        remarks = [fault or f"{len(farm.digests)} equal", farm.remark]
        ratio = Ratio(farm_s / alone.seconds, has_wrong_files=bool(fault))
    times = f"{alone.seconds:.1f} s", f"{farm_s:.1f} s"
    console.print(ROW.format(name, frames, *times, str(ratio), "; ".join(filter(None, remarks))))
    if fault:
        evidence = tempfile.mkdtemp(prefix="flamenco-p2p-wrong-files-")
        console.print(f"{'':<20} both runs are kept in {shutil.move(place, evidence)}")
    return ratio


def _reason(error: Exception) -> str:
    return str(error) or "Blender or the farm has not ended in time."


def summary(ratios: dict[str, list[Ratio]], goal: float) -> list[str]:
    """Return the median and the worst of the shots; each shot counts with its rounds' median."""
    of_shot = {name: _median(some) for name, some in ratios.items() if some}
    lines = [f"{name}: median {of_shot[name]}" for name in of_shot if len(ratios[name]) > 1]
    if of_shot:
        worst = max(of_shot, key=of_shot.__getitem__)
        lines.append(
            f"{len(of_shot)} of {len(ratios)} shots: median {_median([*of_shot.values()])}, "
            f"worst {of_shot[worst]} ({worst}); the goal is at most {goal}"
        )
    if wrong := [name for name in ratios if any(one.has_wrong_files for one in ratios[name])]:
        lines.append(f"Wrong files: {' '.join(wrong)}")
    if missing := [name for name in ratios if name not in of_shot]:
        lines.append(f"Not measured: {' '.join(missing)}")
    return lines


def _median(ratios: Sequence[Ratio]) -> Ratio:
    value = statistics.median(one.value for one in ratios)
    deciding = sorted(ratios)[: len(ratios) // 2 + 1]
    return Ratio(value, any(one.is_cancelled for one in deciding))
