"""Variants, and the combinations of scenes, cameras, view layers and variants that become jobs.

A variant is a named set of overrides (`rules/frames/overrides`).
"""

from __future__ import annotations

import itertools
import math
import re
import unicodedata
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlencode

from ..protocol.scenes import Contents, SceneContents
from .stored_variants import BadChoice, Variants, named_data_block, parse_variants

# Every file has this variant. A variant of this name in the file replaces the built-in one.
DRAFT = "Draft"
ALL = "all"
ONE_FOLDER = "one_folder"  # With this setting, the single images of a set share one folder.
AXES = ("scene", "camera", "view_layer", "variant")
MAX_COMBINATIONS = 200

# This many images keep all machines busy, so splitting each image among them would only cost time.
_MANY_IMAGES = 8
_MAX_FOLDER_CHARS = 60
_NOT_IN_FOLDERS = r'(?i)[\x00-\x1f<>:"/\\|?*#%{}]|^[. ]|[. ]$|^(?=(con|prn|aux|nul|com\d|lpt\d)\b)'
# Blender burns these stamps in by default, but a draft shows only the frame number.
_OTHER_STAMPS = ("date", "time", "render_time", "camera", "scene", "filename")
_DRAFT_OVERRIDES = {
    "engine": "workbench",
    "samples": 4,  # This only matters if another override chooses the engine.
    "render.use_compositing": False,  # Workbench renders no passes for the compositor.
    "render.use_overwrite": True,
    "render.use_stamp": True,
    "render.use_stamp_frame": True,
    **{f"render.use_stamp_{name}": False for name in _OTHER_STAMPS},
}
# A draft saves PNG frames, because the job can make its video from those at any size.
_DRAFT_SETTINGS = {
    "format": "PNG", "image_file_extension": ".png", "shown_file": "", "in_one_piece": True,
}  # fmt: skip
Each = Mapping[str, Sequence[Any]]
"""The choices of a set. An axis in `AXES` maps to a list of names, or to `ALL`. Any other key is
the name of an override, and maps to the values to render."""


@dataclass(frozen=True)
class Combination:
    """One job of a set: a choice of scene, camera, view layer and variant.

    To evaluate its settings, use `folder_name` of the set's name as `jobname`.
    """

    labels: dict[str, str] = field(default_factory=dict)  # The keys are names from `AXES`.
    overrides: dict[str, Any] = field(default_factory=dict)
    settings: dict[str, Any] = field(default_factory=dict)  # The job type may lack some of these.
    folder: str = ""  # The job saves into this subfolder, unique within the set on every system.
    warning: str = ""
    submitted: datetime | None = None  # This local time is the same for all jobs of the set.

    def job_name(self, set_name: str) -> str:
        return " · ".join((set_name, *self.labels.values()))


def combinations(contents: Contents, each: Each, *, draft: bool = False) -> list[Combination]:
    """Return one combination for each job that the choices in `each` make. Raises `BadChoice`.

    A scene is combined only with the chosen cameras and view layers that it has. With `draft`,
    every combination is rendered as a draft.
    """
    names = _chosen("scene", each.get("scene", [contents["scene"]]), contents["scenes"])
    scenes = {name: contents["scenes"][name] for name in names}
    _chosen("camera", each.get("camera", ALL), [c for s in scenes.values() for c in s["cameras"]])
    layers = [layer for scene in scenes.values() for layer in scene["view_layers"]]
    _chosen("view layer", each.get("view_layer", ALL), layers)
    variants = parse_variants(contents["variants"]) if draft or "variant" in each else {}
    axes = [list(_axes(name, scene, each, variants, draft=draft)) for name, scene in scenes.items()]
    count = sum(math.prod(map(len, one)) for one in axes)
    check_count(count, BadChoice)
    common = Combination(settings={"in_one_piece": True} if count >= _MANY_IMAGES else {})
    found = [_joined((common, *parts)) for one in axes for parts in itertools.product(*one)]
    folders = distinct_folders([one.folder for one in found])
    return [replace(one, folder=folder) for one, folder in zip(found, folders, strict=True)]


def narrowed(each: Each, wanted: Sequence[Mapping[str, str]]) -> Each:
    """Reduce the choices of a set to the names that the `wanted` combinations need."""
    needed = {**each}
    for axis in each.keys() & AXES:
        labels = [one[axis] for one in wanted if axis in one]
        if axis != "variant":
            needed[axis] = labels
        # A variant's label may also list override values and "Draft", so names are searched in it.
        elif each[axis] != ALL:
            names = f", {', '.join(labels)}, ".lower()
            needed[axis] = [one for one in each[axis] if f", {one.lower()}, " in names]
    return needed


def check_count(count: int, error: Callable[..., Exception]) -> None:
    """Raise `error` if a set would have more than `MAX_COMBINATIONS` jobs."""
    if count > MAX_COMBINATIONS:
        remedy = f"Submit at most {MAX_COMBINATIONS} at once."
        raise error(f"These are {count:,} combinations.", remedy=remedy)


def _chosen(noun: str, wanted: Sequence[str], known: Collection[str]) -> list[str]:
    if not wanted:
        raise BadChoice(f"No {noun} is chosen.", "Choose at least one.")
    for name in () if wanted == ALL else wanted:
        if name not in known:
            listed = ", ".join(f"“{one}”" for one in dict.fromkeys(known)) or "none"
            raise BadChoice(f"There is no {noun} “{name}”.", f"There are: {listed}.")
    return list(dict.fromkeys(known if wanted == ALL else wanted))


def _axes(
    name: str, scene: SceneContents, each: Each, variants: Variants, *, draft: bool
) -> Iterator[list[Combination]]:
    """Yield a list of choices for each of the `AXES`. The later axis wins if overrides conflict."""

    def own(axis: str, known: Collection[str], every: Sequence[str]) -> list[str]:
        wanted = every if each[axis] == ALL else each[axis]
        if found := [one for one in dict.fromkeys(wanted) if one in known]:
            return found
        problem = f"The scene “{name}” has none of the chosen {axis.replace('_', ' ')}s."
        raise BadChoice(problem, f"It has: {', '.join(known) or 'none'}.")

    if "scene" in each:
        yield [Combination({"scene": name}, settings={"scene": name})]
    names = _variant_names(each["variant"], variants) if "variant" in each else []
    looks = [_variant(one, variants, scene) for one in names] or [Combination()]
    yield [_draft(one, variants, scene) for one in looks] if draft else looks
    if "camera" in each:
        cameras = own("camera", scene["cameras"], scene["cameras"])
        yield [Combination({"camera": one}, {"camera": one}) for one in cameras]
    if "view_layer" in each:
        used = [layer for layer, is_used in scene["view_layers"].items() if is_used]
        yield [_view_layer(one, scene) for one in own("view_layer", scene["view_layers"], used)]
    for key, values in each.items():
        if key not in AXES:
            # JSON turns a vector into a list. As a tuple, the vector keeps the same label.
            typed = (tuple(one) if isinstance(one, list) else one for one in values)
            yield [_value(key, one) for one in dict.fromkeys(typed)]


def _variant_names(wanted: Sequence[str], variants: Variants) -> list[str]:
    if wanted == ALL and not (wanted := [one for one in variants if one != DRAFT]):
        raise BadChoice("The file has no variants.", "Add some in Blender's panel.")
    wanted = [DRAFT if one == "draft" and one not in variants else one for one in wanted]
    return _chosen("variant", wanted, [*variants, DRAFT])


def _variant(name: str, variants: Variants, scene: SceneContents) -> Combination:
    if name in variants:
        return Combination({"variant": name}, variants[name])
    return _draft(Combination(), variants, scene)


def _draft(of: Combination, variants: Variants, scene: SceneContents) -> Combination:
    if DRAFT in variants:
        return _joined((of, _variant(DRAFT, variants, scene)))
    own = (one for key, one in of.overrides.items() if key.endswith(".resolution_percentage"))
    size = str(of.overrides.get("size", f"{next(own, scene['percentage'])}%"))
    half = {"size": re.sub(r"\d+", lambda number: str(max(1, int(number[0]) // 2)), size)}
    return _joined((of, Combination({"variant": DRAFT}, _DRAFT_OVERRIDES | half, _DRAFT_SETTINGS)))


def _view_layer(name: str, scene: SceneContents) -> Combination:
    overrides: dict[str, Any] = {"view_layers": name}
    # The override `view_layers` would split or trim this name.
    if "," in name or name != name.strip():
        overrides = {f"view_layers[{one!r}].use": one == name for one in scene["view_layers"]}
    warning = ""
    if set(scene["composed_layers"]) - {name}:
        warning = (
            f"The compositor needs {', '.join(f'“{one}”' for one in scene['composed_layers'])}, "
            "but each job renders only its own view layer: the others are empty in its pictures."
        )
    return Combination({"view_layer": name}, overrides, {"single_layer": ""}, warning=warning)


def _value(override: str, value: Any) -> Combination:
    block = named_data_block(value)
    label = block[1] if block else f"{override.rpartition('.')[2]}={value}"
    return Combination({"variant": label}, {override: value})


def _joined(parts: Sequence[Combination]) -> Combination:
    names = {axis: [one.labels[axis] for one in parts if axis in one.labels] for axis in AXES}
    overrides = {key: value for one in parts for key, value in one.overrides.items()}
    if names["camera"]:  # The camera is set first, as paths like camera.data.lens lead through it.
        overrides.pop("scene.camera", None)
        overrides = {"camera": ""} | overrides
    return Combination(
        labels={axis: ", ".join(some) for axis, some in names.items() if some},
        overrides=overrides,
        settings={key: value for one in parts for key, value in one.settings.items()},
        folder="_".join(itertools.chain(*names.values())),
        warning="".join(one.warning for one in parts),
    )


def folder_name(name: str) -> str:
    """Replace the characters that a system or Blender treats specially in a folder's name."""
    return re.sub(_NOT_IN_FOLDERS, "_", name[:_MAX_FOLDER_CHARS]) or "_"


def distinct_folders(names: Sequence[str]) -> list[str]:
    """Return a different folder name for each name, even on disks that ignore case."""
    folders: dict[str, str] = {}
    for name in map(folder_name, names):
        folder, number = name, 1
        while (key := unicodedata.normalize("NFKD", folder.upper()).casefold()) in folders:
            number += 1
            folder = f"{name}-{number}"
        folders[key] = folder
    return list(folders.values())


def download_folders(
    labels: Sequence[Mapping[str, str]], settings: Sequence[Mapping[str, Any]]
) -> list[str]:
    """Return a download subfolder for each job of a set; all "" if their results cannot clash."""
    paths = [str(one.get("render_output_path", "")) for one in settings]
    if all(one.get(ONE_FOLDER) for one in settings):
        own = {path.casefold() for path in paths}
    else:
        own = {path.rpartition("/")[0].casefold() for path in paths} - {""}
    # Jobs of different .blend files always get subfolders, as their File Output nodes may save into
    # the same folder.
    if len(own) == len(paths) and not any("file" in one for one in labels):
        return [""] * len(paths)
    return distinct_folders([" ".join(one.values()) or "job" for one in labels])


def placed(settings: Mapping[str, Any], one: Combination) -> dict[str, Any]:
    """Change a job's settings so that its results do not clash with other jobs of its set.

    The job gets its own subfolder. With `ONE_FOLDER`, its image gets its own name instead.
    """
    changed = in_subfolder(settings, one.folder)
    if settings.get(ONE_FOLDER) and one.submitted:
        time = f"{one.submitted:%Y-%m-%d_%H%M%S}"
        path = Path(settings["render_output_path"].replace("{timestamp}", time))
        changed["render_output_path"] = str(path.with_name(f"{one.folder}_{path.name}"))
    return changed


def in_subfolder(settings: Mapping[str, Any], folder: str) -> dict[str, Any]:
    """Return all settings of a job, changed so that it saves every file in a folder of this name.

    `settings` must be evaluated already. If the job saves at the scene's own output path, they must
    include the settings for that.
    """
    changed = dict(settings)
    video = settings.get("video_folder") or ""
    if path := settings.get("render_output_path"):
        changed["render_output_path"] = _inserted(folder, path, [video])
    if video:
        changed["video_folder"] = str(Path(video, folder))
    if "output_rules" in settings:
        # Workers give File Output nodes and scripts the subfolder that the rule `camera` names.
        rules = dict(parse_qsl(settings["output_rules"])) | {"camera": folder}
        if "root" in rules:
            # Otherwise a script that sets the output path would give all jobs the same path.
            rules["fixed"] = "set"
        if "template" in rules:
            rules["template"] = _inserted(folder, rules["template"])
        changed["output_rules"] = urlencode(rules)
    if files := settings.get("other_files"):
        parents = [place for _, place in parse_qsl(settings.get("node_folders", ""))]
        if video:
            parents.append(Path(video).relative_to(settings["render_output_root"]).as_posix())
        moved = (_inserted(folder, one, parents) for one in files.split("\n"))
        changed["other_files"] = "\n".join(moved)
    if files := settings.get("frame_files"):
        lines = (line.split(" ", 1) for line in files.split("\n"))
        changed["frame_files"] = "\n".join(f"{at} {_inserted(folder, one)}" for at, one in lines)
    return changed


def _inserted(folder: str, path: str, parents: Sequence[str] = ()) -> str:
    """Insert a folder into a path.

    It goes below the longest of `parents` that contains the path. Without such a parent, it goes
    above the name with `{timestamp}`, or else above the last name.
    """
    ends = [len(one) for one in parents if one and path.startswith((f"{one}/", f"{one}\\"))]
    if "." in parents:  # The parent "." is the start of a relative path.
        ends.append(-1)
    start = path.partition("{timestamp}")[0]
    at = max(ends or (start.rfind("/"), start.rfind("\\")))
    return f"{folder}/{path}" if at < 0 else f"{path[: at + 1]}{folder}{path[at:]}"
