"""A colour configuration is copied with its tables, wherever it looks for them."""

from pathlib import Path

import pytest

from flamenco_p2p.common.machine.blender_variables import colour_context
from flamenco_p2p.submit.blend.colour_config import read_colour_config

pytestmark = pytest.mark.on_windows

SPACES = """
colorspaces:
  - !<ColorSpace>
    name: One
    to_reference: !<FileTransform> {src: curve one.spi1d, interpolation: linear}
    from_reference: !<GroupTransform>
      children:
        - !<FileTransform> {src: "curve one.spi1d", interpolation: linear, direction: inverse}
        - !<FileTransform> {interpolation: best, src: 'größe.cube'}
        - !<FileTransform> {src: missing.cube}
"""


@pytest.mark.parametrize(
    ("search_path", "folders"),
    [
        ("", ("", "")),
        ("search_path: luts\n", ("luts", "luts")),
        ("search_path: luts:more/deep\n", ("luts", "more/deep")),
        ("search_path: [luts, more]\n", ("luts", "more")),
        ('search_path:\n  - luts\n  - "more/deep"\n', ("luts", "more/deep")),
    ],
)
@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_tables_are_found_and_lie_beside_the_copy(
    tmp_path: Path, search_path: str, folders: tuple[str, str], line_end: str
) -> None:
    for folder, name in zip(folders, ("curve one.spi1d", "größe.cube"), strict=True):
        (tmp_path / folder).mkdir(parents=True, exist_ok=True)
        (tmp_path / folder / name).write_text(name)
    config = tmp_path / "config.ocio"
    text = f"ocio_profile_version: 2\n{search_path}{SPACES}".replace("\n", line_end)
    config.write_bytes(text.encode())
    copy = read_colour_config(config)
    lines = copy.text.decode().splitlines()
    assert [line.strip() for line in lines if "search_path" in line] == ["search_path: tables"]
    assert "{src: 0.spi1d, interpolation: linear}" in copy.text.decode()
    assert "{src: 0.spi1d, interpolation: linear, direction: inverse}" in copy.text.decode()
    assert "{interpolation: best, src: 1.cube}" in copy.text.decode()
    assert "{src: missing.cube}" in copy.text.decode()
    assert {place: path.read_text() for place, path in copy.files.items()} == {
        "tables/0.spi1d": "curve one.spi1d", "tables/1.cube": "größe.cube",
    }  # fmt: skip


@pytest.mark.parametrize("name", ["${SHOT}_grade.cube", "$SHOT_grade.cube", "'%SHOT%_grade.cube'"])
@pytest.mark.parametrize(
    ("declared", "environ", "shot"),
    [
        ("", {"SHOT": "020"}, "020"),
        ("environment: {SHOT: 010}", {"SHOT": "020"}, "020"),
        ("environment:\n  SHOT: 0$NUMBER\n\n  NUMBER: 10", {}, "010"),
    ],
)
def test_variables_get_the_artists_values_or_their_defaults(
    tmp_path: Path, name: str, declared: str, environ: dict[str, str], shot: str
) -> None:
    (tmp_path / shot).mkdir()
    (table := tmp_path / f"{shot}/{shot}_grade.cube").touch()
    uses = f"a: !<FileTransform> {{src: {name}, cccid: $SHOT}}"
    (config := tmp_path / "config.ocio").write_text(f"{declared}\nsearch_path: $SHOT\n{uses}")
    context = colour_context(str(config), environ | {"SECRET": "private"})
    assert dict(context) == environ
    copy = read_colour_config(config, context)
    assert copy.files == {"tables/0.cube": table}
    assert f'{{src: 0.cube, cccid: "{shot}"}}' in copy.text.decode()
