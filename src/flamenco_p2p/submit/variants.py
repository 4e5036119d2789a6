"""Variants, and the combinations of scenes, cameras, view layers and variants that become jobs.

A variant is a named set of overrides (`rules/frames/overrides`).

The add-on contains a copy of this file, so it uses only the standard library of Python 3.10.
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

from flamenco_p2p.in_blender.protocol.scenes import Contents, SceneContents
from flamenco_p2p.in_blender.submission.stored_variants import (
    BadChoice,
    Variants,
    named_data_block,
    parse_variants,
)

DRAFT = "Draft"  # every file has this variant; one of its own with this name replaces it
ALL = "all"
ONE_FOLDER = "one_folder"  # a setting of stills
AXES = ("scene", "camera", "view_layer", "variant")
MAX_COMBINATIONS = 200

_MANY_IMAGES = 8  # they keep the machines busy, so sharing each one would only cost time
_MAX_FOLDER_CHARS = 60
_NOT_IN_FOLDERS = r'(?i)[\x00-\x1f<>:"/\\|?*#%{}]|^[. ]|[. ]$|^(?=(con|prn|aux|nul|com\d|lpt\d)\b)'
_OTHER_STAMPS = ("date", "time", "render_time", "camera", "scene", "filename")  # on by default
_DRAFT_OVERRIDES = {
    "engine": "workbench",
    "samples": 4,  # if another override chooses the engine
    "render.use_compositing": False,  # Workbench has no passes
    "render.use_overwrite": True,
    "render.use_stamp": True,
    "render.use_stamp_frame": True,
    **{f"render.use_stamp_{name}": False for name in _OTHER_STAMPS},
}
# From such frames, the job makes its video whatever their size.
_DRAFT_SETTINGS = {
    "format": "PNG", "image_file_extension": ".png", "shown_file": "", "in_one_piece": True,
}  # fmt: skip
Each = Mapping[str, Sequence[Any]]
"""By one of `AXES`, a list of names, or `ALL` instead of the list; by an override, its values."""


@dataclass(frozen=True)
class Combination:
    """One job of a set. Evaluate its settings with `folder_name(the set's name)` as `jobname`."""

    labels: dict[str, str] = field(default_factory=dict)  # by axis
    overrides: dict[str, Any] = field(default_factory=dict)
    settings: dict[str, Any] = field(default_factory=dict)  # its job type may lack some
    folder: str = ""  # for `in_subfolder`; it differs from all others of the set, on every system
    warning: str = ""
    submitted: datetime | None = None  # local; the same for the whole set

    def job_name(self, set_name: str) -> str:
        return " · ".join((set_name, *self.labels.values()))


def combinations(contents: Contents, each: Each, *, draft: bool = False) -> list[Combination]:
    """Return all combinations. `draft`: each of them as a draft. Raises `BadChoice`.

    Each scene is combined with those of the named cameras and view layers that it has.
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
    """Return the choices without the names that none of these labels needs."""
    needed = {**each}
    for axis in each.keys() & AXES:
        labels = [one[axis] for one in wanted if axis in one]
        if axis != "variant":
            needed[axis] = labels
        elif each[axis] != ALL:  # its label may name values and the draft, too
            names = f", {', '.join(labels)}, ".lower()
            needed[axis] = [one for one in each[axis] if f", {one.lower()}, " in names]
    return needed


def check_count(count: int, error: Callable[..., Exception]) -> None:
    """Raise the caller's kind of `error` if these are too many combinations."""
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
    """Yield the choices on each axis. The overrides of later ones win."""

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
            # A vector is a list once it has been JSON, and must keep its label.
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
    if "," in name or name != name.strip():  # that override would read a list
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
    if names["camera"]:  # first, as paths such as camera.data.lens lead through it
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
    """Return a name without the signs that have a meaning in paths, for a system or for Blender."""
    return re.sub(_NOT_IN_FOLDERS, "_", name[:_MAX_FOLDER_CHARS]) or "_"


def distinct_folders(names: Sequence[str]) -> list[str]:
    """Return a folder for each name. They differ even on disks that ignore case."""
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
    """Return a folder for each job of a set; "" if their results are in different ones anyway."""
    paths = [str(one.get("render_output_path", "")) for one in settings]
    if all(one.get(ONE_FOLDER) for one in settings):
        own = {path.casefold() for path in paths}
    else:
        own = {path.rpartition("/")[0].casefold() for path in paths} - {""}
    # Different files may have the same folder for their passes.
    if len(own) == len(paths) and not any("file" in one for one in labels):
        return [""] * len(paths)
    return distinct_folders([" ".join(one.values()) or "job" for one in labels])


def placed(settings: Mapping[str, Any], one: Combination) -> dict[str, Any]:
    """Return a job's evaluated settings with its own folder, or with its own name in the set's."""
    changed = in_subfolder(settings, one.folder)
    if settings.get(ONE_FOLDER) and one.submitted:
        time = f"{one.submitted:%Y-%m-%d_%H%M%S}"
        path = Path(settings["render_output_path"].replace("{timestamp}", time))
        changed["render_output_path"] = str(path.with_name(f"{one.folder}_{path.name}"))
    return changed


def in_subfolder(settings: Mapping[str, Any], folder: str) -> dict[str, Any]:
    """Return all settings of a job, changed so that it saves every file in a folder of this name.

    `settings`: evaluated, and with those of the scene's own output if the job saves there.
    """
    changed = dict(settings)
    video = settings.get("video_folder") or ""
    if path := settings.get("render_output_path"):
        changed["render_output_path"] = _inserted(folder, path, [video])
    if video:
        changed["video_folder"] = str(Path(video, folder))
    if "output_rules" in settings:
        # `camera` is the workers' name for the subfolder of File Output nodes and scripts.
        rules = dict(parse_qsl(settings["output_rules"])) | {"camera": folder}
        if "root" in rules:
            rules["fixed"] = "set"  # a script would give the frames of all jobs the same path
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
    """Put a folder into a path: below one of `parents`, or else above its time or its last name."""
    ends = [len(one) for one in parents if one and path.startswith((f"{one}/", f"{one}\\"))]
    if "." in parents:  # the start of a relative path
        ends.append(-1)
    start = path.partition("{timestamp}")[0]
    at = max(ends or (start.rfind("/"), start.rfind("\\")))
    return f"{folder}/{path}" if at < 0 else f"{path[: at + 1]}{folder}{path[at:]}"
