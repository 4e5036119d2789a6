"""The request body of a new job, for the command, the library and the add-on."""

from __future__ import annotations

import os
import platform
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

DEFAULT_JOB_TYPE = "simple-blender-render"
SCRIPT_JOB_TYPE = "run-script"


@dataclass(frozen=True, kw_only=True)
class NewJob:
    job_type: str = DEFAULT_JOB_TYPE
    etag: str = ""  # This hash identifies the version of the job type.
    name: str = ""
    settings: Mapping[str, Any] = field(default_factory=dict)
    overrides: dict[str, Any] = field(default_factory=dict)
    metadata: Mapping[str, str] = field(default_factory=dict)
    conditions: Mapping[str, Any] = field(default_factory=dict)
    priority: int = 50
    paused: bool = False
    comment: str = ""
    owner: str = ""
    tag: str = ""  # Only workers with the tag of this id get the job.
    saved_by: tuple[int, int] | None = None  # This version of Blender has saved the .blend.
    same_blender_only: bool = False
    allow_cpu: bool = False  # Machines without a suitable card may render a scene set to GPU.
    # If this is true, identical frames are rendered only once. None means `holds_by_default`.
    holds: bool | None = None
    set: Mapping[str, Any] | None = None  # This has the fields of `farm.jobs.SetMember`.
    keep: Mapping[str, Any] | None = None  # This has the fields of `farm.kept.Keep`.

    def body(self, submitter: str) -> dict[str, Any]:
        """Return the job as the API takes it. `submitter` is USER@HOST. Blocks briefly."""
        job: dict[str, Any] = {
            "name": self.name,
            "type": self.job_type,
            "type_etag": self.etag,
            "priority": self.priority,
            "submitter_platform": platform.system().lower(),
            "submitter": submitter,
            "comment": self.comment,
            "time_zone": local_time_zone(),
            "metadata": {"user.name": submitter.rpartition("@")[0], **self.metadata},
            "settings": dict(self.settings),
        }
        if self.saved_by:
            version = "{}.{}".format(*self.saved_by)
            job["blender"] = {"version": version, "newer_allowed": not self.same_blender_only}
        optional = {
            "worker_tag": self.tag,
            "owner": self.owner,
            "set": dict(self.set or {}),
            "keep": dict(self.keep or {}),
            "overrides": dict(self.overrides),
            "conditions": dict(self.conditions),
            "device": self.allow_cpu and {"cpu_allowed": True},
            "holds": holds_by_default() if self.holds is None else bool(self.holds),
            "initial_status": self.paused and "paused",
        }
        return job | {key: value for key, value in optional.items() if value}


def holds_by_default() -> bool:
    return os.environ.get("FLAMENCO_P2P_HOLDS", "").lower() not in ("0", "false", "no", "off")


def default_output_root(blendfile: str | Path) -> str:
    """Return the default folder for rendered frames; "" for a scene that was never saved."""
    return str(Path(blendfile).parent / "render") if blendfile else ""


def local_time_zone() -> str:
    """Return the IANA name of this machine's time zone, or "" to use the manager's time zone."""
    if name := os.environ.get("TZ", "").lstrip(":"):
        return name if "/" in name and not name.startswith("/") else ""
    try:
        return os.path.realpath("/etc/localtime").partition("/zoneinfo/")[2]  # noqa: TID251
    except OSError:  # `realpath` fails on some virtual drives of Windows.
        return ""
