"""The check allows what devices differ by, and notices small real changes."""

import random
from array import array
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.common.check.tolerance import Picture, look_alike
from flamenco_p2p.files.check_copies import places_of_copies, possible_places
from flamenco_p2p.worker.blender.kept_check import differs_from_earlier
from flamenco_p2p.worker.programs import BlenderProgram, Programs

WIDTH, HEIGHT = 160, 90


def patch(side, left=7):
    return [(left + x, 7 + y) for x in range(side) for y in range(side)]


def picture(bright=(), grey=0.4, size=(WIDTH, HEIGHT)):
    values = array("f", [grey, grey, grey, 1.0]) * (size[0] * size[1])
    for x, y in bright:
        values[4 * (y * size[0] + x)] = 50.0
    return Picture(*size, values)


def scattered(count, seed=0):
    rng = random.Random(seed)
    return [(rng.randrange(WIDTH), rng.randrange(HEIGHT)) for _ in range(count)]


@pytest.mark.parametrize("count", [0, 1, 15, 140])
def test_scattered_outliers_are_allowed_even_if_some_touch(count):
    for seed in range(10):
        assert look_alike(picture(), picture(scattered(count, seed)))


@pytest.mark.parametrize(("side", "is_alike"), [(6, True), (7, False)])
def test_a_card_may_draw_a_few_dozen_touching_pixels_differently(side, is_alike):
    full_hd = 1920, 1080
    assert look_alike(picture(size=full_hd), picture(patch(side), size=full_hd)) == is_alike


def test_slight_noise_everywhere_is_allowed_if_it_cancels_out():
    rng, noisy = random.Random(0), picture()
    for at in range(len(noisy.values)):
        noisy.values[at] += rng.uniform(-0.004, 0.004)
    assert look_alike(picture(), noisy)


def test_one_processor_may_differ_in_nothing():
    assert look_alike(picture(), picture(), is_exact=True)
    assert not look_alike(picture(), picture(grey=0.40001), is_exact=True)


CHANGES = {
    "a patch": lambda: picture(patch(4)),
    "two smaller patches": lambda: picture(patch(3) + patch(3, left=40)),
    "a patch among outliers": lambda: picture(patch(4) + scattered(15)),
    "a line among many outliers": lambda: picture([(x, x) for x in range(16)] + scattered(120)),
    "one level brighter": lambda: picture(grey=0.404),
    "other noise": lambda: picture(scattered(300)),
    "no numbers": lambda: picture(grey=float("nan")),
    "upright": lambda: Picture(HEIGHT, WIDTH, picture().values),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_small_real_change_is_a_difference(change):
    assert not look_alike(picture(), CHANGES[change]())


@pytest.mark.parametrize(("white", "differs"), [(scattered(15), False), (patch(4), True)])
async def test_fireflies_of_another_device_pass_the_check(
    forked_embedded: BlenderProgram, tmp_path: Path, white, differs: bool
) -> None:
    image = Image.new("RGB", (WIDTH, HEIGHT), "grey")
    image.save(tmp_path / ".kept.1.png")
    for place in white:
        image.putpixel(place, (255, 255, 255))
    image.save(new := tmp_path / "1.png")
    assert await differs_from_earlier([str(new)], None, Programs((forked_embedded,))) == differs


def test_a_machine_with_other_paths_finds_the_copy_of_each_pass():
    names = "out/1.png", "out/front/depth/1.png", "out/back/depth/1.png"
    places = places_of_copies([Path("/Volumes/nas/film", name) for name in names])
    for name, place in zip(names, places.values(), strict=True):
        assert {*possible_places(Path("/mnt/film", name))} & {*places.values()} == {place}
    assert len({*places.values()}) == len(names)
