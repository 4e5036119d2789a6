"""A kept scene is checked in each stretch between cuts, and wherever an animated value differs."""

import pytest

from flamenco_p2p.in_blender.check.suspects import Seen, suspects

FRAMES = range(2, 21)


def shot(camera=lambda _: "A", place=float, changes=lambda _: {"camera"}, frames=FRAMES):
    return {frame: Seen(camera(frame), (place(frame),), changes(frame)) for frame in frames}


@pytest.mark.parametrize(
    ("frames", "checked"),
    [
        pytest.param(shot(), [20], id="a flight"),
        pytest.param(shot(place=lambda _: 0.0), [20], id="a still camera"),
        pytest.param(shot(place=lambda at: at // 3), [20], id="a camera on threes"),
        pytest.param(shot(place=lambda at: max(0, at - 9) ** 2), [20], id="a camera that starts"),
        pytest.param(shot(frames=[2, 3, 4, 18, 19, 20]), [20], id="frames of other machines"),
        pytest.param(shot(camera=lambda at: "AB"[5 < at < 9]), [5, 8, 20], id="two cuts"),
        pytest.param(shot(place=lambda at: at + 99 * (at > 7)), [7, 20], id="a jump"),
        pytest.param(
            shot(changes=lambda at: {"lamp"} if 4 < at < 8 else set()), [6, 20], id="a flash"
        ),
        pytest.param({}, [], id="no frames"),
    ],
)
def test_the_fewest_frames_show_everything(frames, checked):
    assert suspects(frames, prepared=1) == checked


def test_a_change_is_shown_again_after_a_cut():
    frames = shot(
        camera=lambda at: "AB"[at > 9], changes=lambda at: {"lamp"} if at in (4, 20) else set()
    )
    assert suspects(frames, prepared=1) == [4, 9, 20]


def test_a_blender_that_has_gone_back_is_checked_far_from_its_prepared_frame():
    assert suspects(shot(), prepared=21) == [2]
