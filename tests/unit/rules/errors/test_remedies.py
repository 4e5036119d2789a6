"""Remedies fit the error, whatever the files are called."""

from __future__ import annotations

import pytest

from flamenco_p2p.rules.errors import add_memory_use, needs_new_file, normalize_message, remedy_for

NEWER = "Blender cannot read /s/a.blend: it is damaged, or was saved by a newer Blender than this."


@pytest.mark.parametrize(
    ("message", "helps"),
    [
        ("write error: No space left on device", "disk"),
        ("Blender said it saved /out/7.exr, but the file is incomplete: disk full?", "disk"),
        (NEWER, "install the Blender"),
        ("Blender cannot read /s/a.blend: it is not there, or cannot be opened.", "pack it into"),
        ("[Errno 2] No such file or directory: '/gpu/cuda/7.png'", "pack it into"),
        ('cannot start "/opt/blender": no such file or directory on this machine', "variable"),
        ("Blender ran out of memory: its graphics card is too small for the scene.", "more memory"),
        ("CUDA error 700: illegal address", "graphics driver"),
        ("HIP error: invalid device function", "graphics driver"),
        ("[Errno 13] Permission denied: '/out/0007.png'", "let the user read"),
        ("It stalled: no progress for 20 minutes, after 1 of 4 steps", "its log"),
        ("It ran for 2 hours, longer than the limit of 1 hour", "fewer samples"),
        ("the ship sank", ""),
        ("", ""),
    ],
)
def test_common_errors_have_a_fitting_remedy(message: str, helps: str) -> None:
    found = remedy_for(normalize_message(message))
    assert helps in found if helps else found == ""


def test_memory_use_is_added_only_if_memory_ran_out() -> None:
    why = "Blender was ended from outside, most likely because the machine ran out of memory."
    numbers = "It used up to 7.50 GB of memory; its machine has 8.00 GB."
    assert add_memory_use(why, 7_500_000_000, 8 * 10**9) == f"{why} {numbers}"
    assert "what ends Blender" in remedy_for(add_memory_use(why, 900_000_000, 25 * 10**9))
    at_frame = add_memory_use(f"{why} (at frame 7)", 7_500_000_000, 8 * 10**9)
    assert at_frame == f"{why} {numbers} (at frame 7)"
    assert add_memory_use(why, 0, 8 * 10**9) == why
    assert (
        add_memory_use("The scene has no camera.", 10**9, 8 * 10**9) == "The scene has no camera."
    )


def test_trying_again_does_not_help_if_the_file_itself_is_wrong() -> None:
    assert needs_new_file("The scene has no camera.")
    assert "submit the job again" in remedy_for("The scene has no camera.")
    assert not needs_new_file("write error: No space left on device")
    assert not needs_new_file("the ship sank")
