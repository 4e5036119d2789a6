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


def renders_sequencer(scene: Any) -> bool:
    """Return whether a scene's picture is made of its strips, and not by its camera."""
    if not scene.render.use_sequencer:
        return False
    channels = getattr(scene.sequence_editor, "channels", ())  # since Blender 3.3
    muted = {number for number, channel in enumerate(channels) if channel.mute}
    return any(
        strip.type != "SOUND" and not strip.mute and strip.channel not in muted
        for strip in top_strips(scene)
    )
