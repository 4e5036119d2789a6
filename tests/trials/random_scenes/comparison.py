"""Compares what Blender alone and the farm make of many random scenes."""

import asyncio
import shutil
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from enum import Enum
from pathlib import Path
from typing import Final, NamedTuple

from tests.trials.random_scenes.rendering import (
    BlenderFailed,
    Farm,
    files_below,
    has_video,
    make_scenes,
    render_alone,
)

RENDERS_AT_ONCE: Final = 2
JOBS_AT_ONCE: Final = 3  # so that the next one is there when a node has no task
BATCH: Final = 10


class Verdict(Enum):
    """What became of a scene."""

    EQUAL = "equal"
    SAID = "different, as the job has said"
    DIFFERENT = "DIFFERENT"
    CHANCE = "Blender alone does not make the same files twice"
    UNUSABLE = "Blender alone cannot render it"


class Result(NamedTuple):
    """`parts`: of the scene. `details`: what differs, or why there is nothing to compare."""

    seed: int
    verdict: Verdict
    parts: str
    details: str = ""


async def compare(
    version: str, seeds: Sequence[int], folder: Path, farm: Farm
) -> AsyncIterator[Result]:
    """Render the scene of each seed in both ways. Files of equal ones are deleted."""
    said: dict[int, str] = {}
    for at in range(0, len(seeds), BATCH):
        batch = seeds[at : at + BATCH]
        scenes = {seed: folder / "scenes" / str(seed) / "scene.blend" for seed in batch}
        why = await _make(version, folder / "scenes", batch)

        async def alone(seed: int, files: dict[int, Path] = scenes) -> None:
            await render_alone(version, files[seed], folder / "alone" / str(seed))

        async def again(seed: int, files: dict[int, Path] = scenes) -> None:
            await render_alone(version, files[seed], folder / "again" / str(seed))

        async def together(seed: int, files: dict[int, Path] = scenes) -> None:
            is_video = has_video(folder / "alone" / str(seed))
            said[seed] = await farm.render(
                files[seed], folder / "farm" / str(seed), is_video=is_video
            )

        why |= await _each(alone, set(batch) - set(why), RENDERS_AT_ONCE)
        failures = await _each(together, set(batch) - set(why), JOBS_AT_ONCE)
        differences = {
            seed: failures.get(seed) or _difference(folder, "farm", seed)
            for seed in batch
            if seed not in why
        }
        doubtful = {seed for seed, text in differences.items() if text}
        await _each(again, doubtful, RENDERS_AT_ONCE)
        for seed in batch:
            parts = (scenes[seed].parent / "parts.txt").read_text(encoding="utf-8")
            if seed in why:
                yield Result(seed, Verdict.UNUSABLE, parts, why[seed])
            elif seed not in doubtful:
                yield Result(seed, Verdict.EQUAL, parts)
                for kind in ("scenes", "alone", "farm"):
                    shutil.rmtree(folder / kind / str(seed))
            elif text := _difference(folder, "again", seed):
                yield Result(seed, Verdict.CHANCE, parts, text)
            else:
                rest = failures.get(seed) or _difference(folder, "farm", seed, said[seed])
                verdict = Verdict.DIFFERENT if rest else Verdict.SAID
                yield Result(seed, verdict, parts, rest or differences[seed])


async def _make(version: str, folder: Path, seeds: Sequence[int]) -> dict[int, str]:
    """Create scenes; return why some could not be made."""
    try:
        await make_scenes(version, folder, seeds)
    except BlenderFailed:  # one has crashed Blender
        shutil.rmtree(folder, ignore_errors=True)
        return await _each(lambda seed: make_scenes(version, folder, [seed]), seeds, 1)
    return {}


async def _each(
    work: Callable[[int], Awaitable[None]], seeds: Iterable[int], at_once: int
) -> dict[int, str]:
    """Do something for each seed; return why it has failed for some."""
    failures = {}
    gate = asyncio.Semaphore(at_once)

    async def one(seed: int) -> None:
        async with gate:
            try:
                await work(seed)
            except BlenderFailed as error:
                failures[seed] = str(error)

    async with asyncio.TaskGroup() as group:
        for seed in sorted(seeds):
            group.create_task(one(seed))
    return failures


def _difference(folder: Path, kind: str, seed: int, said: str = "") -> str:
    """Return how the files differ from those of Blender alone; "" if they do not.

    `said`: by the job. The differences that it names do not count.
    """
    expected, made = (files_below(folder / one / str(seed)) for one in ("alone", kind))
    others = [name for name in expected if name in made and made[name] != expected[name]]
    others = [name for name in others if f"for several frames: {name}." not in said]
    if "although a script sets the output path" in said:  # only the names of videos may differ
        for name in sorted(expected.keys() - made.keys()):
            if same := [
                one for one in made.keys() - expected.keys() if made[one] == expected[name]
            ]:
                made[name] = made.pop(same[0])
    lines = {
        "missing": sorted(expected.keys() - made.keys()),
        "only here": sorted(made.keys() - expected.keys()),
        "other content": others,
    }
    return "; ".join(f"{what}: {', '.join(names)}" for what, names in lines.items() if names)
