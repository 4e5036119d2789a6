"""Which files continue a shot."""

import pytest

from flamenco_p2p.rules.jobs.shots import ShotFile, continues


@pytest.mark.parametrize(
    ("new", "earlier"), [("hero1", "hero"), ("hero2", "hero1"), ("hero_v03", "hero_v02")]
)
def test_save_incremental_continues_a_shot(new, earlier):
    assert continues(ShotFile(new, "frames/####"), ShotFile(earlier, "frames/####"))


def test_numbered_shots_with_their_own_frames_stay_apart():
    assert not continues(ShotFile("sh011", "sh011/####"), ShotFile("sh010", "sh010/####"))


def test_another_name_is_another_shot_in_the_same_folder():
    assert not continues(ShotFile("villain", "frames/####"), ShotFile("hero", "frames/####"))
