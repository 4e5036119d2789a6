"""Shows the file's variants in the panel, and adds a property to a variant on a right click.

The variants are stored only in a text data-block (see `common/jobs/variants`), which the command
line reads and people may edit.
"""

import json
from contextlib import suppress

import bpy
from bpy.props import EnumProperty, StringProperty

from flamenco_p2p.common.jobs import variants
from flamenco_p2p.common.jobs.stored_variants import BadChoice, read_variants, write_variants
from flamenco_p2p.in_blender.overrides.obstacles import why_unseen

from ..core.errors import FarmError
from .property_paths import (
    clicked_path,
    colour_of,
    describe,
    find,
    indexed,
    is_in_data,
    is_path,
    present_value,
)
from .timer import redraw_now
from .widgets import ICON, draw_button, draw_text, swatch_icon

EDIT = "flamenco_p2p.edit_variant"
ACTIONS = (
    ("NEW", "New", "Add a variant: values to render with instead of those in the file"),
    ("SET", "Set", "Render the variant with the value that this property has now"),
    ("UNSET", "Unset", "Remove this value from the variant"),
    ("RENAME", "Rename", "Rename the variant"),
    ("DELETE", "Delete", "Delete the variant"),
    ("TICK", "Tick", "Whether to render this variant"),
)
HINT = "Right-click any property to add it to a variant"

# This remembers which data-block each name in the variants has led to, so that `find` can follow
# renamings. There is an entry for each state of the variants' text, since an undo returns to
# earlier states. Pointer properties in the .blend would not do: they count as users, and so keep
# deleted objects alive.
_seen = {}


@indexed()
def read(scene):
    """Return the file's variants, with the present names of renamed data. Raises `FarmError`."""

    def renamed(path):
        with suppress(FarmError):
            return find(path, scene, seen).path
        return path

    try:
        stored = read_variants(bpy)
    except BadChoice as error:
        raise FarmError(*error.args) from None
    seen = _seen.setdefault(str(stored), {})
    return {
        name: {renamed(path): renamed(v) if is_in_data(v) else v for path, v in values.items()}
        for name, values in stored.items()
    }


def _write(found):
    write_variants(bpy, found)
    _seen.pop(str(found), None)
    read(bpy.context.scene)


@bpy.app.handlers.persistent
def remember_names(*_):
    _seen.clear()
    with suppress(FarmError):
        read(bpy.context.scene)


@bpy.app.handlers.persistent
def store_names(*_):
    with suppress(FarmError):
        if found := read(bpy.context.scene):
            _write(found)


def unticked(scene):
    return set(json.loads(scene.flamenco_p2p_set.unticked_variants))


class FLAMENCO_P2P_OT_edit_variant(bpy.types.Operator):
    """Change the variants of this file"""

    bl_idname = EDIT
    bl_label = "Farm Variant"
    bl_options = {"UNDO", "INTERNAL"}
    bl_property = "name"

    action: EnumProperty(items=ACTIONS, options={"HIDDEN"})
    variant: StringProperty(options={"HIDDEN", "SKIP_SAVE"})
    path: StringProperty(options={"HIDDEN", "SKIP_SAVE"})
    name: StringProperty(name="Name", options={"SKIP_SAVE"})

    @classmethod
    def description(cls, _context, properties):
        return next(text for action, _, text in ACTIONS if action == properties.action)

    def invoke(self, context, _event):
        if self.action not in ("NEW", "RENAME"):
            return self.execute(context)
        self.name = self.variant
        return context.window_manager.invoke_props_dialog(self)

    def execute(self, context):
        try:
            _write(self._changed(read(context.scene), context.scene))
        except FarmError as error:
            self.report({"ERROR"}, str(error))
            return {"CANCELLED"}
        redraw_now()
        return {"FINISHED"}

    def _changed(self, found, scene):
        variant, name, off = self.variant, " ".join(self.name.split()), unticked(scene)
        if self.action in ("NEW", "RENAME") and name in {"", *found} - {variant or None}:
            raise FarmError("A variant needs a name of its own.", "Type another one.")
        if self.action == "NEW":
            found[name] = self._value(name, scene) if self.path else {}
        elif variant not in found:
            raise FarmError(f"There is no variant “{variant}”.")
        elif self.action == "SET":
            found[variant] |= self._value(variant, scene)
        elif self.action == "UNSET":
            found[variant].pop(self.path, None)
        elif self.action == "RENAME":
            found = {name if one == variant else one: values for one, values in found.items()}
            off = {name if one == variant else one for one in off}
        elif self.action == "DELETE":
            del found[variant]
        else:
            off ^= {variant}
        scene.flamenco_p2p_set.unticked_variants = json.dumps(sorted(off & {*found}))
        return found

    def _value(self, variant, scene):
        value, found = present_value(self.path, scene), find(self.path, scene)
        if why := why_unseen(found.owner, found.name, found.value, scene):
            raise FarmError(f"This would not change the picture: {why}.")
        self.report({"INFO"}, f"“{variant}” has {describe(self.path, value, scene)}")
        return {self.path: value}


class FLAMENCO_P2P_MT_add_to_variant(bpy.types.Menu):
    """Let a variant render with the value that this property has now"""

    bl_label = "Add to Farm Variant"
    path = ""  # The clicked path is stored on the class, as a submenu is not told what was clicked.

    def draw(self, context):
        self.layout.operator_context = "INVOKE_DEFAULT"
        with suppress(FarmError):
            for name in read(context.scene):
                draw_button(self.layout, EDIT, name, action="SET", variant=name, path=self.path)
        draw_button(self.layout, EDIT, "New Variant", "ADD", action="NEW", path=self.path)


def draw_in_context_menu(self, context):
    if path := clicked_path(context):
        FLAMENCO_P2P_MT_add_to_variant.path = path
        self.layout.separator()
        self.layout.menu("FLAMENCO_P2P_MT_add_to_variant", icon="NETWORK_DRIVE")


def draw(layout, width, scene):
    found, off = read(scene), unticked(scene)
    for name, values in found.items():
        box = layout.box().column(align=True)
        row = box.row(align=True)
        # The draft variant has its own checkbox further up in the panel.
        if name != variants.DRAFT:
            _draw_icon(row, "CHECKBOX_DEHLT" if name in off else "CHECKBOX_HLT", "TICK", name)
        row.label(text=name, translate=False)
        _draw_icon(row, "GREASEPENCIL", "RENAME", name)
        _draw_icon(row, "TRASH", "DELETE", name)
        for path, value in values.items():
            row = box.row(align=True)
            row.active = name not in off
            try:
                text, colour = describe(path, value, scene), colour_of(path, value, scene)
            except FarmError as error:
                text, colour, row.alert = error.problem, None, True
            if colour:
                row.label(text=text.rpartition(":")[0], icon_value=swatch_icon(colour))
            else:
                draw_text(row, width - 2 * ICON, text, "BLANK1")
            if is_path(path):
                _draw_icon(row, "FILE_REFRESH", "SET", name, path)
            _draw_icon(row, "X", "UNSET", name, path)
    draw_button(layout, EDIT, "New Variant", "ADD", action="NEW")
    if not any(found.values()):
        draw_text(layout, width, HINT, "INFO")


def _draw_icon(row, icon, action, variant, path=""):
    draw_button(row, EDIT, "", icon, emboss=False, action=action, variant=variant, path=path)
