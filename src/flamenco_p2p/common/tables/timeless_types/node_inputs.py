"""The sources of a node group's inputs that do not read the time."""

DEFAULT_INPUTS = {
    "HANDLE_LEFT",
    "HANDLE_RIGHT",
    "ID_OR_INDEX",
    "INDEX",
    "INSTANCE_TRANSFORM",
    "NORMAL",
    "POSITION",
    "SELF_OBJECT",
    "UNIFORM_IMAGE_COORDINATES",
    "VALUE",
}
"""An input that has no link may default to these."""

INPUT_TYPES = {"ATTRIBUTE", "FALLBACK", "LAYER", "VALUE"}
"""Modifiers and compositor effects may give an input its value in these ways."""
