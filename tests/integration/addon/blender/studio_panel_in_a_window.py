"""Runs in a Blender with a window: a studio adds its own panel below the add-on's jobs."""

import json
import sys
from pathlib import Path

import bpy

sys.path.insert(0, str(Path(__file__).parent))
from window import open_panels, run

PATIENCE_S = 120
seen = {}


class STUDIO_PT_review(bpy.types.Panel):  # noqa: N801 -- Blender demands this form
    bl_label = "Review"
    bl_space_type = "PROPERTIES"
    bl_region_type = "WINDOW"
    bl_context = "output"
    bl_parent_id = "FLAMENCO_P2P_PT_jobs"

    def draw(self, _context):
        self.layout.label(text="Send to review")
        seen["drawn"] = True


def steps():
    bpy.utils.register_class(STUDIO_PT_review)
    yield from open_panels((302,))
    yield lambda: seen
    Path(sys.argv[-1]).write_text(json.dumps(seen), encoding="utf-8")


run(steps(), PATIENCE_S)
