"""Which lane has which tests. Each test belongs to the lane with the longest place that fits."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from tests.integration.windows import selection


@dataclass(frozen=True)
class Lane:
    """Folders, files or single tests, and the Debian package of each program that they start."""

    places: tuple[str, ...]
    packages: dict[str, str] = field(default_factory=dict)


_OWN_NETWORK = {"ip": "iproute2"}
_CHROMIUM = {"chromium-headless-shell": "chromium-headless-shell"}
_RENDERING = {"blender": "blender", "ffmpeg": "ffmpeg", **_OWN_NETWORK}
_SCREEN = {"Xvfb": "xvfb", "xauth": "xauth"}

REAL_CASES = (
    "tests/integration/page/test_one_job.py::test_the_player_is_controlled_with_keys",
    "tests/integration/farm/test_demo.py",
    "tests/integration/addon/blender/test_in_blender.py::test_in_blender"
    "[embedded-test_frames_arrive_in_the_folder_of_the_scene]",
)
_QUICK = (
    "tests/simulation/farm", "tests/simulation/consensus", "tests/simulation/explorer", "tests/unit",
    "tests/unit/in_blender", "tests/unit/jobtypes", "tests/unit/addon",
)  # fmt: skip
# Windows runs the tests that are known to pass there, as the lane `windows` runs them under Wine.
_QUICK_HERE = {"linux": (*REAL_CASES, *_QUICK), "win32": selection.ALL}.get(sys.platform, _QUICK)

# Long files first, so that all cores are busy until the end.
LANES = {
    "page": Lane(
        ("tests/integration/page",), {**_CHROMIUM, "firefox-esr": "firefox-esr", **_RENDERING, **_SCREEN}
    ),
    "addon": Lane(("tests/integration/addon/blender", "tests/integration/addon/farm"), {**_RENDERING, **_SCREEN}),
    "farm": Lane(
        ("tests/integration/farm",),
        {"mosquitto": "mosquitto", "nginx": "nginx", "dbus-daemon": "dbus-daemon",
         "strip": "binutils", **_RENDERING, **_SCREEN},
    ),
    "render": Lane(
        ("tests/integration/render/in_blender", "tests/integration/render/worker", "tests/integration/render/commands",
         "tests/integration/render/worker/test_task_run.py", "tests/integration/render/worker/test_programs.py",
         "tests/integration/render/submit/test_job_settings.py", "tests/integration/render/submit/test_device_need.py",
         "tests/integration/render/submit/test_field_names.py",
         "tests/integration/render/submit/test_fingerprint.py",
         "tests/integration/render/submit/test_simulation_kinds.py",
         "tests/integration/render/submit/test_simulation_zones.py"),
        _RENDERING,
    ),
    "network": Lane(
        ("tests/integration/network",),
        {"nft": "nftables", "munged": "munge", "sbatch": "slurm-client", "slurmctld": "slurmctld",
         "slurmd": "slurmd", "wget": "wget", "strip": "binutils", **_RENDERING},
    ),
    "quick": Lane(
        _QUICK_HERE, {"gio": "libglib2.0-bin", "openssl": "openssl", **_CHROMIUM, **_OWN_NETWORK},
    ),
}  # fmt: skip

ON_EACH_WHEEL = (
    "tests/integration/addon/blender/test_in_blender.py",
    "tests/integration/farm/test_all_paths_are_known.py",
    "tests/integration/farm/test_one_image.py::test_ranges_that_overlap_or_lack_end_as_blenders_own_files",
    "tests/integration/farm/test_random_scenes.py",
    "tests/integration/farm/test_same_frames.py",
    "tests/integration/farm/test_scene_dependencies.py",
    "tests/integration/farm/test_script_reads.py::test_a_file_that_nodes_do_not_find_is_named",
    "tests/integration/farm/test_script_reads.py::test_nodes_of_a_baked_file_import_what_they_did_before",
    "tests/integration/farm/test_whole_projects.py",
    "tests/integration/render/in_blender/test_path_templates.py",
    "tests/integration/render/submit/test_simulation_kinds.py",
    "tests/integration/render/submit/test_field_names.py",
    "tests/integration/render/submit/test_simulation_zones.py",
    "tests/integration/render/in_blender/test_embedded_blender.py::test_arguments_are_executed_in_order",
    "tests/integration/render/in_blender/test_file_output_nodes.py",
    "tests/integration/render/in_blender/test_holds.py",
    "tests/integration/render/in_blender/test_judged_settings.py",
    "tests/integration/render/in_blender/test_loader.py",
    "tests/integration/render/in_blender/test_looks.py",
    "tests/integration/render/in_blender/test_motion_times.py",
    "tests/integration/render/in_blender/test_render_devices.py::test_a_scene_set_to_gpu_gets_the_best_cards[embedded]",
    "tests/integration/render/in_blender/test_render_devices.py::test_denoising_by_the_processor_is_timed_beside_a_card",
    "tests/integration/render/in_blender/test_render_devices.py::test_the_processor_denoises_a_file_once_the_cards_memory_was_too_small",
    "tests/integration/render/in_blender/test_script_reads.py",
    "tests/integration/render/in_blender/test_used_addons.py",
    "tests/integration/render/in_blender/test_viewport.py",
    "tests/integration/render/worker/test_blinded_keys.py::test_miniatures_leave_no_trace",
    "tests/integration/render/worker/test_held_frames.py::test_copies_are_the_files_of_a_render",
    "tests/integration/render/worker/test_held_overrides.py::test_frames_look_as_if_the_artist_had_changed_the_file[embedded-noded]",
    "tests/integration/render/worker/test_held_frames.py::test_the_search_for_holds_leaves_persistent_data_alone",
    "tests/integration/render/worker/test_open_animation.py",
    "tests/integration/render/worker/test_same_as_blender.py",
    "tests/integration/render/worker/test_shared_folder.py",
    "tests/integration/render/worker/test_untouched_scene.py",
    "tests/integration/render/commands/test_blender_video.py",
)
"""Repeated with each of today's wheels, besides the tests with the mark `bpy`."""

IN_THE_PROGRAM = (
    "tests/integration/addon/blender/test_in_a_window.py",
    "tests/integration/addon/blender/test_in_blender.py",
    "tests/integration/addon/blender/test_studio_panels.py",
    "tests/integration/render/in_blender/test_used_addons.py",
    "tests/integration/render/in_blender/test_viewport.py",
    # These need no drawing, at which this program sometimes aborts.
    "tests/integration/render/worker/test_open_animation.py::test_frames_in_a_row_cost_what_they_cost_blender_alone[installed-cycles]",
    "tests/integration/render/worker/test_open_animation.py::test_frames_are_the_same_in_any_order"
    "[installed-cycles persistent script]",
    "tests/integration/render/commands/test_blender_video.py::test_the_sound_has_the_samples_of_blenders_own_video",
)
"""Repeated with today's real program, besides the tests with the mark `real_blender`."""


def lane_of(test: str) -> str | None:
    """Return the lane of a test's id, or of a file; None if no lane has it."""
    fitting = [
        (len(place), name)
        for name, lane in LANES.items()
        for place in lane.places
        if is_in(test, place)
    ]
    return max(fitting)[1] if fitting else None


def is_in(test: str, place: str) -> bool:
    """Return whether a folder, a file or a function with parameters has this test."""
    return test == place or test.startswith((f"{place}/", f"{place}::", f"{place}["))


def to_collect(places: Iterable[str]) -> list[str]:
    """Return the folders and files that have these places, each test only once."""
    paths = dict.fromkeys(place.partition("::")[0] for place in places)
    return [path for path in paths if not any(path.startswith(f"{one}/") for one in paths)]


def lanes_outside(paths: Sequence[str]) -> dict[str, list[str]]:
    """Return the lanes that have no test below these paths, each with its places."""
    return {
        name: [*lane.places]
        for name, lane in LANES.items()
        if not any(is_in(place, path) for place in lane.places for path in paths)
    }
