"""Reading the Blender version from the first bytes of a file."""

import gzip
from pathlib import Path

import pytest
import zstandard

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.files.blend_file import read_blender_version

pytestmark = pytest.mark.on_windows

OLD = b"BLENDER-v293REND" + bytes(2000)
NEW = b"BLENDER17-01v0500REND" + bytes(2000)


FILES: dict[str, tuple[bytes, tuple[int, int] | None]] = {
    "old": (OLD, (2, 93)),
    "new": (NEW, (5, 0)),
    "old, packed": (gzip.compress(OLD), (2, 93)),
    "new, packed": (zstandard.compress(NEW), (5, 0)),
    "empty": (b"", None),
    "a picture": (b"GIF89a" + bytes(100), None),
    "a packed letter": (zstandard.compress(b"a compressed letter"), None),
    "a letter, packed as of old": (gzip.compress(b"a compressed letter"), None),
    "old, cut off": (gzip.compress(OLD)[:12], None),
    "new, cut off": (zstandard.compress(NEW)[:6], None),
    "packed nonsense": (b"\x28\xb5\x2f\xfd" + b"\xff" * 40, None),
    "nonsense, packed as of old": (b"\x1f\x8b" + b"\xff" * 40, None),
}


@pytest.mark.parametrize("file", FILES)
def test_the_version_is_found_with_any_compression(tmp_path: Path, file: str) -> None:
    content, version = FILES[file]
    path = tmp_path / "shot.blend"
    path.write_bytes(content)
    assert read_blender_version(path) == version


def test_a_missing_file_raises_an_error(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        read_blender_version(tmp_path / "missing.blend")


def test_the_demo_scene_opens_in_blender_3_4() -> None:
    assert read_blender_version(bundled_folder("examples") / "orrery.blend") == (3, 4)
