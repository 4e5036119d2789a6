"""The scan finds all files that a .blend needs, with an old and with a new Blender."""

import asyncio
import os
import re
import shutil
from pathlib import Path
from typing import Any

import pytest
from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.submit.blend.data_blocks import Blend
from flamenco_p2p.submit.blend.dependencies import DependencyTracer
from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.blend.scan_messages import ScanResult
from flamenco_p2p.wire.submissions import Problem
from tests.support.projects.blenders import OLD
from tests.support.projects.older import without_collections

pytestmark = pytest.mark.each_wheel


def alembic(projects: Path) -> set[str]:
    """Return the Alembic caches; Debian's Blender cannot create them."""
    return {path.name for path in projects.glob("*/cache/*.abc")}


def places(needed: ScanResult, folder: Path) -> set[str]:
    """Return the places of all files, relative to that of a folder."""
    return {os.path.relpath(f"/{file.place}", folder) for file in needed.files}


async def test_all_files_of_a_shot_are_found_through_two_libraries(
    projects: Path, tmp_path: Path
) -> None:
    needed = await scan_blend(projects / "Projekt Größe 1/shots/sh 010/shot.blend", tmp_path)
    inside = {
        "shots/sh 010/shot.blend", "lib/set.blend", "lib/deep/paint.blend",
        "lib/deep/tex/paint.png", "tex/relative.png", "tex/absolute é.png", "tex/udim.1001.png",
        "tex/udim.1002.png", "cache/corners.mdd", "cache/cloud.vdb", "sound/hush ü.wav",
    }  # fmt: skip
    outside = {
        "far.png", "deep/farther.png", "fonts/letters.woff2", "props/prop.blend", "props/skin.png",
        *(f"seq/wave_00{frame}_left.png" for frame in (1, 2, 3)),
    }  # fmt: skip
    inside |= {f"cache/{name}" for name in alembic(projects)}
    assert places(needed, projects / "Projekt Größe 1") == inside | {
        f"../else where/{path}" for path in outside
    }
    (problem,) = needed.problems
    assert (problem.kind, problem.blocks, problem.path) == (
        "outside",
        False,
        f"{projects}/else where",
    )


async def test_caches_movies_strips_volumes_and_files_of_nodes_are_found(
    projects: Path, tmp_path: Path
) -> None:
    needed = await scan_blend(projects / "oddities/odd.blend", tmp_path)
    assert places(needed, projects / "oddities") == {
        "odd.blend", "smoke/data/fluid_data_0001.vdb", "chosen/run_000001_00.bphys",
        "blendcache_odd/636C6F7468_000001_00.bphys", "lamp.ies", "shade.osl", "film/f0001.png",
        "film/f0002.png", "cut/one.png", "cut/two.png", "alone.vdb", "smoke_1.vdb", "smoke_2.vdb",
        "cut/phone.mp4", "cut/BL_proxy/phone.mp4/record_run.blen_tc",
        "points.ply", *(path.name for path in (projects / "oddities").glob("lens.osl")),
    }  # fmt: skip
    assert {(one.kind, one.used_by, one.blocks) for one in needed.problems} == {
        ("unbaked", "object “cloth”", False),
        ("unbaked", "object “domain”", False),  # it has a file, but no bake
        ("missing", "image “gone”", False),  # no scene shows it
    }


def test_a_missing_texture_or_library_is_reported_with_its_user(
    projects: Path, tmp_path: Path
) -> None:
    project, caches = projects / "Projekt Größe 1", alembic(projects)
    names = "tex/relative.png", "tex/udim.1002.png", "lib/deep/paint.blend", "cache"
    gone = [project / name for name in names]
    for path in gone:
        path.rename(f"{path}.away")
    try:
        needed = asyncio.run(scan_blend(project / "shots/sh 010/shot.blend", tmp_path))
    finally:
        for path in gone:
            Path(f"{path}.away").rename(path)
    assert {(Path(one.path).name, one.used_by) for one in needed.blocking_problems} == {
        ("relative.png", "image “relative”"),
        ("udim.1002.png", "image “tiles”"),
        ("paint.blend", "library “paint.blend”"),
        ("corners.mdd", "object “cached”"),
        ("cloud.vdb", "volume “cloud”"),
        *((name, f"cache file “{name}”") for name in caches),
    }


@pytest.mark.parametrize(("gone", "blocks"), [(["two.png"], False), (["one.png", "two.png"], True)])
def test_a_strip_names_the_first_file_that_it_lacks(
    projects: Path, tmp_path: Path, gone: list[str], *, blocks: bool
) -> None:
    cut = projects / "oddities/cut"
    for name in gone:
        (cut / name).rename(tmp_path / name)
    try:
        needed = asyncio.run(scan_blend(projects / "oddities/odd.blend", tmp_path))
    finally:
        for name in gone:
            (tmp_path / name).rename(cut / name)
    found = [one for one in needed.problems if one.used_by.startswith("scene")]
    assert [(one.path, one.blocks) for one in found] == [(str(cut / gone[0]), blocks)]


def test_a_texture_without_its_content_is_reported(projects: Path, tmp_path: Path) -> None:
    project = projects / "Projekt Größe 1"
    texture = project / "tex/relative.png"
    content = texture.read_bytes()
    texture.write_text("version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 9\n")
    try:
        needed = asyncio.run(scan_blend(project / "shots/sh 010/shot.blend", tmp_path))
    finally:
        texture.write_bytes(content)
    (problem,) = needed.blocking_problems
    assert (problem.path, problem.used_by) == (str(texture), "image “relative”")
    assert "Git LFS" in problem.sentence


async def test_only_files_that_a_frame_needs_are_reported_as_missing(
    projects: Path, tmp_path: Path
) -> None:
    needed = await scan_blend(projects / "warnings/shot.blend", tmp_path)
    found = {
        (one.kind, one.used_by)
        for one in needed.problems
        if "No action is needed" not in one.remedy
    }
    assert found == {
        ("missing", "image “needed”"),
        ("missing", "image “needed later”"),
        ("missing", "image “instanced”"),
        ("missing", "image “cut out”"),
        ("missing", "image “needed in a zone”"),
        ("missing", "cache file “moves.abc”"),
        ("unbaked", "object “not baked”"),
    }
    assert {one.used_by for one in needed.blocking_problems} == {
        "image “needed”", "image “needed later”", "image “instanced”", "image “cut out”",
        "image “needed in a zone”", "cache file “moves.abc”",
    }  # fmt: skip
    unshown = {one.used_by for one in needed.problems}
    assert "image “brush”" in unshown
    assert "image “viewed”" not in unshown  # the add-on has opened it


def traced_problems(blend: Path | str, kind: str) -> list[Problem]:
    traced = DependencyTracer(str(blend))
    traced.run()
    return [one for one in traced.problems if one.kind == kind]


def test_a_copy_of_a_scene_without_its_baked_cache_is_reported(
    projects: Path, tmp_path: Path
) -> None:
    baked = projects / "warnings/baked.blend"
    assert traced_problems(baked, "missing") == []
    (problem,) = traced_problems(shutil.copy(baked, tmp_path / "v2.blend"), "missing")
    assert (problem.path, problem.blocks) == (f"{tmp_path}/blendcache_v2", True)
    assert "a simulation of the object “flag” was baked into it" in problem.sentence


@pytest.mark.parametrize("projects", [OLD], indirect=True)  # newer ones are compressed
def test_a_collection_that_was_renamed_in_its_library_is_reported(projects: Path) -> None:
    project = projects / "Projekt Größe 1"
    shot, library = project / "shots/sh 010/shot.blend", project / "lib/set.blend"
    content = library.read_bytes()
    library.write_bytes(content.replace(b"GRset\0", b"GRnew\0"))
    try:
        (problem,) = traced_problems(shot, "linked")
    finally:
        library.write_bytes(content)
    assert f"“{library}” no longer has the linked collection “set”" in problem.sentence


async def test_only_the_rendered_scene_is_checked(projects: Path, tmp_path: Path) -> None:
    needed = await scan_blend(projects / "warnings/shot.blend", tmp_path, scene="other")
    assert {(one.kind, one.used_by) for one in needed.blocking_problems} == {
        ("missing", "image “other scene”"),
        ("camera", "scene “other”"),
    }
    unbaked = {one.used_by: one.sentence for one in needed.problems if one.kind == "unbaked"}
    assert "Blender does not simulate them" in unbaked["scene “other”"]


def test_a_scene_that_blender_cannot_render_is_reported(projects: Path) -> None:
    found = {}
    for blend in (projects / "views").glob("*/*.blend"):
        traced = DependencyTracer(str(blend))
        traced.run()
        found[blend.stem] = ([one.kind for one in traced.problems] or ["none"]) == [
            blend.parent.name
        ]
    assert [name for name, right in found.items() if not right] == []
    assert len(found) > 10


@pytest.mark.parametrize("projects", [OLD], indirect=True)  # newer ones are compressed
def test_any_field_may_be_missing_in_a_file(
    projects: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first versions of Blender had few of today's fields."""
    asked: set[bytes] = set()
    get = BlendFileBlock.get

    def remember(piece: BlendFileBlock, path: bytes | tuple[bytes, ...], *more: Any) -> Any:
        asked.add(path if isinstance(path, bytes) else path[-1])
        return get(piece, path, *more)

    contents, fields, old = [], set(), tmp_path / "old.blend"
    with monkeypatch.context() as patch:
        patch.setattr(BlendFileBlock, "get", remember)
        for name in ("warnings/shot.blend", "oddities/odd.blend"):
            asked.clear()
            DependencyTracer(str(projects / name)).run()
            assert len(asked) > 25
            contents.append((projects / name).read_bytes().rpartition(b"SDNANAME"))
            fields |= asked
    for field in sorted(fields - {b"id", b"name", b"next", b"first"}):  # all versions have these
        named = rb"%b(?<=[\0*]%b)(?=[\0\[])" % (field, field)  # quick, as it begins with a text
        for blocks, mark, names in contents:  # in turn, so that their structures are decoded once
            old.write_bytes(blocks + mark + re.sub(named, b"_" * len(field), names))
            DependencyTracer(str(old)).run()


@pytest.mark.parametrize("projects", [OLD], indirect=True)  # newer ones are compressed
def test_only_files_with_the_same_structures_share_them(projects: Path, tmp_path: Path) -> None:
    shot, other = projects / "warnings/shot.blend", tmp_path / "other.blend"
    other.write_bytes(shot.read_bytes().replace(b"*curscene\0", b"*________\0"))
    with Blend(shot) as first, Blend(projects / "oddities/odd.blend") as second:
        one, another = (blend.data_blocks[blend.open_scene].head for blend in (first, second))
        assert one.dna_type is another.dna_type
    with Blend(other) as blend:
        assert not blend.open_scene


@pytest.mark.parametrize("projects", [OLD], indirect=True)  # newer files have no such lists
def test_files_of_a_scene_without_collections_are_needed(projects: Path, tmp_path: Path) -> None:
    old = tmp_path / "old.blend"
    with Blend(projects / "warnings/shot.blend") as blend:
        old.write_bytes(without_collections(blend))
    traced = DependencyTracer(str(old))
    traced.run()
    assert "image “needed”" in {one.used_by for one in traced.problems if one.blocks}


@pytest.mark.usefixtures("new_children")
async def test_a_truncated_file_is_refused(projects: Path, tmp_path: Path) -> None:
    damaged = tmp_path / "half.blend"
    whole = (projects / "Projekt Größe 1/lib/set.blend").read_bytes()
    damaged.write_bytes(whole[: len(whole) // 2])
    with pytest.raises(Refused, match="cannot be submitted"):
        await scan_blend(damaged, tmp_path)
