"""The check allows what devices differ by, and notices small real changes."""

import random
from array import array
from itertools import product

import pytest

from flamenco_p2p.common.check.tolerance import Picture, look_alike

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


def night(scale, subject=1.0, noise=0.0):
    """Return a picture with a black sky, a lamp, and a subject that covers 3 % of it."""
    rng, values = random.Random(subject + noise), array("f")
    for y, x in product(range(HEIGHT), range(WIDTH)):
        grey = 0.0 if y > 30 else scale * (subject if x < 14 else 1000 if x > 156 else 1 + x / 99)
        values.extend([*(grey * (1 + rng.gauss(0, noise)) for _ in range(3)), 1.0])
    return Picture(WIDTH, HEIGHT, values)


@pytest.mark.parametrize("scale", [1e-5, 0.002, 0.02, 0.2, 50])
def test_the_exposure_decides_neither_on_a_change_nor_on_noise(scale):
    assert not look_alike(night(scale), night(scale, subject=1.9))
    # Cards add up floats in any order, and denoisers compute with 11 bits.
    for noise in (1e-6, 1e-3):
        assert look_alike(night(scale), night(scale, noise=noise))


def test_a_dark_picture_of_8_bits_may_be_rounded_the_other_way_in_many_pixels():
    ours, theirs = (picture(grey=4 / 255)._replace(step=1 / 255) for _ in range(2))
    for x, y in scattered(WIDTH * HEIGHT // 20):
        theirs.values[4 * (y * WIDTH + x)] += (-1) ** x / 255
    assert look_alike(ours, theirs)
    assert not look_alike(ours, picture(grey=5 / 255)._replace(step=1 / 255))


def test_light_in_a_black_picture_is_a_difference():
    assert not look_alike(picture(grey=0), picture(grey=1e-4))
