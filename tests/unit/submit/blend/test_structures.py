"""Structures that are read when needed are those that the library reads at once."""

from __future__ import annotations

from blender_asset_tracer.blendfile import BlendFile

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.submit.blend.structures import LazyBlendFile

ORRERY = bundled_folder("examples") / "orrery.blend"


def layout(file: BlendFile) -> list[object]:
    return [
        (one.dna_type_id, one.size, f.name.name_full, f.dna_type.dna_type_id, f.size, f.offset)
        for one in file.structs
        for f in one.fields
    ]


def test_all_fields_are_where_the_library_finds_them() -> None:
    with LazyBlendFile(ORRERY) as lazy, BlendFile(ORRERY) as eager:
        assert layout(lazy) == layout(eager)
        assert lazy.sdna_index_from_id == eager.sdna_index_from_id


def test_a_field_is_found_by_its_name_before_the_fields_were_listed() -> None:
    with LazyBlendFile(ORRERY) as file:
        assert file.struct(b"Image").has_field(b"packedfile")
        assert file.code_index[b"SC"][0][b"id", b"name"].startswith(b"SC")
