"""Everything that can be called on Blender's command line, through `loader.call_arguments`.

The node imports this module for the names and types, and has no `bpy`. So each function imports
what it needs, which also keeps Blender from loading the rest. Arguments must be literals.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path


def run_as_program(words: list[str]) -> None:
    """Do what `blender` does with these arguments, in a Python that has `bpy`."""
    from .rendering import command_line

    command_line.run_as_program(words)


def use_profile(description: str) -> None:
    """Enable the artist's add-ons that a JSON file describes."""
    from .rendering import artist_profile

    artist_profile.use_profile(description)


def prepare_blender(checkout: str) -> None:
    """Prepare Blender for a render, before it opens the file."""
    from .rendering import scene_settings

    scene_settings.prepare_blender(checkout)


def prepare_scenes(shown_file: str, checkout: str, cache: str = "", *, has_output: bool) -> None:
    """Prepare the scenes of the open file for a render."""
    from .rendering import scene_settings

    scene_settings.prepare_scenes(shown_file, checkout, cache, has_output=has_output)


def set_format(name: str) -> None:
    """Set the format of frames, by any name that Blender has for it."""
    from .rendering import scene_settings

    scene_settings.set_format(name)


def escape_output_path() -> None:
    """Keep Blender from reading the braces in the output path as a template."""
    from .rendering import scene_settings

    scene_settings.escape_output_path()


def hold_overrides(script: str) -> None:
    """Set a job's overrides for all frames."""
    from .overrides import enforcement

    enforcement.hold(script)


def follow_outputs(
    outputs: str, node_folders: str = "", checkout: str = "", rules: str = ""
) -> None:
    """Lead the files of all further renders into the folder `outputs`."""
    from .outputs import render_outputs

    render_outputs.follow_outputs(outputs, node_folders, checkout, rules)


def guard_shared_files() -> None:
    """Keep scripts from overwriting people's files; for a shared file, before it is opened."""
    from .scripts.script_files import watched_files

    watched_files().guard_shared_files()


def stage_outputs(name: str, outdated: Sequence[str], job: str) -> None:
    """Let a Blender that ends after its frames save through staging folders."""
    from .outputs import staged_paths
    from .scripts.script_files import watched_files

    staged_paths.stage_outputs(name, outdated, job=job)
    watched_files().is_on = True  # the job's own scripts may follow


def serve_frames() -> None:
    """Render frames of the open file on request; see `protocol/frames`."""
    from .rendering import frame_server

    frame_server.serve()


def serve_frames_without_file() -> None:
    """Render frames on request, of the file that the first request names."""
    from .rendering import frame_server

    frame_server.serve_without_file()


def list_devices(types: str, features: str) -> None:
    """Print what this Blender can render with; see `protocol/devices`."""
    from .devices import device_list

    device_list.list_devices(types, features)


def list_drawing_setup() -> None:
    """Print how this Blender draws by its preferences; see `protocol/devices`."""
    from .devices import drawing_setup

    drawing_setup.list_drawing_setup()


def use_best_device(
    types: str, names: str, processor_allowed: str, number: str = "", processor_denoises: str = ""
) -> None:
    """Render the scenes that are set to GPU with the best graphics cards."""
    from .devices import device_choice

    device_choice.use_best_device(types, names, processor_allowed, number, processor_denoises)


def convert_picture(folder: str) -> None:
    """Save one pass of an image as a PNG; see `protocol/pictures`."""
    from .pictures import conversion

    conversion.convert(Path(folder))


def compare_pictures(pairs_file: str) -> None:
    """Print `lines.SAME_PICTURES` if all pairs of paths in a JSON file look the same."""
    from .check import comparison

    comparison.answer(Path(pairs_file))


def run_video_request(request_path: str) -> None:
    """Make a video, or its pictures and sound; see `protocol/videos`."""
    from .video import video_rendering

    video_rendering.run_video_request(request_path)


def serve_segments() -> None:
    """Encode segments of previews on request; see `protocol/videos`."""
    from .video import segments

    segments.serve()


def answer_questions(answer_path: str) -> None:
    """Answer the questions of a submission; see `protocol/scenes`."""
    from .submission import scene_questions

    scene_questions.answer_questions(answer_path)


def write_profile(answer_path: str) -> None:
    """Name the scene's add-ons and texture cache. Blender must have the artist's preferences."""
    from .submission import scene_questions

    scene_questions.write_profile(answer_path)


def write_shot_keys(request_path: str) -> None:
    """Wait for a request, make keys of its frames, and end; see `protocol/shot_keys`."""
    from .submission import shot_keys

    shot_keys.answer_and_end(request_path)


def save_packed_copy(path: str) -> None:
    """Save a copy of the open file that contains its textures and libraries."""
    from .submission import packed_copy

    packed_copy.save_packed_copy(path)


def change_addon(archive: str, name: str) -> None:
    """Install the add-on from an archive; without an archive, remove it."""
    from . import addon_installation

    addon_installation.change_addon(archive, name)
