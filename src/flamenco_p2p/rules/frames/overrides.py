"""Overrides: values with which a job is rendered instead of those in its file.

An override has one of the names below, or the path of any property as Blender's “Copy Data Path”
gives it. Blender sets them with a script between opening the file and the first frame. The script
consists of assignments only, so it is safe for any path and value, and works in every worker.
This program's workers run it through `in_blender/overrides`, which enforces it in every frame.
"""

import ast
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import msgspec

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.jobs import Overrides, OverrideValue

MAX_OVERRIDES: Final = 100
MAX_VALUE_CHARS: Final = 1000
LARGEST_SIZE: Final = 65536  # This is Blender's limit for width and height, in pixels.
_ENGINES: Final = {"cycles": "CYCLES", "workbench": "BLENDER_WORKBENCH"}
_MARK: Final = "# The job's overrides"
_OUTPUT_PATH: Final = "render.filepath"
_TEXTS: Final = (".body", ".text", ".stamp_note_text")
# This maps properties of the scene to the job settings that are read from them at submission. The
# job's tasks are made from these settings.
_SETTINGS: Final = {
    **dict.fromkeys(("frame_start", "frame_end", "frame_step"), "frames"),
    **dict.fromkeys(("render.fps", "render.fps_base"), "fps"),
    "render.image_settings.file_format": "format",
    "render.image_settings.media_type": "format",
    "camera": "cameras",
    _OUTPUT_PATH: "render_output_path",
}

# A path that begins with one of these names is looked up in `bpy.data`, any other in the scene.
_COLLECTIONS: Final = (
    "actions|armatures|cameras|collections|curves|fonts|grease_pencils|images|lattices|lights|"
    "linestyles|masks|materials|meshes|metaballs|movieclips|node_groups|objects|particles|scenes|"
    "sounds|speakers|textures|texts|volumes|worlds|shape_keys|lightprobes|cache_files|hair_curves|"
    "pointclouds|grease_pencils_v3"
)
_TEXT: Final = r"""(?:"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*')"""
# For linked data, Blender writes the library behind the name, as in `["Cube", "//lib.blend"]`.
_STEP: Final = rf"\.[A-Za-z]\w*|\[\s*(?:-?\d+|{_TEXT}(?:\s*,\s*(?:{_TEXT}|None))?)\s*\]"
_PATH: Final = re.compile(rf"[A-Za-z]\w*(?:{_STEP})*", re.ASCII)
_DATA_BLOCK: Final = re.compile(rf"(?:{_COLLECTIONS})\[.*", re.ASCII | re.DOTALL)
_LAST_KEY: Final = re.compile(r"""(.*)\[\s*(["'].*["'])\s*\]""", re.DOTALL)
_SCENE: Final = re.compile(r"^(?:bpy\.\w+\.)?(?:scene|scenes\[.*?\])\.")
_VECTOR: Final = re.compile(r"^\((.+,.+)\)$")
_SIZE: Final = re.compile(r"(\d{1,5})\s*[x*\u00d7]\s*(\d{1,5})")
_SETS_SAMPLES: Final = re.compile(r"(^|cycles\.|taa_render_)samples$")
_PERCENTAGE: Final = re.compile(r"(\d{1,5})\s*%")


def parse_overrides(texts: Sequence[str]) -> Overrides:
    """Return the overrides that a person typed, each as “samples=64”. Raises `Refused`."""
    overrides: Overrides = {}
    for text in texts:
        name, equals, value = split_assignment(text)
        if not equals or not name:
            raise Refused(
                f"“{text}” is not an override.", remedy="Write NAME=VALUE, such as samples=64."
            )
        # Text properties stay text: as a number, the date 12.10 would be 12.1.
        typed = _typed(value)
        overrides[name] = value if name.endswith(_TEXTS) and not isinstance(typed, str) else typed
    return check_overrides(overrides)


def split_assignment(text: str) -> tuple[str, str, str]:
    """Split “PATH=VALUE” into path, “=” and value. Quoted names in the path may contain a “=”."""
    path = _PATH.match(text.strip())
    end = path.end() if path else 0
    name, equals, value = text.strip()[end:].partition("=")
    return (text.strip()[:end] + name).strip(), equals, value.strip()


def _typed(text: str) -> OverrideValue:
    """Parse a text as a number, a Boolean or a list of numbers; any other text stays a string."""
    try:
        value: OverrideValue = msgspec.json.decode(_VECTOR.sub(r"[\1]", text), type=OverrideValue)
    except msgspec.DecodeError:
        return {"True": True, "False": False}.get(text, text)
    return value


def check_overrides(overrides: Mapping[str, OverrideValue]) -> Overrides:
    """Validate overrides, and return a copy. Raises `Refused`, naming the invalid override."""
    if len(overrides) > MAX_OVERRIDES:
        raise Refused(
            f"These are {len(overrides)} overrides.", remedy=f"Use at most {MAX_OVERRIDES}."
        )
    for name, value in overrides.items():
        if len(str(value)) > MAX_VALUE_CHARS or len(name) > MAX_VALUE_CHARS:
            raise _invalid(name[:50], "a very long text", f"Use at most {MAX_VALUE_CHARS} letters.")
        try:
            ast.parse("\n".join(_statements(name, value)))
        except SyntaxError:  # The path contains a keyword of Python.
            raise _unknown(name) from None
    return dict(overrides)


def check_changed_overrides(
    before: Overrides, after: Overrides, settings: Mapping[str, Any]
) -> None:
    """Raise `Refused` for a change that the tasks of a job with these settings would ignore."""
    for name in before | after:
        is_changed = before.get(name) != after.get(name)
        if is_changed and settings.get(_SETTINGS.get(_in_scene(name), "")):
            raise Refused(
                f"The override {name} cannot change after a job is submitted.",
                remedy=f"Submit the job again {'with' if name in after else 'without'} it.",
            )


def check_against_settings(
    overrides: Overrides, settings: Mapping[str, Any], *, scene_output: bool
) -> None:
    """Raise `Refused` if an override would have no effect, as a setting of the new job wins."""
    names = set(map(_in_scene, overrides))
    if _OUTPUT_PATH in names and "render_output_path" in settings and not scene_output:
        raise Refused(
            f"The override {_OUTPUT_PATH} has no effect, as the job has its own output folder.",
            remedy="Add --output scene, or name the folder with --output.",
        )
    if "camera" in names and settings.get("cameras"):
        raise Refused(
            "The override camera has no effect, as the job lists its cameras.",
            remedy="Give only one of them.",
        )


def input_paths(overrides: Mapping[str, object]) -> dict[str, tuple[str, bool]]:
    """Return the overrides whose values may be paths of input files.

    Each name maps to its value and to whether that value is certainly a path.
    """
    paths = {}
    for name, value in overrides.items():
        path = _in_scene(name)
        if not isinstance(value, str) or value[:1] in ("", "{", "<") or path == _OUTPUT_PATH:
            continue  # "{" begins a variable of the farm, and "<" the font "<builtin>".
        is_of_strip = path.startswith("sequence_editor.") and path.endswith(".directory")
        is_sure = is_of_strip or path.endswith((".filepath", ".filepath_raw"))
        if is_sure or (path.endswith((".default_value", "]")) and {"/", "\\"} & {*value}):
            paths[name] = value, is_sure
    return paths


def shown_names(overrides: Mapping[str, object]) -> tuple[str, ...]:
    """Return the names of the data-blocks that overrides assign, or no longer hide."""
    names = set()
    for name, value in overrides.items():
        unhides = name.endswith((".hide_render", ".exclude")) and not value
        if quoted := re.findall(_TEXT, name if unhides else str(value)):
            names.add(re.sub(r"\\(.)", r"\1", quoted[-1 if unhides else 0][1:-1]))
        elif name == "world":
            names.add(str(value))
    return tuple(sorted(names))


def view_overrides(overrides: Overrides) -> Overrides:
    """Return the overrides of colour management, by their paths in `view_settings`."""
    paths = ((_in_scene(name).partition("."), value) for name, value in overrides.items())
    return {path: value for (owner, _, path), value in paths if owner == "view_settings"}


def _in_scene(name: str) -> str:
    return _SCENE.sub("", name.strip())


def describe_overrides(overrides: Mapping[str, OverrideValue]) -> str:
    """Return overrides as one line, as they are typed: “samples=64 camera=Left”."""
    return " ".join(f"{name}={_as_typed(value)}" for name, value in overrides.items())


def _as_typed(value: OverrideValue) -> str:
    is_clear = isinstance(value, str) and _typed(value) == value == value.strip() != ""
    return str(value) if is_clear and " " not in str(value) else msgspec.json.encode(value).decode()


def override_script(overrides: Mapping[str, OverrideValue]) -> str:
    """Return the script that sets overrides in Blender. It raises an exception if one is wrong."""
    lines = [_MARK, "import bpy", "scene = bpy.context.scene"]
    for name, value in overrides.items():
        # The name comes first, as a statement of its own, so that error messages can quote it.
        lines += (repr(name), *_statements(name, value))
    return "\n".join(lines)


def is_override_script(code: str) -> bool:
    return code.startswith(f"{_MARK}\n")


def _statements(name: str, value: OverrideValue) -> Sequence[str]:
    if (known := _BY_NAME.get(name)) is not None:
        return known(value)
    path = name.strip().removeprefix("bpy.context.scene.").removeprefix("bpy.data.")
    if not _PATH.fullmatch(path) or not ("." in path or "[" in path):
        raise _unknown(name)
    target = _in_blender(path)
    if key := _LAST_KEY.fullmatch(target):
        target = f"{key[1]}[{key[2]}]"
    # Reading the property first fails if it does not exist. A custom property must keep its type,
    # or Blender ignores the value.
    if not key or type(value) not in (int, float):
        return [f"{target}; {target} = {_expression(value)}"]
    typed = f"type({target})({value!r})"
    fits = _check(f"{typed} in ({value!r}, '{value!r}')", f"Its type cannot hold {value}.")
    return [fits, f"{target} = {typed}"]


def _in_blender(path: str) -> str:
    if _DATA_BLOCK.fullmatch(path):
        return f"bpy.data.{path}"
    return path if path.startswith("scene.") else f"scene.{path}"


def _expression(value: OverrideValue) -> str:
    """Return a value as Python source. A text such as `worlds["Night"]` means that data-block."""
    if isinstance(value, str):
        path = value.removeprefix("bpy.data.")
        if _DATA_BLOCK.fullmatch(path) and _PATH.fullmatch(path):
            return f"bpy.data.{path}"
    return repr(value)


def overridden_samples(own: int, overrides: Overrides) -> int:
    """Return the sample count after the overrides, for a scene whose file says `own` samples."""
    samples = own
    for value in (one for name, one in overrides.items() if _SETS_SAMPLES.search(name)):
        if part := _PERCENTAGE.fullmatch(str(value)):
            samples = max(1, samples * int(part[1]) // 100)
        elif isinstance(value, int) and value > 0:
            samples = value
    return samples


def with_samples(overrides: Overrides, samples: int) -> Overrides:
    others = {name: one for name, one in overrides.items() if not _SETS_SAMPLES.search(name)}
    return others | {"samples": samples}


def _samples(value: OverrideValue) -> Sequence[str]:
    if (part := _PERCENTAGE.fullmatch(str(value))) and 1 <= int(part[1]) <= 100:
        # The script saves the original sample counts, so that the percentage is not applied twice
        # if it runs again in a file that stays open.
        of_layers = (
            "for layer in scene.view_layers: "
            "layer['own samples'] = layer.get('own samples', layer.samples); layer.samples = "
            f"layer['own samples'] and max(1, layer['own samples'] * {int(part[1])} // 100)"
        )
        return of_layers, *(
            f"if hasattr(scene, '{engine}'): scene['{engine} {name}'] = scene.get('{engine} {name}'"
            f", scene.{engine}.{name}); scene.{engine}.{name} = "
            f"max(1, scene['{engine} {name}'] * {int(part[1])} // 100)"
            for engine, name in (("cycles", "samples"), ("eevee", "taa_render_samples"))
        )
    if type(value) is not int or not 1 <= value < 2**24:
        remedy = "Use a whole number such as 64, or a percentage from 1% to 100%."
        raise _invalid("samples", value, remedy)
    return (
        f"if hasattr(scene, 'cycles'): scene.cycles.samples = {value}",
        f"if hasattr(scene, 'eevee'): scene.eevee.taa_render_samples = {value}",
    )


def _size(value: OverrideValue) -> Sequence[str]:
    render = "scene.render.resolution"
    if part := _PERCENTAGE.fullmatch(str(value)):
        if 1 <= int(part[1]) <= 32767:
            return (f"{render}_percentage = {int(part[1])}",)
    elif size := _SIZE.fullmatch(str(value)):
        width, height = int(size[1]), int(size[2])
        if min(width, height) >= 4 and max(width, height) <= LARGEST_SIZE:
            return (f"{render}_x, {render}_y, {render}_percentage = {width}, {height}, 100",)
    raise _invalid("size", value, "Use pixels or a percentage, such as 1920x1080 or 50%.")


def _device(value: OverrideValue) -> Sequence[str]:
    device = str(value).upper()
    if device not in ("CPU", "GPU"):
        raise _invalid("device", value, "Use cpu or gpu.")
    return (f"if hasattr(scene, 'cycles'): scene.cycles.device = {device!r}",)


def _camera(value: OverrideValue) -> Sequence[str]:
    name = str(value)
    return (
        f"found = [o for o in scene.objects if o.name == {name!r} and o.type == 'CAMERA']",
        _check("found", f"The scene has no camera {name!r}."),
        # A linked camera may have the same name, so local cameras come first.
        "found = [o for o in found if not o.library] + found",
        "scene.camera = scene.camera if scene.camera in found else found[0]",
        "for marker in scene.timeline_markers: marker.camera = None",  # Markers switch cameras.
    )


def _view_layers(value: OverrideValue) -> Sequence[str]:
    names = [one.strip() for one in str(value).split(",")]
    if not all(names):
        raise _invalid("view_layers", value, "Name one or more, separated by commas.")
    checks = (
        _check(f"{n!r} in scene.view_layers", f"No view layer is named {n!r}.") for n in names
    )
    return *checks, f"for layer in scene.view_layers: layer.use = layer.name in {names!r}"


def _world(value: OverrideValue) -> Sequence[str]:
    name = str(value)
    return _statements("scene.world", name if _DATA_BLOCK.match(name) else f"worlds[{name!r}]")


def _engine(value: OverrideValue) -> Sequence[str]:
    name = str(value)
    if name.lower() != "eevee":
        return (f"scene.render.engine = {_ENGINES.get(name.lower(), name)!r}",)
    return (
        "is_next = (4, 2) <= bpy.app.version < (5, 0)",
        "scene.render.engine = 'BLENDER_EEVEE_NEXT' if is_next else 'BLENDER_EEVEE'",
    )


def _check(condition: str, problem: str) -> str:
    return f"if not {condition}: raise ValueError({problem!r})"


def _unknown(name: str) -> Refused:
    remedy = f"Use {', '.join(_BY_NAME)}, or a property's path such as cycles.max_bounces."
    if _SETTINGS.get(own := _in_scene(name)) == "frames":
        remedy = f"Choose the job's frames, as with --frames 1-3, or write scene.{own}."
    return Refused(f"There is no override “{name}”.", remedy=remedy)


def _invalid(name: str, value: OverrideValue, remedy: str) -> Refused:
    return Refused(f"The override {name} cannot be “{value}”.", remedy=remedy)


_BY_NAME: Final[Mapping[str, Callable[[OverrideValue], Sequence[str]]]] = {
    "samples": _samples, "size": _size, "device": _device, "camera": _camera,
    "view_layers": _view_layers, "engine": _engine, "world": _world,
}  # fmt: skip
