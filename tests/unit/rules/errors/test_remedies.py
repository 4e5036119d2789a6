"""Remedies fit the error, whatever the files are called."""

import pytest

from flamenco_p2p.common.notices import Notice, errors, said
from flamenco_p2p.rules.activities import quoted_error
from flamenco_p2p.rules.errors import add_memory_use, join_errors, needs_new_file, remedy_for
from tests.unit.notices import error_of


@pytest.mark.parametrize(
    ("message", "helps"),
    [
        ("write error: No space left on device", "disk"),
        ("[Errno 2] No such file or directory: '/gpu/cuda/7.png'", "pack it into"),
        ("Blender ran out of memory: its graphics card is too small for the scene.", "more memory"),
        ("CUDA error 700: illegal address", "graphics driver"),
        ("HIP error: invalid device function", "graphics driver"),
        ("[Errno 13] Permission denied: '/out/0007.png'", "let the user read"),
        ("the ship sank", ""),
        ("", ""),
    ],
)
def test_common_errors_have_a_fitting_remedy(message: str, helps: str) -> None:
    found = remedy_for(quoted_error(message))
    assert helps in found if helps else found == ""


@pytest.mark.parametrize(
    ("error", "helps"),
    [
        (error_of("The file is incomplete: disk full?", errors.NOT_SAVED), "disk"),
        (error_of("Blender cannot read /s/a.blend.", errors.DAMAGED_FILE), "install the Blender"),
        (error_of("Blender cannot read /s/a.blend.", errors.MISSING_FILE), "pack it into"),
        (error_of("/opt/blender: no such file or directory", errors.CANNOT_START), "variable"),
        (error_of("It stalled", errors.STALLED), "its log"),
        (error_of("It ran for 2 hours", errors.TIME_LIMIT), "fewer samples"),
    ],
)
def test_the_code_of_an_error_chooses_its_remedy(error: Notice, helps: str) -> None:
    assert helps in remedy_for(error)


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
