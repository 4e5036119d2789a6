"""Files that other files than a .blend name are found, whatever the format."""

import struct
from pathlib import Path

import pytest

from flamenco_p2p.submit.blend.dependencies import DependencyTracer
from flamenco_p2p.submit.blend.linked_files import links_in
from flamenco_p2p.submit.blend.paths import absolute, linked_path
from flamenco_p2p.submit.blend.scan_child import PathRewriting

pytestmark = pytest.mark.on_windows


def crate(words: bytes, packed: bytes) -> bytes:
    """Return a binary USD file that has only a table of words."""
    table = struct.pack("<QQQ", words.count(b"\0"), len(words), len(packed)) + packed
    start = 32
    contents = struct.pack("<Q16sqq", 1, b"TOKENS", start, len(table))
    head = struct.pack("<8s8sqq", b"PXR-USDC", bytes([0, 8, 0]), start + len(table), 0)
    return head + table + contents


@pytest.mark.parametrize(
    ("name", "content", "links"),
    [
        ("a.usda", b'#usda 1.0\nx = [@./geo/b.usd@</b>, @c d.png@]\n', ["./geo/b.usd", "c d.png"]),
        ("a.usd", b'string templateAssetPath = "./f.###.usd"\n', ["./f.###.usd"]),
        ("a.usd", b"payload = @@@odd@name.usd@@@\n", ["odd@name.usd"]),
        ("a.osl", b'#include "noise.h"\n  # include <stdosl.h>\n', ["a.oso", "noise.h", "stdosl.h"]),  # noqa: E501
        ("a.obj", b"# by hand\nmtllib two words.mtl\r\nv 0 0 0\n", ["two words.mtl"]),
        ("a.mtl", b"map_Kd -s 1 1 1 -clamp on my wood.png\nKd 1 1 1\n", ["my wood.png"]),
        ("a.png", b'#include "no.h"', []),
        ("a.usd", b"", []),
        ("a.usdc", b"PXR-USDC damaged", []),
    ],
)  # fmt: skip
def test_names_of_other_files_are_found(
    tmp_path: Path, name: str, content: bytes, links: list[str]
) -> None:
    (tmp_path / name).write_bytes(content)
    assert [link.text for link in links_in(str(tmp_path / name))] == links


def test_names_in_a_binary_usd_file_are_found(tmp_path: Path) -> None:
    # The second “/wood.” is a copy of the 6 bytes that lie 16 before.
    packed = b"\0" + bytes([0xF2, 2]) + b"x/wood.png\0ab/tex"
    packed += struct.pack("<H", 16) + bytes([0x50]) + b"png\0M"
    (tmp_path / "a.usdc").write_bytes(crate(b"x/wood.png\0ab/tex/wood.png\0M", packed))
    found = [link.text for link in links_in(str(tmp_path / "a.usdc"))]
    assert found == ["x/wood.png", "ab/tex/wood.png"]


def test_files_are_followed_and_absolute_paths_adapted(tmp_path: Path) -> None:
    root = tmp_path.as_posix()
    (tmp_path / "lib").mkdir()
    for name in ("lib/wood.1001.png", "lib/wood.1002.png", "shot.blend"):
        (tmp_path / name).write_bytes(b"-")
    (tmp_path / "shot.usda").write_text(f"@{root}/lib/set.usda@ @asset:other@ @gone.usd@", "utf-8")
    (tmp_path / "lib/set.usda").write_text("@wood.<UDIM>.png@ @../shot.usda@")
    tracer = DependencyTracer(f"{root}/shot.blend")
    assert tracer.add(f"{root}/shot.usda")
    tracer._follow_links(f"{root}/shot.usda", shown=True)
    found = {path.removeprefix(f"{root}/") for path in tracer.files}
    assert found == {"shot.usda", "lib/set.usda", "lib/wood.1001.png", "lib/wood.1002.png"}
    assert [Path(path).name for path in tracer._missing.problems] == ["asset:other", "gone.usd"]
    rewriting = PathRewriting(tracer)
    (edit,) = rewriting.edits(f"{root}/shot.usda")
    assert edit.text == b"./lib/set.usda"
    assert not rewriting.edits(f"{root}/lib/set.usda")


@pytest.mark.parametrize(
    ("text", "blend", "path"),
    [
        ("\\\\nas\\film\\wood.png", "P:/film/a.blend", "//nas/film/wood.png"),
        ("\\\\nas\\film\\wood.png", "/film/a.blend", "//nas/film/wood.png"),
        ("//tex\\wood.png", "//nas/film/a.blend", "//nas/film/tex/wood.png"),
        ("//..\\tex\\wood.png", "P:/film/a.blend", "P:/tex/wood.png"),
        ("C:\\tex\\wood.png", "/film/a.blend", "C:/tex/wood.png"),
        ("/Volumes/film/wood.png", "/film/a.blend", "/Volumes/film/wood.png"),
        ("wood.png", "/film/a.blend", "/film/wood.png"),
    ],
)
def test_a_path_means_the_same_file_as_in_blender(text: str, blend: str, path: str) -> None:
    assert absolute(text, blend) == path


@pytest.mark.parametrize(
    ("text", "path"),
    [
        ("../b.usd", "/film/b.usd"),
        ("\\\\nas\\b.usd", "//nas/b.usd"),
        ("pack.usdz[geo/b.usd]", "/film/sh/pack.usdz"),
        ("https://example.org/b.usd", None),
        ("", None),
    ],
)
def test_a_path_in_another_file_begins_at_its_folder(text: str, path: str | None) -> None:
    assert linked_path(text, "/film/sh") == path
