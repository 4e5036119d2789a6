"""The files in the folder through which the node asks Blender to convert or compare images."""

from __future__ import annotations

from typing import Any, TypedDict

OWN_COLOURS_KEY = "OCIO_configuration"  # a job's `view_settings` have it if its artist sets one
REQUEST_FILE = "request.json"
PICTURE_FILE = "picture.png"
ANSWER_FILE = "answer.json"


class ConversionRequest(TypedDict):
    """The pass of an image to show, and its colours."""

    path: str
    render_pass: str
    exposure: float
    view: dict[str, Any]  # the job's `view_settings`
    is_linear: bool  # the file does not contain the view transform


# The page gets this answer as it is; "pass" cannot be the name of a field in a class.
ConversionAnswer = TypedDict(
    "ConversionAnswer", {"passes": list[str], "pass": str, "view": str, "note": str}
)


class ComparisonRequest(TypedDict):
    pairs: list[tuple[str, str]]  # of paths
