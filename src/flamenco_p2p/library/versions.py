"""Finds out, before jobs with `--only` or `--changed-frames` go, what each of them would render.

The submission decides that again, from the files that it has stored; comparisons are cached.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.library.node_submission import find_changed_frames
from flamenco_p2p.library.submission import Planned, Submitted, Submitter
from flamenco_p2p.wire.submissions import ChangedFrames


@dataclass
class NewVersions:
    due: list[Planned] = field(default_factory=list)
    current: list[Submitted] = field(default_factory=list)  # earlier jobs that need no new one
    failed: list[tuple[str, FarmError]] = field(default_factory=list)
    changes: dict[str, ChangedFrames] = field(default_factory=dict)  # by the name of the job


async def compare_with_earlier(
    submitter: Submitter, planned: Sequence[Planned], *, will_submit: bool = False
) -> NewVersions:
    """Say what each job would render, unless its submission will. Raises `FarmError`."""
    found = NewVersions()
    for one in planned:
        name, request = one.job["name"], one.request
        if not (request.only_frames or request.changed_frames):
            found.due.append(one)
            continue
        current = {name for name, changes in found.changes.items() if changes.is_current}
        one = replace(one, after=tuple(other for other in one.after if other not in current))
        if one.after and request.changed_frames:  # what it reads is not rendered yet
            found.due.append(one)
            continue
        submitter.show_step(f"Comparing {name} with its last version")
        try:
            if one.blendfile is None:
                raise Refused("Without a .blend, no frames can be kept.", remedy="Name the file.")
            changes = await find_changed_frames(await submitter.node(), one.wanted)
        except Refused as error:
            found.failed.append((name, error))
            continue
        found.changes[name] = changes
        if changes.is_current or not will_submit:
            submitter.show_changes(changes, name if len(planned) > 1 else "")
        if changes.is_current:
            job = await submitter.fetch_job(changes.job_id)
            found.current.append(Submitted(job, one.output_folder))
        else:
            found.due.append(replace(one, changes=changes))
    return found
