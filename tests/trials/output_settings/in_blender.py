"""Runs inside Blender: list the cases of the sweep, or save the scene of one.

A case is a setup, and one writable property with another value.
"""

import json
import sys
from contextlib import suppress
from pathlib import Path

import bpy

sys.path.insert(0, str(Path(__file__).parents[2] / "support/projects"))
from in_blender import add_compositor, add_file_output, set_quick_rendering

# Without these, the speed of the machine would decide on keys, miniatures and raw passes.
WITHOUT_BUDGETS = """import sys
if "flamenco_p2p_loaded" in sys.modules:
    from flamenco_p2p_loaded.common.check import budget
    from flamenco_p2p_loaded.in_blender.holds import key_search
    from flamenco_p2p_loaded.in_blender.raw_passes import saving_cost
    key_search.KeyBudget._available_s = lambda *_, **__: 1000
    budget.time_for_miniatures_s = lambda *_: 1000
    saving_cost._MOST_SHARE = saving_cost._SHARE_OF_STALL = float("inf")
"""
WITH_PREVIEWS = ("OPEN_EXR", "OPEN_EXR_MULTILAYER", "HDR", "DPX", "CINEON")
VIDEOS = ("FFMPEG", "AVI_RAW", "AVI_JPEG")
NOT_FOLLOWED = ("rna_type", "bake", "ffmpeg", "stereo_views", "parent")
# The job chooses the first ones, and each setup its format. The others are labels in the editor.
NOT_CHANGED = {
    *("engine", "filepath", "save_output", "threads", "threads_mode", "directory", "base_path"),
    *("file_format", "media_type", "compositor_device"),
    *("name", "label", "location", "location_absolute", "width", "height", "color", "select"),
}
MOST_CHOICES = 4  # of each enum


def set_format(settings, name):
    if hasattr(settings, "media_type"):
        settings.media_type = "MULTI_LAYER_IMAGE" if "MULTILAYER" in name else "IMAGE"
    settings.file_format = name


def build(setup):
    """Make a scene of four frames, of which the second and the fourth are held."""
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    scene, cube = bpy.context.scene, bpy.data.objects["Cube"]
    set_quick_rendering(scene, 32)  # JPEG 2000 needs so many pixels
    scene.frame_end = 4
    scene.render.use_stamp_date = scene.render.use_stamp_render_time = False
    cube.driver_add("location", 2).driver.expression = "frame > 2"
    bpy.data.materials["Material"].node_tree.nodes["Principled BSDF"].inputs[0].default_value[2] = 0
    tree, picture = add_compositor(scene)
    if hasattr(scene.render, "compositor_device"):
        scene.render.compositor_device = "CPU"
    add_file_output(tree, picture, "//out/passes/", "pass").name = "saver"
    image = scene.render.image_settings
    set_format(image, setup["format"])
    if setup["has_own_colours"]:
        image.color_management = "OVERRIDE"
    owners = {"render.image_settings": image}
    if setup["is_whole"]:
        owners = {name: getattr(scene, name) for name in ("render", "view_settings")}
        owners |= {"display_settings": scene.display_settings, "compositor": tree}
        owners |= {"sequencer_colorspace_settings": scene.sequencer_colorspace_settings}
    return dict(found for path, owner in owners.items() for found in parts(path, owner))


def parts(path, owner):
    """Yield an owner of properties and those within it, each with its path."""
    yield path, owner
    if isinstance(owner, bpy.types.NodeTree):
        for node in owner.nodes:
            yield from parts(f"{path}.{node.name}", node)
        return
    for name, definition in owner.bl_rna.properties.items():
        if name in NOT_FOLLOWED or definition.type not in ("POINTER", "COLLECTION"):
            continue
        found = getattr(owner, name)
        items = [found] if definition.type == "POINTER" else list(found)[:1]
        for item in items:
            is_socket = isinstance(item, (bpy.types.NodeSocket, bpy.types.NodeLink))
            if item is not None and not (is_socket or isinstance(item, bpy.types.ID)):
                yield from parts(f"{path}.{name}", item)


def choices(owner, name):
    """Return an enum's present choices, which only the error about a wrong one lists."""
    try:
        setattr(owner, name, "\n")
    except TypeError as error:
        listed = str(error).partition(" not found in ")[2]
        return sorted(listed.strip("(),'").split("', '")) if listed else []
    return []


def other_values(owner, name):
    definition, value = owner.bl_rna.properties[name], getattr(owner, name)
    if definition.type == "ENUM" and not definition.is_enum_flag:
        others = [one for one in choices(owner, name) if one != value]
        return others[:: -(-len(others) // MOST_CHOICES) or 1]
    if definition.type == "STRING":
        return [f"{value}ü"]
    if definition.type == "BOOLEAN":
        return [not value]
    if definition.type not in ("INT", "FLOAT"):
        return []
    step = 3 if definition.type == "INT" else 0.25

    def other(number):
        return number + step if number + step <= definition.soft_max else number - step

    return [[*map(other, value)] if definition.array_length else other(value)]


def setups():
    """Yield each format with and without colours of its own; with some, all settings are tried."""
    image = bpy.context.scene.render.image_settings
    for name in image.bl_rna.properties["file_format"].enum_items.keys():  # noqa: SIM118
        with suppress(TypeError):  # this Blender was built without the format
            if name not in VIDEOS:
                set_format(image, name)
                for has_own_colours in (False, True) if name in WITH_PREVIEWS else (False,):
                    is_whole = name in ("PNG", "OPEN_EXR") and has_own_colours == (name != "PNG")
                    yield {"format": name, "has_own_colours": has_own_colours, "is_whole": is_whole}


def cases():
    for setup in list(setups()):
        for path, owner in build(setup).items():
            for name, definition in owner.bl_rna.properties.items():
                is_colour_space = name == "name" and definition.type == "ENUM"
                is_left_out = name in NOT_CHANGED or name.startswith("bl_")
                if is_colour_space or not (owner.is_property_readonly(name) or is_left_out):
                    for value in other_values(owner, name):
                        yield {"setup": setup, "path": path, "name": name, "value": value}


def save(case, file):
    setattr(build(case["setup"])[case["path"]], case["name"], case["value"])
    text = bpy.data.texts.new("without_budgets.py")
    text.write(WITHOUT_BUDGETS)
    text.use_module = True
    bpy.ops.wm.save_as_mainfile(filepath=file)


target, *wanted = sys.argv[sys.argv.index("--") + 1 :]
if wanted:
    save(json.loads(wanted[0]), target)
else:
    Path(target).write_text(json.dumps(list(cases())))
