"""Pixels of OpenEXR frames that are no numbers are found, in the finished picture only."""

from pathlib import Path

import pytest

from flamenco_p2p.worker.tasks.invalid_pixels import invalid_share

numpy = pytest.importorskip("numpy", reason="only the Pythons with an embedded Blender get it")
OpenEXR = pytest.importorskip("OpenEXR")


def save(path: Path, **channels: numpy.ndarray) -> Path:
    header = {"compression": OpenEXR.ZIP_COMPRESSION, "type": OpenEXR.scanlineimage}
    names = {name.replace("_", "."): values for name, values in channels.items()}
    OpenEXR.File(header, names).write(str(path))
    return path


@pytest.mark.parametrize("dtype", [numpy.float16, numpy.float32])
@pytest.mark.parametrize("name", ["RGB", "ViewLayer_Combined"])
def test_the_share_of_invalid_pixels_is_that_of_the_finished_picture(
    tmp_path: Path, dtype: type, name: str
) -> None:
    picture, depth = numpy.ones((200, 100, 3), dtype), numpy.full((200, 100), numpy.nan, dtype)
    picture[10:20, 5:55] = numpy.nan
    picture[100:] = numpy.inf  # a very bright lamp
    path = save(tmp_path / "a.exr", **{name: picture, "ViewLayer_Depth_Z": depth})
    assert invalid_share(path) == pytest.approx(500 / 20_000)


def test_nothing_is_known_of_a_damaged_or_missing_frame(tmp_path: Path) -> None:
    damaged = save(tmp_path / "a.exr", RGB=numpy.ones((90, 160, 3), numpy.float32))
    damaged.write_bytes(damaged.read_bytes()[:900])
    assert invalid_share(damaged) == 0
    assert invalid_share(tmp_path / "missing.exr") == 0
