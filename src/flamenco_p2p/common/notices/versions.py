"""Which frames a new version of a shot renders, as it is known before the submission."""

from __future__ import annotations

from functools import partial

from .table import row

_row = partial(row, section="changed-frames#render-only-what-a-fix-changes")
_KEPT = "The others are kept from “{job}”."

# fmt: off
SOME = _row("renders-some", "Frames to render: {frames}",
    "Frames to render: {frames}{because}. " + _KEPT)
SOME_OF_CHANGED = _row("keeps-changed", "Changed frames are kept",
    "Frames to render: {frames}. " + _KEPT + " Of these, {others} may differ now{because}.")
NONE = _row("renders-none", "No frame has to be rendered",
    "All frames are kept from “{job}”, in a new version{because}.")
CURRENT = _row("is-current", "No frame has changed",
    "No frame has changed since “{job}”, so no job is needed.")
ALL = _row("renders-all", "All frames are rendered", "All frames are rendered{because}. {obstacle}")
NEW_LOOK = row("new-look", "Finished without rendering: {finished}",
    "Frames to finish without rendering: {finished}.{rendered}{kept}",
    section="changed-frames#another-look-without-rendering")
BY_KEYS = _row("renders-changed", "The changed frames are rendered",
    "Frames may differ from “{job}”{because}. The submission finds and renders only those.")
# fmt: on
