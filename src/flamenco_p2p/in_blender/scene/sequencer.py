"""Read the strips of a scene's sequencer, which Blender called sequences before 4.4."""

from __future__ import annotations

from typing import Any


def top_strips(scene: Any) -> Any:
    """Return Blender's collection of the strips outside of meta strips; () without a sequencer."""
    editor = scene.sequence_editor
    if editor is None:
        return ()
    return editor.strips if hasattr(editor, "strips") else editor.sequences


def all_strips(scene: Any) -> Any:
    """Return all strips, also those inside meta strips."""
    editor = scene.sequence_editor
    if editor is None:
        return ()
    return editor.strips_all if hasattr(editor, "strips_all") else editor.sequences_all
