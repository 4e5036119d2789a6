"""Files that only stand for others are recognized."""

from pathlib import Path

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.files.blend_file import check_blend_file, missing_content, placeholder_of

pytestmark = pytest.mark.on_windows

LFS = b"version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 12345\n"


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (b"", "it is empty"),
        (LFS, "Git LFS has not fetched it; `git lfs pull` does"),
        (
            b"/annex/objects/SHA256E-s1--4d7a.png\n",
            "git-annex has not fetched it; `git annex get` does",
        ),
        (b"\x89PNG", ""),
        (bytes(5000), ""),
        (LFS * 20, ""),
    ],
)
def test_a_file_without_content_is_recognized(tmp_path: Path, content: bytes, why: str) -> None:
    path = tmp_path / "wood.png"
    path.write_bytes(content)
    assert missing_content(str(path), path.stat()) == why


@pytest.mark.posix
def test_a_hollow_file_is_recognized(tmp_path: Path) -> None:
    path = tmp_path / "wood.png"
    with path.open("wb") as file:
        file.truncate(10**6)
    assert "only zeros" in missing_content(str(path), path.stat())


@pytest.mark.parametrize("name", [".wood.png.icloud", "wood.png.nextcloud"])
def test_the_placeholder_of_a_missing_file_is_found(tmp_path: Path, name: str) -> None:
    assert not placeholder_of(str(tmp_path / "wood.png"))
    (tmp_path / name).touch()
    assert placeholder_of(str(tmp_path / "wood.png")) == str(tmp_path / name)


def test_a_blend_without_content_is_refused_with_the_reason(tmp_path: Path) -> None:
    (tmp_path / "shot.blend").write_bytes(LFS)
    with pytest.raises(Refused, match="Git LFS"):
        check_blend_file(tmp_path / "shot.blend")
