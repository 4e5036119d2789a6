"""Make the commands that a worker gets from those that the job type wrote.

People change the commands with overrides, and with the variable `blenderArgs`
(`rules/settings/variables`). In an open farm, anybody on the network may do both. In a locked farm,
overrides need the role *submit*, and variables the role *everything*.

Besides this, only the worker changes Blender's command line: `worker/tasks` fills in the folders
and says what to render, `worker/commands` adds device, add-ons and scripts and limits Blender's
rights, and `worker/blender` splits the line for a Blender that stays open.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import chain, pairwise
from typing import Any, Final

import msgspec

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.protocol.pictures import OWN_COLOURS_KEY
from flamenco_p2p.farm.jobs import Overrides, OverrideValue
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.frames.blender_arguments import render_commands_of_task
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.rules.frames.overrides import override_script
from flamenco_p2p.rules.settings.variables import VariableTable

# A video command gets the script of the overrides in this parameter.
SCRIPT_PARAMETER: Final = "overrides"
# A test frame that measures time for a deadline has its reduced sample count in this parameter.
PROBE_PARAMETER: Final = "probeSamples"
# This flag keeps a machine's own colour configuration from a job in a shared folder.
USUAL_COLOURS_PARAMETER: Final = "usualColours"
# A job in a shared folder names its artist's texture cache in this setting, if it needs that one.
TEXTURE_CACHE_SETTING: Final = "texture_cache"
TEXTURE_CACHE_PARAMETER: Final = "textureCache"
_CHOSEN_SCENE: Final = "bpy.context.window.scene = "

VIDEO_COMMAND: Final = "frames-to-video"
PATHS_PARAMETER: Final = "renderedPaths"
FRAMES_PARAMETER: Final = "renderedFrames"
RENDERED_BY_PARAMETER: Final = "renderedBy"
IS_PREVIEW_PARAMETER: Final = "isPreview"
IS_FINAL_PARAMETER: Final = "isFinal"
# A preview's name ends with a frame number, so it never equals a final video's name.
FINAL_SUFFIX: Final = "-final"


def has_braces_in_path(commands: bytes) -> bool:
    """Return whether a path in these commands has a brace, which is rare.

    Only then does `commands_for_worker` need the job's name, to tell it from a variable.
    """
    return re.search(rb'[/\\]"?[^"/\\]*\{\w', commands) is not None


def commands_for_worker(
    commands: bytes,
    overrides: Overrides,
    variables: VariableTable,
    platform: str,
    job_name: str = "",
) -> bytes:
    if not overrides and b"{" not in commands.replace(b'{"', b""):
        return commands  # There are no variables, as every brace starts a JSON object.
    changed = apply_overrides(msgspec.json.decode(commands), overrides)
    for command in changed:
        if isinstance(parameters := command["parameters"], dict):
            command["parameters"] = variables.expand_parameters(
                parameters, platform=platform, job_name=job_name
            )
    return msgspec.json.encode(changed)


def with_surroundings(commands: bytes, settings: bytes) -> bytes:
    """Tell Blender's commands what a job's settings show of its colours and its texture cache."""
    values = msgspec.json.decode(settings)
    added: dict[str, object] = {}
    if isinstance(view := values.get("view_settings"), str) and OWN_COLOURS_KEY not in view:
        added[USUAL_COLOURS_PARAMETER] = True
    if isinstance(cache := values.get(TEXTURE_CACHE_SETTING), str):
        added[TEXTURE_CACHE_PARAMETER] = cache
    if not added:
        return commands
    parsed = msgspec.json.decode(commands)
    for one in parsed:
        if one["name"] in ("blender-render", VIDEO_COMMAND) and isinstance(one["parameters"], dict):
            one["parameters"] |= added
    return msgspec.json.encode(parsed)


def apply_overrides(
    commands: Sequence[Mapping[str, Any]], overrides: Mapping[str, OverrideValue]
) -> list[dict[str, Any]]:
    """Return a task's commands, changed so that Blender applies the job's overrides."""
    changed = [dict(command) for command in commands]
    for command in changed:
        parameters = command.get("parameters")
        if command.get("name") == "blender-render" and isinstance(parameters, dict):
            args = parameters.get("args")
            # The task's own sample count goes to the end of the overrides, as the last one wins.
            if samples := parameters.get(PROBE_PARAMETER):
                overrides = {k: v for k, v in overrides.items() if k != "samples"}
                overrides["samples"] = samples
            if overrides and parameters.get("blendfile") and isinstance(args, list):
                command["parameters"] = parameters | {"args": _with_script(args, overrides)}
        elif command.get("name") == VIDEO_COMMAND and isinstance(parameters, dict) and overrides:
            command["parameters"] = parameters | {SCRIPT_PARAMETER: override_script(overrides)}
    return changed


def _with_script(args: Sequence[Any], overrides: Mapping[str, OverrideValue]) -> list[Any]:
    """Return Blender's arguments with the script that applies the overrides.

    The script comes after the choice of the scene, so that it changes that scene.
    """
    scenes = [
        at + 1
        for at, (option, value) in enumerate(pairwise(map(str, args)), 1)
        if option in ("-S", "--scene") or (option == "--python-expr" and _CHOSEN_SCENE in value)
    ]
    at = scenes[0] if scenes else 0
    # Without an exit code, Blender would render even after an error in the script.
    script = ["--python-exit-code", "1", "--python-expr", override_script(overrides)]
    return [*args[:at], *script, "--python-exit-code", "0", *args[at:]]


def makes_video(commands: bytes) -> bool:
    return f'"{VIDEO_COMMAND}"'.encode() in commands


def is_automatic_preview(role: TaskRole, commands: bytes) -> bool:
    """Return whether a task only makes a preview video that nobody requested."""
    if role is not TaskRole.PREVIEW or not makes_video(commands):
        return False
    parsed = msgspec.json.decode(commands)
    return all(
        one["name"] == VIDEO_COMMAND and one["parameters"].get(IS_PREVIEW_PARAMETER, True)
        for one in parsed
    )


def add_rendered_frames(
    role: TaskRole, commands: bytes, dependency_commands: Iterable[bytes], settings: bytes = b"{}"
) -> bytes:
    """Return a video task's commands, with the frames of the tasks on which it depends added.

    Job types only name the folder, which may also have frames of other jobs, earlier attempts, the
    other eye and other passes. A video is also marked if it is only a preview: a job that has its
    frames is complete without that.

    Two of the added lists belong together, item by item: Blender's output path, such as
    `/shot/######`, and the frames that were rendered to it. The third has the Blender, its
    arguments, the file and the scene. `settings` are the job's, and name the frames that it began
    with.
    """
    frames: dict[str, set[int]] = {}
    rendered_by: list[str] = []
    for render in chain.from_iterable(map(render_commands_of_task, dependency_commands)):
        options = render.command.options
        if (output := options.get("output")) and render.command.frames:
            frames.setdefault(output, set()).update(render.command.frames)
            rendered_by = rendered_by or [*render[1:], options.get("scene", "")]
    parsed = msgspec.json.decode(commands)
    for command in parsed:
        if command["name"] == VIDEO_COMMAND and isinstance(command["parameters"], dict):
            command["parameters"] = {
                IS_PREVIEW_PARAMETER: bool(frames) and role is TaskRole.PREVIEW,
                PATHS_PARAMETER: list(frames),
                FRAMES_PARAMETER: [format_frames(path_frames) for path_frames in frames.values()],
                RENDERED_BY_PARAMETER: rendered_by,
            } | command["parameters"]
            # Another job type may lack these settings or parameters; its video keeps its name.
            with suppress(Refused, KeyError):
                _widen_name(command["parameters"], settings, chain(*frames.values()))
    return msgspec.json.encode(parsed)


def _widen_name(video: dict[str, Any], settings: bytes, rendered: Iterable[int]) -> None:
    """If a video's name has the submitted frame range, widen that to include added frames."""
    lists = msgspec.json.decode(settings)["frames"], video.get("skippedFrames")
    submitted = parse_frames(",".join(map(str, filter(None, lists))))
    old, new = (
        "".join(f"-{end}" for end in sorted({min(frames), max(frames)}))
        for frames in (submitted, [*submitted, *rendered])
    )
    video["outputFile"] = re.sub(
        rf"{old}(?=({FINAL_SUFFIX})?\.\w+$)", new, str(video["outputFile"])
    )
