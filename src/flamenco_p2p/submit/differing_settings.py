"""Name the settings and overrides in which two jobs differ, as far as their results can differ."""

import ntpath
from collections.abc import Mapping
from typing import Any, Final

import msgspec

from flamenco_p2p.rules.files.transfer_mode import is_windows_path
from flamenco_p2p.submit.job_sources import JobSource
from flamenco_p2p.wire.submissions import Recipe

_SAME_PICTURES: Final = frozenset(
    {
        "chunk_size",
        "test_first",
        "test_percentage",
        "whole_shot_first",
        "in_order_because",
        "render.use_persistent_data",
    }
)
"""Settings and overrides that change how a job runs, but none of its results."""


def differences_from_request(
    job_type: str, wanted: Recipe, source: JobSource, defaults: Mapping[str, Any]
) -> list[str]:
    """Name the settings in which an earlier job differs from a request.

    A request that names no output also accepts a job that saved at the scene's own output path,
    as jobs from the add-on do.
    """
    if job_type != source.job["type"]:
        return ["job type"]
    earlier = source.recipe
    if wanted.labels != earlier.labels:
        return differing_keys(wanted.labels, earlier.labels)
    asked = {key: defaults.get(key) for key in earlier.settings} | {**wanted.settings}
    had = {**source.job["settings"], **earlier.settings}
    found = differing_keys(
        {key: _comparable(one) for key, one in asked.items()},
        {key: _comparable(had.get(key)) for key in asked},
    )
    found += differing_keys(wanted.overrides, earlier.overrides)
    found += sorted((wanted.each.keys() ^ earlier.each.keys()) - {"variant"})
    if wanted.scene_output and not earlier.scene_output:
        found.append("output")
    if not {*map(_comparable, wanted.whole_folders)} <= {*map(_comparable, earlier.whole_folders)}:
        found.append("folders")
    return found


def differing_settings(one: JobSource, other: JobSource) -> set[str]:
    values = ({k: _comparable(v) for k, v in each.job["settings"].items()} for each in (one, other))
    return {*differing_keys(*values)}


def _comparable(value: object) -> object:
    """Normalise a setting, so that all empty values, and all spellings of a Windows path, match."""
    if isinstance(value, str) and is_windows_path(value):
        return ntpath.normcase(value)
    return value or None


def differing_keys(one: Mapping[str, Any], other: Mapping[str, Any]) -> list[str]:
    # The trip through JSON turns tuples into lists, so that both compare equal.
    one, other = msgspec.json.decode(msgspec.json.encode([one, other]))
    return sorted(key for key in {*one, *other} - _SAME_PICTURES if one.get(key) != other.get(key))
