"""A job names the frames that show another version of its shared files."""

import pytest

from flamenco_p2p.common.protocol import lines
from flamenco_p2p.farm.completion import OpenedFile
from flamenco_p2p.rules.frames.saved_again import saved_again_notice
from flamenco_p2p.worker.blender.frame_sources import FrameSources

SHOT, SET = OpenedFile("shot.blend", 500, 70_400), OpenedFile("set.blend", 900, 20_100)


@pytest.mark.parametrize(
    ("size", "mtime_ms", "is_named"),
    [
        (500, 70_400, False),
        (500, 72_000, False),  # as a file system with whole seconds shows it
        (501, 70_400, True),
        (500, 70_900, True),
        (500, 10_000, True),  # the clock of the server is behind
    ],
)
def test_only_another_state_of_a_file_is_named(size, mtime_ms, is_named):
    results = [([OpenedFile(SHOT.name, size, mtime_ms)], [1])]
    assert (saved_again_notice([SHOT], results) is not None) == is_named


def test_a_library_is_named_with_the_frames_of_all_its_later_versions():
    second, third = OpenedFile(SET.name, 1, 1), OpenedFile(SET.name, 2, 2)
    results = [([SHOT, SET], [1, 2]), ([SHOT, second], [4, 3]), ([SHOT, third], [5, 9])]
    notice = saved_again_notice([SHOT, SET], results)
    assert notice.values == {"files": "set.blend", "frames": "frames 3-5,9"}


def test_libraries_with_one_name_are_told_apart():
    files = [SHOT, SET, OpenedFile(SET.name, 7, 7)]
    assert saved_again_notice(files, [(files, [1])]) is None


def test_a_file_that_is_saved_while_blender_starts_counts_as_neither_version():
    sources = FrameSources(identity=(1, SHOT.size, SHOT.mtime_ms * 10**6))
    assert sources.add(f'{lines.OPENED_FILES}[["shot.blend", 500, 90400]]')
    for version in (SHOT, OpenedFile(SHOT.name, 500, 90_400)):
        assert saved_again_notice([version], [(sources.opened(), [1])]) is not None
