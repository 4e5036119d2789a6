"""Nodes copy a Blender from each other."""

import asyncio
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.cli.doctor import inspect_machine
from flamenco_p2p.features.software import copies
from flamenco_p2p.node import RunningNode
from flamenco_p2p.rules.doctor import run_checks
from tests.integration.farm.nodes import node
from tests.integration.farm.test_one_blender import ask, until
from tests.support.small_disk import small_disk


def portable_blender(folder: Path, series: str, *, only_there: bool = False) -> str:
    """Make a folder like Blender's, with a program that only tells its version."""
    (folder / series / "scripts").mkdir(parents=True)
    (folder / series / "config").mkdir()
    (folder / series / "config" / "userpref.blend").write_text("private")
    (folder / series / "scripts" / "version.1").write_text(f"Blender {series}.0\n")
    (folder / "version").symlink_to(f"{series}/scripts/version.1")
    check = f'[ "$0" = "{folder}/blender" ] || {{ echo libX.so is missing; exit 1; }}\n'
    program = folder / "blender"
    program.write_text(f'#!/bin/sh\n{check * only_there}cat "${{0%/*}}/version"\n')
    program.chmod(0o755)
    return str(program)


def job_for(series: str) -> dict[str, Any]:
    """Return a job that only a Blender of this series may render."""
    settings = {
        "frames": "1-50", "chunk_size": 1, "blendfile": "/a.blend", "format": "PNG", "fps": 0,
        "render_output_root": "/out", "add_path_components": 0, "image_file_extension": ".png",
        "render_output_path": "/out/####", "scene": "", "has_previews": False,
    }  # fmt: skip
    return {
        "name": series, "type": "simple-blender-render", "priority": 50, "settings": settings,
        "submitter_platform": "linux", "blender": {"version": series, "newer_allowed": False},
    }  # fmt: skip


async def submit(farm: RunningNode, series: str) -> None:
    await ask(farm, "/api/v3/jobs", job_for(series))


@pytest.mark.skipif(sys.platform == "win32", reason="the stand-in Blender is a shell script")
async def test_a_blender_that_runs_is_copied_from_a_machine_that_does_not_render(
    tmp_path: Path,
) -> None:
    good = await asyncio.to_thread(portable_blender, tmp_path / "good", "91.1")
    bad = await asyncio.to_thread(portable_blender, tmp_path / "bad", "91.2", only_there=True)
    async with (
        node(tmp_path, "anna", solo=True, blenders=(good, bad)) as anna,
        node(tmp_path, "bert", join=anna, worker=True, use="always"),
    ):

        async def bert() -> Any:
            machines = (await ask(anna, "/api/p2p/v1/update"))["machines"]
            return next((one for one in machines if one["name"] == "bert"), {"notes": []})

        async def says_what_is_missing() -> bool:
            return "libX.so is missing" in "".join((await bert())["notes"])

        async def has_signed_on_with_it() -> bool:
            (worker,) = (await ask(anna, "/api/v3/worker-mgt/workers"))["workers"]
            details = await ask(anna, f"/api/v3/worker-mgt/workers/{worker['id']}")
            return ("91.1.0", "copied") in [(b["version"], b["kind"]) for b in details["blenders"]]

        await submit(anna, "91.2")
        await until(says_what_is_missing)
        await submit(anna, "91.1")
        await until(has_signed_on_with_it)

    def files() -> set[str]:
        (copy,) = (tmp_path / "bert" / "programs").iterdir()
        return {one.name for one in (copy / "files").rglob("*")}

    assert await asyncio.to_thread(files) == {"blender", "version", "91.1", "scripts", "version.1"}


@pytest.mark.skipif(sys.platform == "win32", reason="the stand-in Blender is a shell script")
async def test_a_copy_has_linked_and_empty_folders_and_is_replaced_when_damaged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(copies, "LOOK_EVERY_S", 0.5)

    def prepare() -> tuple[str, str]:
        program = portable_blender(tmp_path / "good", "91.1")
        (tmp_path / "studio" / "empty").mkdir(parents=True)
        (tmp_path / "studio" / "tool.py").write_text("tool")
        (tmp_path / "studio" / "loop").symlink_to(".")
        (tmp_path / "good" / "91.1" / "scripts" / "studio").symlink_to(tmp_path / "studio")
        return program, portable_blender(tmp_path / "bad", "91.1")

    good, bad = await asyncio.to_thread(prepare)
    programs = tmp_path / "bert" / "programs"

    def studio() -> Path:
        return next(programs.glob("*/program.json")).parent / "files/91.1/scripts/studio"

    def is_whole() -> bool:
        with suppress(StopIteration, OSError):
            return (studio() / "tool.py").read_text() == "tool" and (studio() / "empty").is_dir()
        return False

    async def has_it() -> bool:
        return await asyncio.to_thread(is_whole)

    async def has_tried_carl() -> bool:
        return "from carl. It does not run" in str(await ask(carl, "/api/p2p/v1/update"))

    # It is the same program as the good one, but its copy lacks a file.
    await asyncio.to_thread(move_into_preferences, tmp_path / "bad", "91.1")
    async with (
        node(tmp_path, "carl", solo=True, blenders=(bad,)) as carl,
        node(tmp_path, "bert", join=carl, worker=True, use="always"),
    ):
        await submit(carl, "91.1")
        await until(has_tried_carl)
        async with node(tmp_path, "anna", join=carl, blenders=(good,)):
            await until(has_it)
            await asyncio.to_thread(lambda: shutil.rmtree(programs, ignore_errors=True))
            await submit(carl, "91.1")
            await until(has_it)


@pytest.fixture
def noexec_folder(tmp_path: Path) -> Iterator[Path]:
    with small_disk(tmp_path / "bert", 256) as disk:
        if not disk.is_mounted:
            pytest.skip("only root mounts disks")
        subprocess.run(["mount", "-o", "remount,noexec", disk.folder], check=True)
        yield disk.folder


@pytest.mark.skipif(sys.platform != "linux", reason="it mounts a disk")
async def test_why_says_what_keeps_each_machine_from_rendering(
    tmp_path: Path, noexec_folder: Path
) -> None:
    good = await asyncio.to_thread(portable_blender, tmp_path / "good", "91.1")
    own = await asyncio.to_thread(portable_blender, noexec_folder / "own", "91.1")
    renders = {"worker": True, "use": "always"}
    async with (
        node(
            tmp_path, "anna", solo=True, blenders=(good,), task_types=("misc",), **renders
        ) as anna,
        node(tmp_path, "bert", join=anna, blenders=(own,), **renders),
    ):
        await submit(anna, "91.1")
        (job,) = (await ask(anna, "/api/v3/jobs"))["jobs"]
        said = {}

        async def names_the_disk() -> bool:
            reason = (await ask(anna, f"/api/p2p/v1/jobs/{job['id']}/why"))["reasons"][0]
            said.update({one["name"]: one["sentence"] for one in reason["workers"]})
            return "Mount that disk" in reason["sentence"] and len(said) == 2

        await until(names_the_disk)
    assert "`task_types` of anna allows only: misc" in said["anna"]
    assert "noexec; move it" in said["bert"]
    facts, _ = await asyncio.to_thread(inspect_machine, noexec_folder, 1, asks_network=False)
    assert any("noexec" in one.finding and one.remedy for one in run_checks(facts))


def move_into_preferences(folder: Path, series: str) -> None:
    """Let the stand-in Blender depend on a file among the preferences, which are not copied."""
    (folder / series / "scripts" / "version.1").rename(folder / series / "config" / "version.1")
    (folder / series / "scripts" / "version.1").symlink_to("../config/version.1")
