"""Remedies fit the error, whatever the files are called."""

import pytest

from flamenco_p2p.common.notices import Notice, errors, said
from flamenco_p2p.rules.errors import add_memory_use, join_errors, needs_new_file, remedy_for
from flamenco_p2p.rules.released_sentences import read_error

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
    found = remedy_for(read_error(message))
    assert helps in found if helps else found == ""


def test_memory_use_is_added_only_if_memory_ran_out() -> None:
    def codes(code: str, used: int, installed: int) -> list[str]:
        return [one.code for one in add_memory_use([Notice(code)], used, installed * 10**9)]

    killed = errors.KILLED_FOR_MEMORY
    assert codes(killed, 7_500_000_000, 8) == [killed, errors.MEMORY_USE]
    assert codes(killed, 900_000_000, 25) == [errors.KILLED, errors.MEMORY_USE]
    assert codes(killed, 0, 8) == [killed]
    assert codes(errors.NO_CAMERA, 10**9, 8) == [errors.NO_CAMERA]
    sizes = add_memory_use([said("MemoryError")], 7_500_000_000, 8 * 10**9)[-1]
    assert sizes.values == {"used": 7.5, "all": 8.0}


@pytest.mark.parametrize(
    ("part", "code", "is_final"),
    [
        (Notice(errors.NO_CAMERA), errors.NO_CAMERA, True),
        (Notice(errors.SCRIPT_TO_RUN, {"why": "KeyError"}), errors.SCRIPT_TO_RUN, True),
        (Notice(errors.SCRIPT_TO_RUN, {"why": "No module named x"}), errors.NO_MODULE, False),
        (Notice(errors.NOT_SAVED, {"why": "No space left"}), errors.DISK_FULL, False),
        (Notice(errors.NOT_SAVED, {"path": "out of memory"}), errors.NOT_SAVED, False),
        (said("write error: No space left on device"), errors.DISK_FULL, False),
        (said("the ship sank"), errors.UNKNOWN, False),
    ],
)
def test_trying_again_does_not_help_if_the_file_itself_is_wrong(part, code, is_final) -> None:
    error = join_errors([part])
    assert (error.code, needs_new_file(error)) == (code, is_final)
