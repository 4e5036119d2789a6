"""`python -m tests.trials.holds.unjudged`: print what this Blender has that nobody has judged.

The lines have the form of `judged_settings.txt`, whose beginning says how to judge them.
`--described` adds Blender's own descriptions.
It also runs as a script in an installed Blender.
"""

import ast
import re
import runpy
import sys
import textwrap
from collections import defaultdict
from contextlib import redirect_stdout, suppress
from pathlib import Path
from types import SimpleNamespace

import bpy

runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_loaded.in_blender.scene import judged_settings  # noqa: E402

TREES = ("Geometry", "Shader", "Compositor", "Texture")


def subtypes():
    """Return Blender's own types by the names of their bases."""
    found = defaultdict(list)
    for kind in (getattr(bpy.types, name) for name in dir(bpy.types)):
        if getattr(kind, "bl_rna", None) and kind.bl_rna.base and "bpy" in kind.__module__:
            found[kind.bl_rna.base.identifier].append(kind.bl_rna)
    return found


def example(struct, trees):
    """Return a node of a type, since only nodes tell their sockets; else the type itself."""
    kind = getattr(bpy.types, struct.identifier, object)
    if issubclass(kind, bpy.types.Node):
        tree = trees.get(struct.identifier.partition("Node")[0], trees["Geometry"])
        with suppress(RuntimeError), redirect_stdout(None):
            return tree.nodes.new(struct.identifier)
    return SimpleNamespace(bl_rna=struct)


def offered(owner, name):
    """Return the values of an enum that Blender lists only when it refuses another one."""
    try:
        with redirect_stdout(None):
            setattr(owner, name, "no such value")
    except TypeError as error:
        if found := re.search(r"not found in (\(.*\))", str(error)):
            values = ast.literal_eval(found[1])
            return [values] if isinstance(values, str) else values or ["*"]
    return ["*"]


def missing_words(script, owner, gaps):
    """Yield the words that the list lacks of a type, without its bases, and their descriptions."""
    struct, open_ones = owner.bl_rna, []
    for name in sorted({*gaps.defaults, *gaps.enums}):
        one = struct.properties[name]
        if not (struct.base and name in struct.base.properties):
            is_enum = one.type == "ENUM"
            values = (one.enum_items_static.keys() or offered(owner, name)) if is_enum else ()
            open_ones.append((name, values, gaps.enums.get(name), one.description))
    for word, (_, listed) in gaps.sockets.items():
        socket = script.sockets(owner)[word]
        values = offered(socket, "default_value") if socket.type == "MENU" else ()
        open_ones.append((word, values, listed, socket.description))
    for word, values, listed, description in open_ones:
        known = () if listed is None else {*listed, "*"}
        new = [one for one in map(script.as_word, values) if one not in known]
        if new or listed is None:
            yield f"{word}={'|'.join(new)}" if new else word, description


def unjudged(script, judged):
    """Return by their types the words that the list lacks, each with its description."""
    below, found, seen = subtypes(), {}, set()
    trees = {kind: bpy.data.node_groups.new("", f"{kind}NodeTree") for kind in TREES}
    scene, waiting = bpy.context.scene, [bpy.types.ID.bl_rna]
    of_cycles = {one.bl_rna: one for one in (scene.cycles, scene.view_layers[0].cycles)}
    while waiting:
        struct = waiting.pop()
        if (kind := struct.identifier) in seen or not judged.matters(struct):
            continue
        seen.add(kind)
        owner = of_cycles.get(struct) or example(struct, trees)
        gaps = judged.gaps_of(owner)
        waiting += [*below[kind], *(one.fixed_type for one in gaps.parts.values())]
        words = dict(missing_words(script, owner, gaps))
        is_wanted = bpy.app.version >= script.FULLY_LISTED or kind in script.RENDER_SETTINGS
        if is_wanted and (words or kind not in judged.words):
            found[kind] = {f"{kind}:": struct.description} | words
    for tree in trees.values():
        bpy.data.node_groups.remove(tree)
    return dict(sorted(found.items()))


def lines(found, *, described=False):
    for words in found.values():
        if described:
            yield from (f"{word}  # {text}" for word, text in words.items())
        else:
            options = {"break_long_words": False, "break_on_hyphens": False}
            yield from textwrap.wrap(" ".join(words), 120, subsequent_indent="  ", **options)


if __name__ == "__main__":
    with judged_settings.Judged() as listed:
        new = unjudged(judged_settings, listed)
    sys.stdout.writelines(f"{one}\n" for one in lines(new, described="--described" in sys.argv))
    sys.exit(1 if new else 0)
