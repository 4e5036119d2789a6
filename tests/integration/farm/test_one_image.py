"""Machines render one image together, and it ends as the file that Blender alone makes."""

import asyncio
import functools
import json
import shutil
import subprocess
from collections.abc import Callable
from contextlib import AsyncExitStack, closing
from pathlib import Path

import numpy as np
import OpenEXR
import pytest
from PIL import Image

from tests.bench.callers import Submitter
from tests.bench.many_workers import farm_of
from tests.integration.farm.terminal import LIMIT_S, Farm, command
from tests.support.forked_nodes import start_process
from tests.support.on_disk import files_below
from tests.support.projects.blenders import BOTH, run_script

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

IN_ROWS = {
    *("few_samples", "adaptive", "all_passes", "cryptomatte", "samples_of_a_layer"),
    *("cropped_region_in_rows", "shadow_catcher", "colour_space_of_the_file", "denoised_rows"),
    *("passes_of_two_layers", "transparent", "second_scene"),
}
DIFFERS_BY_VERSION = {"many_samples", "volume", "animated_samples"}
SCENES = 28  # and two that Debian's Blender cannot denoise


def channels(path: Path) -> dict[str, np.ndarray]:
    if path.suffix != ".exr":
        with Image.open(path) as image:
            return {"": np.asarray(image).astype(float)}
    with OpenEXR.File(str(path), separate_channels=True) as file:
        found = {name: one.pixels for part in file.parts for name, one in part.channels.items()}
        texts = file.parts[0].header.items()
        return found | {f"{k} {v}": np.zeros(1) for k, v in texts if k.startswith("cryptomatte")}


def differences(alone: Path, other: Path, *, is_exact: bool) -> list[str]:
    """Return what differs between two folders by more than adding up floats explains."""
    names = [{one.relative_to(top) for one in files_below(top, "*.*")} for top in (alone, other)]
    assert names[0] == names[1] != set()
    found = []
    for name in names[0]:
        expected, made = channels(alone / name), channels(other / name)
        assert expected.keys() == made.keys()
        for channel, values in expected.items():
            off = abs(values - made[channel])
            if name.suffix == ".exr":
                is_near = off.max() <= 1e-5
            else:
                is_near = off.max() <= 1 and np.count_nonzero(off) <= off.size / 1000
            if not is_near or (is_exact and off.any()):
                found.append(f"{other / name} {channel}: {off.max()}")
    return found


@pytest.fixture(scope="module")
def images(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """Return a function for the folder with a Blender's scenes and images; tests only read it."""

    @functools.cache
    def of(blender: str) -> Path:
        folder = tmp_path_factory.mktemp(blender)
        run_script(blender, "images_in_ranges", folder)
        return folder

    return of


@pytest.mark.each_wheel
@pytest.mark.parametrize("blender", BOTH)
def test_ranges_that_overlap_or_lack_end_as_blenders_own_files(blender: str, images) -> None:
    folder = images(blender)
    made = {one.name: (one / "made.txt").read_text("utf-8") for one in folder.iterdir()}
    assert len(made) >= SCENES
    assert "in one piece: it has stereoscopy" in made["stereo"]
    assert "in one piece: it has path guiding" in made["guiding"]
    for name in made.keys() - DIFFERS_BY_VERSION - {"stereo", "guiding"}:
        assert f"ranges of {'rows' if name in IN_ROWS else 'samples'}" in made[name], name
    assert not [
        difference
        for name, text in made.items()
        for difference in differences(
            folder / name / "alone",
            folder / name / "ranges",
            is_exact="of samples" not in text and not name.startswith("denoised"),
        )
    ]


@pytest.mark.parametrize("blender", BOTH)
def test_unknown_settings_prevent_sharing(blender: str, tmp_path) -> None:
    run_script(blender, "images_in_one_piece", tmp_path)
    judged = json.loads((tmp_path / "judged.json").read_bytes())
    assert "unknown setting CyclesRenderSettings.use_novelty" in judged["new"]
    assert judged["new, but off"] == ""
    assert "denoiser" in judged["denoiser"]


@pytest.mark.parametrize("scene", ["single_layer", "furry"])
def test_the_active_layer_and_hair_are_those_of_f12(started: Farm, scene: str) -> None:
    folder = started.folder / scene
    run_script("embedded", "images_in_one_piece", folder)
    started.run("submit", str(folder / "shot.blend"), "--still", "--wait")
    (delivered,) = folder.glob("render/shot/*")
    assert not differences(folder / "alone", delivered, is_exact=True)


@pytest.mark.blender
def test_an_image_between_frames_shows_that_moment_also_in_one_piece(started: Farm, images) -> None:
    folder = started.folder / "between_frames"
    shutil.copytree(images("installed") / folder.name, folder)
    still = ("submit", str(folder / "shot.blend"), "--still", "--wait")
    for name, options in (("sliced", ()), ("whole", ("--set", "in_one_piece=true"))):
        started.run(*still, "--name", name, *options)
        (delivered,) = folder.glob(f"render/{name}/*")
        assert not differences(folder / "alone", delivered, is_exact=False)
    assert "rendered in one piece" in started.run("log", "whole").stdout
    refused = started.run(*still, "--set", "cameras=Camera, Nope", expect=2)
    assert "no camera “Nope”. It has: Camera" in refused.stderr


@pytest.mark.blender
async def test_a_machine_that_is_killed_costs_only_its_range(tmp_path: Path, images) -> None:
    folder = tmp_path / "compositor"
    await asyncio.to_thread(lambda: shutil.copytree(images("installed") / folder.name, folder))
    async with AsyncExitStack() as stack:
        home, other = await farm_of(2, tmp_path, stack, worker=True)
        client = stack.enter_context(closing(Submitter(home.url)))
        submit = start_process(
            command("submit", str(folder / "shot.blend"), "--still", "--wait",
                    "--data-dir", str(home.folder), "--output", str(folder / "farm")),
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        )  # fmt: skip
        stack.enter_context(submit)
        stack.callback(submit.kill)
        async with asyncio.timeout(LIMIT_S):
            while submit.poll() is None and not files_below(other.folder, "samples-*.exr"):  # noqa: ASYNC110 -- other processes
                await asyncio.sleep(0.01)
        await other.kill()
        output, _ = await asyncio.to_thread(submit.communicate, timeout=LIMIT_S)
        assert submit.returncode == 0, output
        (job,) = (await client.get("/api/v3/jobs"))["jobs"]
        tasks = (await client.get(f"/api/v3/jobs/{job['id']}/tasks"))["tasks"]
        shown, everything = [
            (await client.get(f"/api/p2p/v1/jobs/{job['id']}/outputs{query}"))["outputs"]
            for query in ("", "?ranges=true")
        ]
    (delivered,) = folder.glob("farm/shot/*")
    assert not differences(folder / "alone", delivered, is_exact=False)
    assert sorted(Path(one["path"]).name for one in shown) == ["000003.png", "normal0003.png"]
    assert 2 < len(everything) - len(shown) < 30
    assert not list(folder.glob("farm/.ranges"))
    assert (job["summary"]["total"], job["summary"]["noun"]) == (1, "image")
    logs = "".join(
        one.read_text("utf-8") for one in files_below(home.folder, f"*{tasks[-1]['id']}.txt")
    )
    assert "ranges of samples" in logs
