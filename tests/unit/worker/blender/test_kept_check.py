"""The check of kept frames allows what devices differ by, and notices small real changes."""

from __future__ import annotations

import random
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.files.check_copies import places_of_copies, possible_places
from flamenco_p2p.in_blender.pictures.outliers import Picture, differ_only_by_outliers
from flamenco_p2p.worker.blender.kept_check import differs_from_earlier
from flamenco_p2p.worker.programs import BlenderProgram, Programs

WIDTH, HEIGHT = 160, 90
THREE_NEIGHBOURS = [(7, 7), (7, 8), (8, 9)]


def picture(bright=(), grey=0.4):
    values = [grey, grey, grey, 1.0] * (WIDTH * HEIGHT)
    for x, y in bright:
        values[4 * (y * WIDTH + x)] = 50.0
    return Picture(WIDTH, HEIGHT, values)


def scattered(count, seed=0):
    rng = random.Random(seed)
    return [(rng.randrange(WIDTH), rng.randrange(HEIGHT)) for _ in range(count)]


@pytest.mark.parametrize("count", [0, 1, 15, 140])
def test_scattered_outliers_are_allowed_even_if_some_touch(count):
    for seed in range(10):
        assert differ_only_by_outliers(picture(), picture(scattered(count, seed)))


CHANGES = {
    "three neighbours": lambda: picture(THREE_NEIGHBOURS),
    "three neighbours among outliers": lambda: picture(THREE_NEIGHBOURS + scattered(15)),
    "a line among many outliers": lambda: picture([(x, x) for x in range(8)] + scattered(120)),
    "one level brighter": lambda: picture(grey=0.404),
    "other noise": lambda: picture(scattered(300)),
    "no numbers": lambda: picture(grey=float("nan")),
    "upright": lambda: Picture(HEIGHT, WIDTH, picture().values),
}


@pytest.mark.parametrize("change", CHANGES)
def test_a_small_real_change_is_a_difference(change):
    assert not differ_only_by_outliers(picture(), CHANGES[change]())


@pytest.mark.parametrize(("white", "differs"), [(scattered(15), False), (THREE_NEIGHBOURS, True)])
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
