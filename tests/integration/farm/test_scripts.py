"""A script runs for each frame or item, with its files, and what it saves comes back."""

import asyncio
import json
import re
import shutil
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

import flamenco_p2p
from flamenco_p2p.bundled_files import bundled_folder
from tests.bench.many_workers import farm_of
from tests.integration.farm.studio import save_scene
from tests.integration.farm.terminal import Farm
from tests.integration.farm.test_one_image import differences
from tests.support.projects.blenders import run_script

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

EXAMPLES = bundled_folder("examples")
GREETS = """import bpy, sys, pathlib, helper
item, output = sys.argv[-2:]
bpy.data.objects.remove(bpy.data.objects["Prop.000"])
helper.seen.append(item)
greeting = pathlib.Path(bpy.path.abspath("//greeting.txt")).read_text()
text = f"{greeting} {' '.join(helper.seen)} {bpy.context.scene.cycles.samples}"
pathlib.Path(output + ".txt").write_text(text, "utf-8")
if item == "con":
    pathlib.Path(bpy.path.abspath("//greeting.txt")).write_text("changed")
sys.exit(0)
"""
POSTED = """import bpy, os, sys
for obj in bpy.context.selected_objects:
    open("list.txt", "a").write(obj.name)
    open(obj.name + ".txt", "w").write(bpy.context.object.name)
open("same.txt", "w").write("for all")
scene = bpy.context.scene
if obj.name == "Prop.000":
    bpy.ops.wm.obj_export(filepath=bpy.path.abspath("//export/a.obj"), export_materials=False)
    bpy.ops.wm.save_mainfile()
    bpy.ops.object.camera_add()
    scene.camera, scene.render.resolution_percentage = bpy.context.object, 1
    for scene.render.filepath in ("//icons/a", bpy.path.abspath("//b"), bpy.path.abspath("//c")):
        bpy.ops.render.render(write_still=True)
    os.remove(bpy.path.abspath("//c.png"))
    print(sys.argv, "done", sep=os.linesep)
"""
HIDDEN = """
def add(name, collection=scene.collection):
    collection.objects.link(obj := bpy.data.objects.new(name, bpy.data.meshes["Cube"].copy()))
    return obj
scene.collection.children.link(outer := bpy.data.collections.new("Outer"))
outer.children.link(inner := bpy.data.collections.new("Inner"))
for obj in add("Own"), add("Deep", inner):
    obj.hide_set(True)
    obj.hide_select = obj.hide_viewport = True
outer.hide_select = inner.hide_viewport = True
bpy.context.view_layer.layer_collection.children["Outer"].hide_viewport = True
bpy.ops.object.mode_set(mode="EDIT")
"""
SELECTION = """import bpy, sys
(obj,) = bpy.context.selected_objects
open(sys.argv[-1], "w").write(f"{obj.name} {bpy.context.mode} {obj.dimensions.x:.0f}")
"""


@pytest.fixture(scope="module")
def made(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("props")
    run_script("embedded", "make_props", folder)
    return folder


@pytest.fixture(autouse=True)
def props(made: Path, tmp_path: Path) -> None:
    for name in ("props.blend", "wood.png"):
        shutil.copy(made / name, tmp_path)


def texts_in(folder: Path) -> dict[str, str]:
    return {one.name: one.read_text("utf-8") for one in folder.glob("props/*/*")}


async def test_the_bake_of_ten_objects_on_two_nodes_is_blenders_own(made, tmp_path) -> None:
    def bake(data_dir: Path) -> None:
        farm = Farm(tmp_path)
        farm.data_dir = data_dir
        script = ("--script", "examples/bake_textures.py", "--for-each", "mesh")
        assert "Files go to" in farm.run("submit", "props.blend", *script, "--wait").stderr
        assert "done, 10 items" in farm.run("jobs", "last").stdout
        assert len(farm.answer("jobs", "last")["machine_time"]["workers"]) == 2
        (delivered,) = tmp_path.glob("render/props/*")
        assert len({one.read_bytes() for one in delivered.iterdir()}) == 10
        assert not differences(made / "alone", delivered, is_exact=True)

    async with AsyncExitStack() as stack:
        home, _ = await farm_of(2, tmp_path, stack, worker=True)
        await asyncio.to_thread(bake, home.folder)


def test_the_library_exports_an_object_with_its_child_and_texture(farm: Farm, tmp_path) -> None:
    flamenco_p2p.Farm(data_dir=farm.data_dir).submit(
        tmp_path / "props.blend", script=EXAMPLES / "export_gltf.py", items=["Prop.000"]
    ).wait()
    (file,) = tmp_path.glob("render/props/*/Prop.000.glb")
    content, _ = json.JSONDecoder().raw_decode(file.read_bytes()[20:].decode("latin-1"))
    assert {node["name"] for node in content["nodes"]} == {"Prop.000", "Prop.001"}
    assert [image["name"] for image in content["images"]] == ["wood"]


def test_files_travel_and_items_do_not_influence_each_other(farm: Farm, tmp_path: Path) -> None:
    (tmp_path / "tools").mkdir()
    (tmp_path / "tools" / "greet.py").write_text(GREETS)
    (tmp_path / "tools" / "helper.py").write_text("seen = []")
    (tmp_path / "greeting.txt").write_text("hello")
    farm.run(
        "submit", "props.blend", "--script", "tools/greet.py", "--output", ".", "--wait",
        "--item", "con", "--item", "ż/{blender}, #+&", "--override", "samples=7",
        "--override", "device=gpu",
    )  # fmt: skip
    assert re.search("No graphics card for|Cycles renders with", farm.run("log", "last/con").stdout)
    assert not farm.answer("errors", "last")["errors"]
    assert texts_in(tmp_path) == {
        "_con.txt": "hello con 7",
        "greeting.txt": "changed",
        "ż__blender_, _+&.txt": "hello ż/{blender}, #+& 7",
    }


def test_a_script_that_knows_no_farm_delivers_all_that_it_saves(farm: Farm, tmp_path) -> None:
    (tmp_path / "a.py").write_text(POSTED)
    done = farm.run("submit", "props.blend", "--script", "a.py", "--for-each", "selected", "--wait")
    (folder,) = tmp_path.glob("render/props/*")
    assert {one.relative_to(folder).as_posix() for one in folder.rglob("*.*")} == {
        *("list.txt", "same.txt", "Prop.000.txt", "Prop.001.txt"),
        *("export/a.obj", "props.blend", "icons/a.png", "b.png"),
    }
    assert (folder / "Prop.000.txt").read_text() == "Prop.000"
    assert "so only one of them is in the output folder: list.txt. " in done.stderr
    assert "outside the job's folders" not in done.stderr
    assert "failed" not in done.stderr


@pytest.mark.blender
def test_an_item_is_selected_and_evaluated_however_the_file_was_saved(farm: Farm, tmp_path) -> None:
    save_scene(tmp_path / "props.blend", HIDDEN)
    (tmp_path / "a.py").write_text(SELECTION)
    options = ("--for-each", "mesh", "--override", "objects['Cube'].scale=(3,3,3)", "--wait")
    farm.run("submit", "props.blend", "--script", "a.py", *options)
    assert {*texts_in(tmp_path / "render").values()} == {
        *("Cube OBJECT 6", "Deep OBJECT 2", "Own OBJECT 2")
    }


def test_files_that_do_not_come_back_are_named(farm: Farm, tmp_path: Path) -> None:
    (tmp_path / "a.py").write_text(f"open({str(tmp_path / 'a.txt')!r}, 'a').write('once')")
    done = farm.run("submit", "props.blend", "--script", "a.py", "--for-each", "file", "--wait")
    assert f"stay on the machine that has rendered them: {tmp_path}" in done.stderr
    assert "The script has saved no file that the farm delivers." in done.stderr
    assert (tmp_path / "a.txt").read_text() == "once"


def test_an_exception_fails_only_its_frame_and_shows_the_line(farm: Farm, tmp_path: Path) -> None:
    options = ("--script", "note", "--frames", "3-4", "--way", "shared", "--wait")
    done = farm.run("submit", "props.blend", *options, expect=1)
    assert "1 of 2 frames, 1 failed" in done.stdout
    assert "note, line 2 (assert bpy.context.scene.frame_current != 4" in done.stderr
    assert "AssertionError: not this one" in done.stderr
    assert "Fix the script, and submit the job again." in done.stderr
    assert texts_in(tmp_path / "render") == {"000003.txt": "3", "all.txt": ""}
    assert "may overwrite it: all.txt" in farm.run("jobs", "last").stdout


def test_an_error_in_an_operator_shows_the_line_that_called_it(farm: Farm, tmp_path: Path) -> None:
    line = "bpy.ops.wm.context_set_value(data_path='scene.name', value='1/0')"
    (tmp_path / "a.py").write_text(f"import bpy\n{line}")
    options = ("submit", "props.blend", "--script", "a.py", "--for-each", "collection")
    farm.run(*options, "--check")  # it needs no camera
    said = farm.run(*options, "--wait", expect=1).stderr
    assert f"a.py, line 2 ({line}): ZeroDivisionError" in said


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (("--script", "nope.py"), "It has: note."),
        (("--item", "Chair"), "Name it with --script"),
        (("--script", "note", "--still"), "--script excludes"),
        (("--script", "note", "--item", "a", "--frames", "1"), "exclude each other"),
    ],
)
def test_wrong_options_are_refused(farm: Farm, options: tuple[str, ...], words: str) -> None:
    assert words in farm.run("submit", "props.blend", *options, expect=2).stderr
