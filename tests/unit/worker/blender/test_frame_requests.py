"""Which command lines an open Blender can serve, and how they are split."""

import pytest

from flamenco_p2p.worker.commands.blender import FrameRequest, only_sets_up, split_frame_request

KEEP_EXISTING = (
    "import bpy; r = bpy.context.scene.render; r.use_file_extension = True; "
    "r.use_overwrite = False; r.use_placeholder = False"
)
STOCK = (
    *("--scene", "Shot", "--python-expr", KEEP_EXISTING, "--render-output", "/out/######"),
    *("--render-format", "PNG", "--render-frame", "4..6"),
)


def test_the_command_line_of_the_stock_job_type_is_split() -> None:
    setup = ("--scene", "Shot", "--python-expr", KEEP_EXISTING, "--render-format", "PNG")
    expected = FrameRequest(setup, "/out/######", (4, 5, 6))
    assert split_frame_request(["-b", "-y"], STOCK) == expected


def test_options_for_cycles_stay_behind_the_other_arguments() -> None:
    request = split_frame_request([], [*STOCK, "--", "--cycles-device", "OPTIX"])
    assert request is not None
    assert request.script_args == ("--", "--cycles-device", "OPTIX")


@pytest.mark.parametrize(
    ("before", "args"),
    [
        ([], ["-o", "/out/#", "-a"]),
        ([], ["-o", "/out/#", "-f", "1", "-f", "2"]),
        ([], ["-o", "/out/#", "-f", "+1"]),
        ([], ["-o", "/out/#", "-f", "1", "-F", "PNG"]),
        ([], ["-f", "1"]),
        ([], ["-o", "//out/#", "-f", "1"]),
        ([], ["-o", "/out/#", "-S", "Other", "-f", "1"]),
        ([], ["-o", "/out/#", "--python", "/studio/setup.py", "-f", "1"]),
        ([], ["-o", "/out/#", "-f", "1", "--", "--shot", "12"]),
        (["--unknown"], ["-o", "/out/#", "-f", "1"]),
        (["--python-text", "setup"], ["-o", "/out/#", "-f", "1"]),
        ([], []),
    ],
)
def test_other_command_lines_need_a_blender_of_their_own(
    before: list[str], args: list[str]
) -> None:
    assert split_frame_request(before, args) is None


@pytest.mark.parametrize(
    "code",
    [
        KEEP_EXISTING,
        "import bpy\nfor s in bpy.data.scenes:\n    s.render.resolution_percentage = 50",
        "import bpy; bpy.context.preferences.addons['cycles'].preferences.get_devices()",
    ],
)
def test_scripts_that_set_properties_only_set_up(code: str) -> None:
    assert only_sets_up(code)


@pytest.mark.parametrize(
    "code",
    [
        "import bpy; bpy.app.handlers.frame_change_pre.append(print)",
        "import bpy; bpy.ops.render.render(write_still=True)",
        "import studio_tools",
        "from os import system",
        "def f(): pass",
        "f = lambda scene: None",
        "import bpy; bpy.context.scene.frame_set(7)",
        "import bpy; bpy.context.scene.render.filepath += '_left'",
        "exec('pass')",
        "no python",
        "\0",
    ],
)
def test_scripts_with_later_effects_are_recognized(code: str) -> None:
    assert not only_sets_up(code)
