"""Which frames two inventories prove to be the same."""

from bisect import bisect_right
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices import changes as codes
from flamenco_p2p.rules.changes.comparison import MAIN, compare
from flamenco_p2p.rules.changes.inventories import FORMAT, KEY, Block, Curve, Inventory, Scene

FRAMES = [*range(1, 21)]
CONSTANT, LINEAR, BEZIER = range(3)
SCENE = Scene((1, 20, 1), current_frame=1, shutter=2, reach=0, output=b"", sound=Block(""))
STILL = [(1, 0, LINEAR, 0), (8, 0, LINEAR, 0), (13, 0, LINEAR, 0)]
JUMP = [*STILL[:2], (10, 1, LINEAR, 0), STILL[2]]


def shot(keys, *, extrapolates=False, scene=SCENE, limits=(), night=b"", **more):
    """A key is its time, value, interpolation, and the slope of its handles."""
    packed = (
        KEY.pack(x - 1 / 4, y - slope / 4, x, y, x + 1 / 4, y + slope / 4, kind, 0, 0, 0, 0)
        for x, y, kind, slope in keys
    )
    blocks = {
        "SCShot": Block("SCShot", uses=("OBBottle",)),
        "OBBottle": Block("OBBottle", actions=(0,), limits=limits),
        "WONight": Block("WONight", night),
    }
    actions = [{"location[0]": Curve(b"".join(packed), extrapolates)}]
    content = repr((blocks, actions, scene)).encode()
    found = Inventory(FORMAT, content, 502, b"", "SCShot", blocks, {"SCShot": scene}, actions)
    return {MAIN: replace(found, **more)}


def value(keys, extrapolates, time):
    at = bisect_right(keys, time, key=lambda key: key[0])
    if at in (0, len(keys)):
        (x, y, kind, slope), *near = keys[:2] if at == 0 else keys[:-3:-1]
        if kind == LINEAR:
            slope = (near[0][1] - y) / (near[0][0] - x) if near else 0
        return y + (time - x) * slope * (extrapolates and kind != CONSTANT)
    (x0, y0, kind, out), (x1, y1, _, into) = keys[at - 1 : at + 1]
    share, heights = (time - x0) / (x1 - x0), [y0, y0 + out / 4, y1 - into / 4, y1]
    heights = {CONSTANT: [y0], LINEAR: [y0, y1], BEZIER: heights}[kind]
    while len(heights) > 1:
        heights = [a + (b - a) * share for a, b in pairwise(heights)]
    return heights[0]


_FEW = st.sampled_from([0, 0, 1])
_KEYS = st.dictionaries(st.integers(0, 22), st.tuples(_FEW, st.integers(0, 2), _FEW), max_size=6)


@given(_KEYS.filter(bool), _KEYS, st.tuples(st.booleans(), st.booleans()), st.integers(0, 6))
def test_a_kept_frame_has_equal_values_within_its_reach(before, edit, extrapolates, quarters):
    scene = replace(SCENE, reach=quarters / 4)
    keys = [sorted((x, *rest) for x, rest in one.items()) for one in (before, before | edit)]
    curves = [*zip(keys, extrapolates, strict=True)]
    old, new = (shot(one, extrapolates=flag, scene=scene) for one, flag in curves)
    changed = compare(old, new, FRAMES).frames
    assert changed == compare(new, old, FRAMES).frames
    for frame in {*FRAMES} - {*changed}:
        for time in (frame + step / 4 for step in range(-quarters, quarters + 1)):
            assert value(*curves[0], time) == value(*curves[1], time)


def test_a_new_key_changes_the_frames_between_its_neighbours():
    found = compare(shot(STILL), shot(JUMP), FRAMES)
    assert found.frames == [9, 10, 11, 12]
    assert found.named == [
        Notice(codes.ANIMATION, {"name": "Bottle", "frames": "frames 9\u201312"})
    ]


def test_a_key_that_moves_nothing_is_no_change():
    assert compare(shot(STILL), shot(STILL[:1]), FRAMES)[:3] == ([], [], [])


def test_an_edit_outside_the_frames_is_named():
    found = compare(shot(STILL), shot(JUMP), [1, 2])
    assert (found.frames, [one.code for one in found.named]) == ([], [codes.ANIMATION_ELSEWHERE])


def test_keys_out_of_order_prove_nothing():
    assert compare(shot(STILL), shot(STILL[::-1]), FRAMES).frames == FRAMES


@pytest.mark.parametrize(
    ("overrides", "first"),
    [
        ({"samples": 4, "camera": "Left", 'objects["parent"].hide_render': True}, 9),
        ({"render.use_motion_blur": False}, 9),
        ({"render.use_motion_blur": True}, 7),
        ({"render.motion_blur_shutter": 4.0}, 5),
        ({"render.frame_map_new": 50}, 1),
        ({'objects["Bottle"].animation_data.action_influence': 0.5}, 1),
        ({"engine": "LUXCORE"}, 1),
    ],
)
def test_overrides_may_widen_the_reach(overrides, first):
    assert compare(shot(STILL), shot(JUMP), FRAMES, overrides=overrides).frames[0] == first


@pytest.mark.parametrize("overrides", [{"world": "Night"}, {"scene.world": 'worlds["Night"]'}])
def test_unused_data_counts_if_an_override_assigns_it(overrides):
    old, new = shot(STILL), shot(STILL, night=b"darker")
    assert compare(old, new, FRAMES).frames == []
    assert compare(old, new, FRAMES, overrides=overrides).frames == FRAMES


def test_a_simulation_saved_at_another_frame_is_no_change_but_proves_nothing():
    limits = (Notice(codes.SIMULATION, {"what": "cloth"}),)
    new = shot(STILL, limits=limits, scene=replace(SCENE, current_frame=5))
    assert compare(shot(STILL, limits=limits), new, FRAMES)[:4] == (FRAMES, [], [], limits[0])


@pytest.mark.parametrize(
    ("other", "code"),
    [
        ({"blender": 503}, codes.OTHER_BLENDER),
        ({"format": FORMAT + 1}, codes.UNREADABLE),
        ({"open_scene": "SCGone"}, codes.UNREADABLE),
        ({"limit": Notice(codes.NEW_BLENDER)}, codes.NEW_BLENDER),
    ],
)
def test_versions_that_cannot_be_compared(other, code):
    found = compare(shot(STILL), shot(JUMP, **other), FRAMES)
    assert (found.frames, found.obstacle.code) == (FRAMES, code)
