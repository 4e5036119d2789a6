"""Read and write the variants of the open file, and list what else it can combine.

A .blend keeps its variants as JSON in a text, which every Blender can read and edit:

    {"red": {"objects['Seat'].active_material": "materials['Red']", "samples": 64}}
"""

from __future__ import annotations

import json
import re
from typing import Any

TEXT_NAME = "Farm Variants"

Variants = dict[str, dict[str, Any]]


class BadChoice(Exception):
    """This error holds a problem and its remedy; program and add-on each make their own of it."""

    def __init__(self, problem: str, remedy: str) -> None:
        super().__init__(problem, remedy)
        self.problem = problem
        self.remedy = remedy


def parse_variants(text: str) -> Variants:
    """Return the variants in a JSON text. Raises `BadChoice`."""
    remedy = 'Correct it in Blender\'s Text Editor; an example: {"quick": {"samples": 16}}.'
    try:
        variants = json.loads(text.strip() or "{}")
    except ValueError as error:
        raise BadChoice(f"The text “{TEXT_NAME}” is not valid JSON: {error}.", remedy) from None
    if not isinstance(variants, dict) or not all(
        isinstance(overrides, dict) for overrides in variants.values()
    ):
        raise BadChoice(f"The text “{TEXT_NAME}” does not list variants.", remedy)
    return variants


def read_variants(bpy: Any) -> Variants:
    """Return the open file's own variants. Raises `BadChoice`."""
    return parse_variants(stored_text(bpy))


def stored_text(bpy: Any) -> str:
    """Return the text in which the open file keeps its variants; empty if it has none."""
    text = bpy.data.texts.get((TEXT_NAME, None))  # None leaves out the texts of libraries
    return "" if text is None else str(text.as_string())


def write_variants(bpy: Any, variants: Variants) -> None:
    """Store variants in the open file, as a user of the materials and worlds that they set.

    Blender saves no data-block without users.
    """
    text = bpy.data.texts.get((TEXT_NAME, None)) or bpy.data.texts.new(TEXT_NAME)
    text.from_string(json.dumps(variants, indent=2, ensure_ascii=False))
    text.use_fake_user = True
    blocks = _used_blocks(bpy, variants)
    text["uses"] = {str(number): block for number, block in enumerate(blocks)}


def _used_blocks(bpy: Any, variants: Variants) -> list[Any]:
    """Return the data-blocks that the values of variants name."""
    values = [value for overrides in variants.values() for value in overrides.values()]
    values += [
        f"worlds[{overrides['world']!r}]" for overrides in variants.values() if "world" in overrides
    ]
    blocks = []
    for kind, name in filter(None, map(named_data_block, values)):
        blocks += [block for block in getattr(bpy.data, kind, ()) if block.name == name]
    return blocks


def named_data_block(path: object) -> tuple[str, str] | None:
    """Return the kind and name with which a path such as `materials["Red"]` begins."""
    found = re.match(r"""(?:bpy\.data\.)?(\w+)\[\s*(["'])((?:\\.|.)*?)\2""", str(path))
    return (found[1], re.sub(r"\\(.)", r"\1", found[3])) if found else None
