"""Faults are noticed in made-up shots; cuts, fades, flashes and motion are none."""

import math
import random
from collections.abc import Callable, Sequence

import pytest

from flamenco_p2p.rules.frames.frame_faults import HEIGHT, WIDTH, FrameLook, find_fault

Shot = list[FrameLook]
SIZE = WIDTH * HEIGHT * 3
ROW = WIDTH * 3


def picture(colour: Callable[[float, float], float], light: float = 1.0) -> FrameLook:
    """Return a picture; `colour` has a brightness of 0 to 1 for each place."""
    cells = bytearray()
    for y in range(HEIGHT):
        for x in range(WIDTH):
            value = min(1.0, max(0.0, light * colour(x / WIDTH, y / HEIGHT)))
            cells += bytes((int(255 * value), int(200 * value), int(120 * value)))
    return FrameLook(bytes(cells), (1920, 1080))


def shot(seed: int, length: int, light: Callable[[int], float] = lambda _: 1.0) -> Shot:
    """Return a camera move past shapes of different sizes."""
    rng = random.Random(seed)
    waves = [(rng.uniform(2, 20), rng.uniform(2, 20), rng.uniform(0, 6)) for _ in range(5)]

    def at(time: int) -> FrameLook:
        def colour(x: float, y: float) -> float:
            total = sum(math.sin(a * (x + 0.01 * time) + b * y + c) for a, b, c in waves)
            return 0.4 + total / 10

        return picture(colour, light(time))

    return [at(time) for time in range(length)]


def faults(frames: Shot) -> dict[int, str]:
    found = {
        at: find_fault(frames[at], frames[max(0, at - 2) : at][::-1], frames[at + 1 : at + 3])
        for at in range(len(frames))
    }
    return {at: fault for at, fault in found.items() if fault}


SHOTS: Sequence[tuple[str, Shot]] = [
    ("a cut", [*shot(1, 8), *shot(2, 8)]),
    ("a fade to black and back", shot(3, 20, lambda time: abs(1 - time / 10))),
    ("a cut to black", [*shot(4, 6), *shot(4, 6, lambda _: 0)]),
    ("a flash for one frame", shot(5, 9, lambda time: 2.5 if time == 4 else 1)),
    ("a white flash", shot(6, 9, lambda time: 99 if time == 4 else 1)),
    ("a still", shot(7, 1) * 9),
]


@pytest.mark.parametrize(("name", "frames"), SHOTS, ids=[name for name, _ in SHOTS])
def test_what_films_do_is_no_fault(name: str, frames: Shot) -> None:
    assert faults(frames) == {}


def black(frame: FrameLook) -> FrameLook:
    return frame._replace(cells=bytes(SIZE))


def half(frame: FrameLook) -> FrameLook:
    return frame._replace(cells=frame.cells[: SIZE // 2] + bytes(SIZE - SIZE // 2))


def torn(frame: FrameLook) -> FrameLook:
    rows = [frame.cells[at : at + ROW] for at in range(0, SIZE, ROW)]
    moved = [row[at:] + row[:at] for row, at in zip(rows, [0] * 4 + [24] * 5, strict=True)]
    return frame._replace(cells=b"".join(moved))


def noise(frame: FrameLook) -> FrameLook:
    return frame._replace(cells=random.Random(1).randbytes(SIZE))


def other(frame: FrameLook) -> FrameLook:
    return shot(99, 1)[0]


UNLIKE = "unlike its neighbours"


@pytest.mark.parametrize(
    ("spoil", "fault"),
    [(black, "black"), (half, UNLIKE), (torn, UNLIKE), (noise, UNLIKE), (other, UNLIKE)],
)
def test_a_spoilt_frame_is_noticed_also_beside_a_cut(
    spoil: Callable[[FrameLook], FrameLook], fault: str
) -> None:
    frames = [*shot(1, 8), *shot(2, 8)]
    for at in (3, 7, 8, 12):
        spoilt = [*frames[:at], spoil(frames[at]), *frames[at + 1 :]]
        assert faults(spoilt) == {at: fault}


def test_sizes_and_invalid_pixels_are_compared_with_the_neighbours() -> None:
    frames = shot(1, 9)
    small = frames[4]._replace(size=(960, 540))
    assert faults([*frames[:4], small, *frames[5:]]) == {4: "another size"}
    resized = [frame._replace(size=(960, 540)) for frame in frames[4:]]
    assert faults([*frames[:4], *resized]) == {}
    broken = frames[4]._replace(invalid=0.1)
    assert faults([*frames[:4], broken, *frames[5:]]) == {4: "invalid pixels"}
    assert faults([frame._replace(invalid=0.1) for frame in frames]) == {}
