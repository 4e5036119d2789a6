"""Decide which shot a job is a version of, also after Blender's *Save Incremental*."""

from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

import msgspec

from flamenco_p2p.common.frames.keys import is_later_save, shot_name
from flamenco_p2p.farm.jobs import Job, JobSpec, ShotVersion
from flamenco_p2p.rules.files.transfer_mode import OUTPUT_PATH_SETTING, with_forward_slashes


class ShotFile(NamedTuple):
    """The name of a job's .blend, and the path to which the job saves its frames."""

    name: str
    output_path: str


def shot_version(job: Job) -> ShotVersion:
    spec, settings = job.spec, _texts(job.spec.settings)
    return ShotVersion(
        job=job.id,
        name=spec.name,
        project=spec.project,
        shot=spec.shot_name,
        number=job.version or 0,
        created_ms=job.created_ms,
        scene=settings.get("scene", ""),
        output_path=settings.get(OUTPUT_PATH_SETTING, ""),
        submitter=spec.submitter,
    )


@lru_cache(4096)  # The result is cached, as this is asked again with each finished frame of a job.
def _texts(settings: bytes) -> Mapping[str, str]:
    """Return a job's settings for file, scene and output path, leaving out any that is no text."""
    values = msgspec.json.decode(settings or b"{}", type=dict[str, object])
    found = ((key, values.get(key)) for key in ("blendfile", "scene", OUTPUT_PATH_SETTING))
    return {key: value for key, value in found if isinstance(value, str)}


def shot_file(spec: JobSpec) -> ShotFile | None:
    """Return the file of a job that is named after its .blend, else None.

    Jobs of a set also give None, as the files of a set are different shots.
    """
    settings = _texts(spec.settings)
    path = with_forward_slashes(settings.get("blendfile", ""))
    if spec.in_set or path.rpartition("/")[2].rpartition(".")[0] != spec.name:
        return None
    return ShotFile(spec.name, settings.get(OUTPUT_PATH_SETTING, ""))


def continues(new: ShotFile, earlier: ShotFile) -> bool:
    """Return whether a file is a later save of another file of its folder.

    Numbers usually tell shots apart, so `sh011` only continues `sh010` if both save the same files.
    """
    has_same_output = bool(new.output_path) and new.output_path == earlier.output_path
    is_renumbered = has_same_output and shot_name(new.name) == shot_name(earlier.name)
    return is_renumbered or is_later_save(new.name, earlier.name)
