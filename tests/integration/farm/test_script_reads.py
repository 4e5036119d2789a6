"""Workers observe what scripts and nodes look for, and results name the artist's files."""

import glob
import json
import os
import subprocess
from pathlib import Path

import pytest
from PIL import Image

import flamenco_p2p
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import DATA_DIR, own_node
from tests.integration.farm.studio import NO_VIDEO, ONE_TRY, P2P, SCENE
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.support.forked_blender import python_with_bpy
from tests.support.projects.blenders import BOTH, NEW

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

TRIANGLE = "v -9 -9 1.5\nv 9 -9 1.5\nv 0 9 1.5\nf 1 2 3\n"
# No text names a folder, so nothing is guessed. Each case has its own folder with one file.
LOOKS = {
    "open.txt": "open(path).close()",
    "exists.txt": "os.path.exists(path)",
    "stat.txt": "os.stat(path)",
    "is_file.txt": "pathlib.Path(path).is_file()",
    "glob.txt": "glob.glob(glob.escape(folder) + os.sep + 'f*')",
    "rglob.txt": "list(pathlib.Path(folder).rglob('f*'))",
    "listdir.txt": "os.listdir(folder)",
    "walk.txt": "list(os.walk(folder))",
    "iterdir.txt": "list(pathlib.Path(folder).iterdir())",
    "module.py": "sys.path.append(folder); importlib.import_module('f' + kind)",
    "operator.obj": "bpy.ops.wm.obj_import(filepath=path)",
    "texture.png": "i = bpy.data.images.new('', 1, 1); i.source, i.filepath = 'FILE', path",
}
LOOKING = """import bpy, contextlib, glob, importlib, os, pathlib, sys
looks = {looks!r}
def look(name):
    kind, ending = os.path.splitext(bytes.fromhex(name).decode())
    folder = os.path.join(os.path.dirname(bpy.data.filepath), kind + "[1]")
    path = os.path.join(folder, "f" + kind + ending)
    with contextlib.suppress(Exception):
        exec(bytes.fromhex(looks[name]), globals() | locals())
"""
GROWS_LATER = """import bpy, os
def grow(scene, *_):
    path = bpy.path.abspath(scene["table"] % scene.frame_current)
    bpy.data.objects["Cube"].scale = [float(open(path).read()) if os.path.exists(path) else 1] * 3
grow.forgets_frames = True
bpy.app.handlers.frame_change_pre.append(grow)
"""
IMPORT = """
tree = bpy.data.node_groups.new("scan", "GeometryNodeTree")
tree.interface.new_socket("Mesh", in_out="OUTPUT", socket_type="NodeSocketGeometry")
start = tree.interface.new_socket("Start", socket_type="NodeSocketString")
first, last, load, text = map(tree.nodes.new, (
    "NodeGroupInput", "NodeGroupOutput", "GeometryNodeImport{kind}", "FunctionNodeInputString",
))
tree.links.new(load.outputs[0], last.inputs[0])
{path}
bpy.data.objects["Cube"].modifiers.new("scan", "NODES").node_group = tree
"""
PATHS_OF_NODES = {
    "own": "load.inputs[0].default_value = '//scans/a.obj'",
    "string": "text.string = '//scans/a.obj'; tree.links.new(text.outputs[0], load.inputs[0])",
    "input": """start.default_value = "//scans/a.obj"
tree.links.new(first.outputs[0], load.inputs[0])""",
    "format": """built = tree.nodes.new("FunctionNodeFormatString")
built.inputs[0].default_value = "//scans/{}.obj"
built.format_items.new("STRING", "name")
built.inputs[1].default_value = "a"
tree.links.new(built.outputs[0], load.inputs[0])""",
}
FROM_A_LIST = """names = tree.nodes.new("GeometryNodeImportText")
names.inputs[0].default_value = "//list.txt"
tree.links.new(names.outputs[0], load.inputs[0])"""
TEXTURE = """
material = bpy.data.materials["Material"]
node = material.node_tree.nodes.new("ShaderNodeTexImage")
node.image = bpy.data.images.load({path!r})
material.node_tree.links.new(node.outputs[0], material.node_tree.nodes["Principled BSDF"].inputs[0])
"""
SAVES = """import bpy, json, os, sys
output, wood = sys.argv[-1], bpy.data.images["wood.png"]
os.mkdir(output)
save, export = bpy.ops.wm.save_as_mainfile, bpy.ops.wm.obj_export
save(filepath=output + "/relative.blend", copy=True, compress=False)
save(filepath=output + "/compressed.blend", copy=True, compress=True)
save(filepath=bpy.path.abspath("//sub/beside.blend"), copy=True)
bpy.data.libraries.write(output + "/part.blend", {wood}, fake_user=True)
export(filepath=output + "/absolute.obj", path_mode="ABSOLUTE")
export(filepath=output + "/relative.obj", path_mode="RELATIVE")
export(filepath=bpy.path.abspath("//sub/beside.obj"), path_mode="RELATIVE")
json.dump([bpy.data.filepath, output], open(output + "/paths.json", "w"))
bpy.ops.file.make_paths_absolute()
save(filepath=output + "/absolute.blend", copy=True, relative_remap=False)
"""
LIST_TEXTURES = """import bpy, os
for file in {files!r}:
    bpy.ops.wm.open_mainfile(filepath=file)
    path = bpy.data.images["wood.png"].filepath
    print("USES", path.startswith("//"), os.path.normpath(bpy.path.abspath(path)), flush=True)
"""


def in_blender(blender: str, code: str, folder: Path) -> str:
    (script := folder / "step.py").write_text(code, "utf-8")
    installed = ["blender", "-b", "--factory-startup", "--python-exit-code", "3", "--python"]
    argv = [*([python_with_bpy()] if blender == NEW else installed), script]
    done = subprocess.run(argv, capture_output=True, timeout=LIMIT_S, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    script.unlink()
    return done.stdout


def save(blender: str, file: Path, change: str = "", script: str = "") -> str:
    file.parent.mkdir(exist_ok=True)
    if script:
        change += f"\nt = bpy.data.texts.new('a.py'); t.write({script!r}); t.use_module = True"
    in_blender(blender, SCENE.format(change=change, path=str(file)), file.parent)
    return str(file)


def put(path: Path, text: str = "") -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.suffix == ".png":
        Image.new("RGB", (1, 1), text or "red").save(path)
    else:
        path.write_text(f"#{text}\n" + TRIANGLE * (path.suffix == ".obj"))
    return path


def project_with_looks(folder: Path) -> tuple[str, dict[str, Path]]:
    """Return code with the function `look`, and the files that it finds, by its argument."""
    files = {name.encode().hex(): put(folder / f"{Path(name).stem}[1]/f{name}") for name in LOOKS}
    looks = {name.encode().hex(): code.encode().hex() for name, code in LOOKS.items()}
    return LOOKING.format(looks=looks), files


def report(farm: Farm, what: str) -> dict:
    with farm.api() as api:
        return api.ask("GET", f"{P2P}/jobs/{farm.answer('jobs', 'last')['id']}/{what}").json()


def remarks(farm: Farm) -> list[str]:
    return farm.answer("jobs", "last").get("remarks", [])


def causes(farm: Farm) -> list[str]:
    return report(farm, "changes")["causes"]


def copy_and_go_on(farm: Farm, *, in_panel: bool = False) -> dict:
    if in_panel:
        client = FarmClient(own_node({DATA_DIR: str(farm.data_dir)}))
        client.copy_lacking_files(farm.answer("jobs", "last")["id"])
    else:
        farm.run("repair", "last")
    flamenco_p2p.Farm(data_dir=farm.data_dir).job("last").wait()
    return farm.answer("jobs", "last")


def middle(path: Path) -> tuple:
    with Image.open(path) as picture:
        return picture.getpixel((2, 16))


@pytest.mark.parametrize("blender", BOTH)
def test_each_way_to_look_for_a_file_that_was_not_copied_stops_the_job(farm: Farm, blender) -> None:
    project = farm.folder / "film"
    code, files = project_with_looks(project)
    code += "for name in looks: look(name)\nopen(sys.argv[-1], 'w')"
    (project / "tool.py").write_text(code)
    submit = ("submit", save(blender, project / "shot.blend"), "--script", str(project / "tool.py"))
    said = " ".join(farm.run(*submit, "--item", "a", "--wait", expect=1).stderr.split())
    assert [one for one in files.values() if glob.escape(str(one.parent)) not in said] == []
    assert "flamenco-p2p repair" in said
    assert "Observed" not in farm.run("log", "last/1").stdout
    assert not any(project.glob("render/**/a"))
    assert copy_and_go_on(farm)["storage"]["files"]["files"] > len(files)


def test_one_click_copies_a_lacking_file_and_keeps_the_finished_frames(farm: Farm) -> None:
    for name in ("size_3.txt", "size_4.txt", "private.txt"):
        put(farm.folder / "film/sizes" / name).write_text("3")
    change = "scene['table'], scene.frame_end = '//sizes/size_%d.txt', 4"
    submit = ("submit", save(NEW, farm.folder / "film/shot.blend", change, GROWS_LATER), *NO_VIDEO)

    def frames(output: str) -> list[tuple]:
        newest = max((farm.folder / output / "shot").iterdir())
        return [*map(middle, sorted(newest.glob("*.png")))]

    farm.run(*submit, "--output", "farm", "--wait", expect=1)
    stopped = farm.answer("jobs", "last")
    assert "size_*.txt”" in farm.run("errors", "last").stdout
    why = farm.run("why", "last").stdout
    assert ("flamenco-p2p repair" in why, "submit" in why.partition("\n")[2]) == (True, False)
    went_on = copy_and_go_on(farm, in_panel=True)
    for command in ("why", "errors", "jobs"):
        assert "Copy and go on" not in farm.run(command, stopped["id"], "--json").stdout
    assert went_on["kept"]["frames"] == "1,2"
    assert went_on["storage"]["files"]["files"] == stopped["storage"]["files"]["files"] + 2
    assert not farm.answer("jobs", stopped["id"])["summary"].get("needs_attention")
    farm.run(*submit, "--wait", "--output", "in place", "--way", "shared")
    farm.run(*submit, "--wait", "--output", "later")
    small, _, large, _ = frames("in place")
    assert small != large
    assert frames("farm") == frames("later") == frames("in place")


@pytest.mark.parametrize("blender", BOTH)
def test_files_that_were_copied_or_that_nobody_has_are_not_named(farm: Farm, blender) -> None:
    project = farm.folder / "film"
    code, files = project_with_looks(project)
    for gone in [*files.values()][::2]:
        gone.unlink()
    code += "for name in looks: look(name)\nimport json, shutil, tempfile\ntempfile.mkdtemp"
    file = save(blender, project / "shot.blend", script=code)
    farm.run("submit", file, "--with-folder", str(project), "--wait", *NO_VIDEO)
    assert remarks(farm) == causes(farm) == []
    put(project / "exists[1]/other.txt")
    assert causes(farm) == ["other.txt is new"]


def test_a_job_s_own_results_in_a_copied_folder_are_no_change(farm: Farm) -> None:
    project = farm.folder / "film"
    file = save(NEW, project / "shot.blend", "bpy.context.scene.render.filepath = '//f_'")
    submit = ("submit", file, "--output", "scene", "--with-folder", str(project), "--wait")
    for _ in range(2):  # the second job copies the first one's video, and replaces it
        farm.run(*submit)
        assert [*project.glob("*.mp4")]
        assert causes(farm) == []


@pytest.mark.parametrize("blender", BOTH)
def test_each_way_to_read_a_file_in_place_counts_for_changed(farm: Farm, blender) -> None:
    project = farm.folder / "film"
    code, files = project_with_looks(project)
    file = save(blender, project / "shot.blend", script=f"{code}for name in looks: look(name)")
    farm.run("submit", file, "--way", "shared", "--wait", *NO_VIDEO)
    put(project / "open[1]/unread.txt")
    assert remarks(farm) == causes(farm) == []
    for path in files.values():
        put(path, "blue")
    assert sorted(causes(farm)) == sorted(f"{path.name} changed" for path in files.values())
    for path in files.values():
        path.unlink()
    assert len([one for one in causes(farm) if "changed" not in one]) >= len(files)


@pytest.mark.parametrize("way", ["shared", "peer"])
def test_an_open_blender_does_not_keep_what_a_script_read_before_an_edit(farm: Farm, way) -> None:
    (table := farm.folder / "width.txt").write_text("1")
    path = "//../width.txt" if way == "shared" else str(table)
    code = "import bpy\npath = bpy.path.abspath(bpy.data.scenes[0]['table'])\n"
    code += "bpy.data.objects['Cube'].scale = [float(open(path).read())] * 3"
    change = f"scene['table'], scene.render.filepath, scene.frame_end = {path!r}, '//out/', 1"
    file = save(NEW, farm.folder / "film/shot.blend", change, code)
    command = ("submit", file, "--output", "scene", "--way", way, "--wait", "--changed", *NO_VIDEO)
    farm.run(*command)
    before = middle(frame := farm.folder / "film/out/0001.png")
    assert "up to date" in farm.run(*command).stderr
    table.write_text("3")
    assert "width.txt changed" in farm.run(*command).stderr
    assert middle(frame) != before


def test_a_script_that_reads_an_absolute_path_of_the_project_is_named(farm: Farm) -> None:
    table = put(farm.folder / "film/forecast.csv")
    file = save(NEW, table.with_name("shot.blend"), script=f"open({str(table)!r}).close()")
    farm.run("submit", file, "--wait", *NO_VIDEO)
    (said,) = remarks(farm)
    assert f"“{table}” by its absolute path" in said


@pytest.mark.parametrize(
    "options", [NO_VIDEO, ("--still",), ("--type", "bake-then-render", *NO_VIDEO)]
)
def test_handlers_and_drivers_are_observed_in_each_type_of_job(farm: Farm, options) -> None:
    put(farm.folder / "above/sizes.txt")
    code = """import bpy, os
def size(frame):
    return 1 + os.path.exists(bpy.path.abspath(bpy.data.scenes[0]["table"]))
bpy.app.driver_namespace["size"] = size
"""
    change = "scene['table'] = '//../above/sizes.txt'\n"
    change += "bpy.data.objects['Cube'].driver_add('scale', 0).driver.expression = 'size(frame)'"
    file = save(NEW, farm.folder / "film/shot.blend", change, code)
    said = " ".join(farm.run("submit", file, "--wait", *options, expect=1).stderr.split())
    assert f"“{farm.folder}/above/sizes.txt”, which the job did not copy" in said


@pytest.mark.parametrize("line", ["open(path)", "bpy.data.images.load(path)"])
def test_a_script_that_fails_for_a_file_that_was_not_copied_gets_the_remedy(farm, line) -> None:
    wood = put(farm.folder / "film/tex/wood.png")
    file = save(NEW, farm.folder / "film/shot.blend", "scene['wood'] = '//tex/wood.png'")
    code = f"import bpy\npath = bpy.path.abspath(bpy.context.scene['wood'])\n{line}"
    (farm.folder / "tool.py").write_text(code)
    farm.run(*ONE_TRY)
    done = farm.run("submit", file, "--script", "tool.py", "--item", "a", "--wait", expect=1)
    assert f"copies “{wood}”" in " ".join(done.stderr.split())
    assert "tool.py, line 3" in done.stderr


def test_the_script_of_a_job_and_its_modules_get_what_a_text_would(farm: Farm) -> None:
    project = farm.folder / "film"
    for name in ("labels/de.txt", "labels/fr.txt", "sizes/1.csv", "tools/fonts/a.ttf"):
        put(project / name)
    (project / "tools/helper.py").write_text("""import bpy, glob, os
found = glob.glob(bpy.path.abspath("//sizes/*.csv"))
found += os.listdir(os.path.join(os.path.dirname(__file__), "fonts"))
""")
    (project / "tools/tool.py").write_text("""import bpy, glob, os, sys, helper
found = glob.glob(bpy.path.abspath("//labels/*.txt")) + helper.found
open(sys.argv[-1], "w").write(" ".join(sorted(map(os.path.basename, found))))
""")
    file = save(NEW, project / "shot.blend")
    farm.run("submit", file, "--script", str(project / "tools/tool.py"), "--item", "a", "--wait")
    assert [one.read_text() for one in project.glob("render/*/*/a")] == [
        "1.csv a.ttf de.txt fr.txt"
    ]
    assert remarks(farm) == []


@pytest.mark.main_blender
@pytest.mark.parametrize(
    ("path", "way"), [*((one, "peer") for one in PATHS_OF_NODES), ("format", "shared")]
)
def test_nodes_of_a_baked_file_import_what_they_did_before(farm: Farm, path, way) -> None:
    put(farm.folder / "film/scans/a.obj")
    change = IMPORT.format(kind="OBJ", path=PATHS_OF_NODES[path])
    change += "scene.render.film_transparent, scene.frame_end = True, 1"
    file = save(NEW, farm.folder / "film/shot.blend", change)
    farm.run("submit", file, "--type", "bake-then-render", "--way", way, "--wait", *NO_VIDEO)
    (frame,) = farm.folder.glob("film/render/*/*/*.png")
    assert middle(frame)[3] == 255
    assert remarks(farm) == []


@pytest.mark.each_wheel
@pytest.mark.parametrize(("kind", "exists"), [("OBJ", True), ("PLY", True), ("OBJ", False)])
def test_a_file_that_nodes_do_not_find_is_named(farm: Farm, kind: str, exists: bool) -> None:
    mesh = put(farm.folder / f"film/scans/a.{kind.lower()}")
    mesh.rename(mesh if exists else mesh.with_stem("b"))
    (farm.folder / "film/list.txt").write_text(f"//scans/{mesh.name}")
    file = save(NEW, farm.folder / "film/shot.blend", IMPORT.format(kind=kind, path=FROM_A_LIST))
    said = farm.run("submit", file, "--wait", *NO_VIDEO, expect=int(exists)).output
    assert f"scans/{mesh.name}" in said
    if exists:
        assert copy_and_go_on(farm)["status"] == "completed"


@pytest.mark.parametrize("blender", BOTH)
def test_results_of_a_script_refer_to_the_artists_files(farm: Farm, blender) -> None:
    wood = put(farm.folder / "film/tex/wood.png")
    file = save(blender, farm.folder / "film/shot.blend", TEXTURE.format(path=str(wood)))
    (farm.folder / "tool.py").write_text(SAVES)
    farm.run("submit", file, "--script", "tool.py", "--item", "a", "--wait")
    assert remarks(farm) == []
    (folder,) = farm.folder.glob("film/render/shot/*")
    blends = sorted(map(str, folder.rglob("*.blend")))
    said = in_blender(blender, LIST_TEXTURES.format(files=blends), farm.folder).splitlines()
    used = [line for line in said if line.startswith("USES")]
    assert used == [f"USES False {wood}", *[f"USES True {wood}"] * 4]
    materials = {one: one.read_text().split("map_Kd ")[1].strip() for one in folder.rglob("*.mtl")}
    assert [os.path.normpath(one.parent / path) for one, path in materials.items()] == [
        str(wood)
    ] * 3
    assert json.loads((folder / "a/paths.json").read_text()) == [file, str(folder / "a")]


def test_a_result_whose_paths_cannot_be_changed_is_named(farm: Farm) -> None:
    wood = put(farm.folder / "film/tex/wood.png")
    export = "import bpy, sys\nbpy.ops.export_scene.fbx(filepath=sys.argv[-1] + '.fbx')"
    (farm.folder / "tool.py").write_text(export)
    for change, count in (("", 0), (TEXTURE.format(path=str(wood)), 1)):
        file = save(NEW, farm.folder / "film/shot.blend", change)
        farm.run("submit", file, "--script", "tool.py", "--item", "a", "--wait")
        assert ["Results (.fbx) refer to files" in one for one in remarks(farm)] == [True] * count


def test_frames_of_a_batch_deliver_labels_with_the_artists_paths(farm: Farm) -> None:
    code = """import bpy, json
def label(scene, *_):
    with open(bpy.path.abspath("//label_%d.json" % scene.frame_current), "w") as file:
        json.dump({"source": bpy.data.filepath, "see": "http://a//b/../c"}, file)
bpy.app.handlers.render_write.append(label)
"""
    change = "scene.render.filepath, scene.frame_end = '//out/', 12"
    file = save(NEW, farm.folder / "Bär, Ltd/shot.blend", change, code)
    farm.run("submit", file, "--output", "scene", "--wait", *NO_VIDEO)
    labels = [json.loads(one.read_text()) for one in Path(file).parent.glob("label_*.json")]
    assert labels == [{"source": file, "see": "http://a//b/../c"}] * 12
    assert remarks(farm) == []
