"""Decide which machines are updated next and which Blender one copies, and report the progress.

All machines copy the new version first. Then one of them switches to it, and passes its whole
canary period. Then all others switch together, since machines with different versions do not share
their work. If one rolls back, the update stops.
"""

import datetime
import re
from collections.abc import Collection, Iterable, Sequence
from typing import Final, NamedTuple

from msgspec import structs

from flamenco_p2p.common.text import count_noun, join_names
from flamenco_p2p.common.versions import Rank, version_key
from flamenco_p2p.farm import software as records
from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, RenderDevices
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.software import Build, MachineSoftware, MachineUpdate, UpdateStep
from flamenco_p2p.farm.workers import InstalledBlender, Worker
from flamenco_p2p.rules.jobs.blender_needs import blender_fits, platform_fits
from flamenco_p2p.rules.jobs.scheduling import is_schedulable, job_sort_key, opens_file

_TARGET: Final = re.compile(r"(\S+) ([0-9a-f]{16}) ([0-9]{1,18}) ([0-9]{1,6})( chosen)?")

_STEPS: Final = {
    UpdateStep.COPYING: "copies and checks the new version",
    UpdateStep.FINISHING: "finishes its frames, then restarts",
    UpdateStep.STARTING: "starts the new version",
    UpdateStep.CANARY: "runs the new version as a canary",
}

_FIRST_UPDATED: Final = "0.6.0"  # Earlier versions cannot connect.

SETTLED_STEPS: Final = (UpdateStep.NONE, UpdateStep.CANARY)
"""A machine runs one version, and is not about to start another."""


class UpdateTarget(NamedTuple):
    """The update that a person has asked for."""

    version: str
    build: str
    attempt: int
    proven: int  # how many machines had the build then
    is_chosen: bool = False  # see `needs`

    def __str__(self) -> str:
        return " ".join(map(str, self[:4])) + " chosen" * self.is_chosen


def parse_target(text: str) -> UpdateTarget | None:
    """Return the update that the setting `update_to` names, if any."""
    if (match := _TARGET.fullmatch(text)) is None:
        return None
    return UpdateTarget(match[1], match[2], int(match[3]), int(match[4]), bool(match[5]))


def rank(build: Build) -> Rank:
    """Return a sort key; newer builds are greater."""
    return version_key(build.version), build.committed_s


def newest_build(machines: Iterable[MachineSoftware]) -> Build | None:
    """Return the newest build that a machine can give to the others."""
    builds = [one.build for one in machines if one.build and one.step is UpdateStep.NONE]
    return max(builds, key=lambda one: (rank(one), builds.count(one), one.id), default=None)


def holders(build: str, machines: Iterable[MachineSoftware]) -> list[MachineSoftware]:
    """Return the machines that run a build, and no longer as a canary."""
    return [one for one in machines if one.build and one.build.id == build and not one.step]


def needs(machine: MachineSoftware, build: Build, *, is_chosen: bool) -> bool:
    """A different build that is not newer is needed only if a person has chosen it."""
    if machine.build is None:
        return version_key(machine.version) <= version_key(build.version)
    if machine.build.id == build.id:
        return False
    return rank(machine.build) < rank(build) or (is_chosen and rank(machine.build) == rank(build))


def failure_of(machine: MachineSoftware, build: str) -> records.UpdateFailure | None:
    return machine.failure if machine.failure and machine.failure.build == build else None


def has_failed(machine: MachineSoftware, target: UpdateTarget) -> bool:
    failure = failure_of(machine, target.build)
    return failure is not None and failure.attempt == target.attempt


def must_stop(target: UpdateTarget, machines: Iterable[MachineSoftware]) -> bool:
    failures = (one.failure for one in machines if has_failed(one, target))
    return any(one and one.went_back for one in failures)


def waiting_machines(
    target: UpdateTarget, machines: Sequence[MachineSoftware]
) -> list[MachineSoftware]:
    """Return the machines that have not begun the update yet, and can."""
    sources = holders(target.build, machines)
    if not sources or (build := sources[0].build) is None:
        return []
    return [
        one
        for one in machines
        if needs(one, build, is_chosen=target.is_chosen)
        and not one.by_hand
        and one.step is UpdateStep.NONE
        and not has_failed(one, target)
    ]


def next_to_copy(
    target: UpdateTarget, machines: Sequence[MachineSoftware]
) -> list[MachineSoftware]:
    """Return the machines that begin to copy the new version now."""
    return [one for one in waiting_machines(target, machines) if one.copied_build != target.build]


def next_to_switch(
    target: UpdateTarget, machines: Sequence[MachineSoftware], busy: Collection[str]
) -> list[MachineSoftware]:
    """Return the machines that switch to the new version now. `busy`: the nodes that run a task.

    The canary is the machine that is missed least. One on which an earlier attempt has failed is
    chosen last, so that it keeps back no other.
    """
    steps = {one.step for one in machines} - {UpdateStep.NONE}
    if UpdateStep.COPYING in steps or next_to_copy(target, machines):
        return []

    def order(one: MachineSoftware) -> tuple[bool, bool, bool, str]:
        has_failed_before = failure_of(one, target.build) is not None
        return has_failed_before, one.is_manager, one.node in busy, one.name

    waiting = sorted(waiting_machines(target, machines), key=order)
    if len(holders(target.build, machines)) > target.proven:
        return waiting
    return [] if steps else waiting[:1]


def awaits_other_versions(
    target: UpdateTarget, machines: Sequence[MachineSoftware], other_versions: Collection[str]
) -> bool:
    """Return whether machines are still to bring what they render with their present version.

    `other_versions`: the nodes that do not share the coordinator's log.
    """
    waiting = waiting_machines(target, machines)
    coming = [*waiting, *(one for one in machines if one.step not in SETTLED_STEPS)]
    return any(one.node in other_versions or one.step is UpdateStep.STARTING for one in coming)


def last_updated(machines: Sequence[MachineSoftware]) -> list[MachineSoftware]:
    """Return the machines that have the newest build which the farm has given to any."""
    updated = [one for one in machines if one.former_version and one.build]
    newest = max((one.build for one in updated if one.build), key=rank, default=None)
    return [one for one in updated if one.build == newest]


def why_no_undo(machines: Sequence[MachineSoftware]) -> str:
    """Return why the last update cannot be undone; "" if it can."""
    if changing := [one.name for one in machines if one.step not in SETTLED_STEPS]:
        return f"To undo the update, wait for {join_names(changing)} to finish the present step."
    if not (updated := last_updated(machines)):
        return "No machine that is on has an update from the farm."
    if not all(one.can_go_back for one in updated):
        return "The update cannot be undone, as the farm's data has a newer format now."
    return ""


def farm_update(
    machines: Sequence[MachineSoftware], off: Sequence[NodeView], target: UpdateTarget | None
) -> records.FarmUpdate:
    """Return the state of the farm's update. `machines`: those that are on; at least one."""
    waiting = [] if target is None else waiting_machines(target, machines)
    is_running = bool(waiting) or any(one.step for one in machines)
    build = newest = newest_build(machines)
    if target is not None and is_running:
        build = next((m.build for m in machines if m.build and m.build.id == target.build), build)
    builds = {one.build for one in machines if one.build is not None}
    version = machines[0].version if build is None else _title(build, builds)
    rows = [_row(one, build, builds, waits=one in waiting) for one in machines]
    rows += map(_row_without_answer, off)
    possible = [one for one in rows if one.state in ("outdated", "failed")]
    offer = f"Update {count_noun(len(possible), 'machine')} to {version}"
    headline = _headline(rows, version, is_running=is_running)
    if build and newest and rank(newest) > rank(build):
        headline += f" For the newer {_title(newest, builds)}, update again when this has ended."
    if returning := [one for one in machines if one.is_going_back]:
        headline = f"Undoing the update: {count_noun(len(returning), 'machine')} left."
    formers = {one.former_version for one in last_updated(machines) if not one.is_going_back}
    return records.FarmUpdate(
        former_version=" and ".join(sorted(formers)),
        why_no_undo=why_no_undo(machines) if formers else "",
        headline=headline,
        version=version,
        offer=offer if possible and not is_running else "",
        is_running=is_running,
        machines=tuple(sorted(rows, key=lambda one: one.name)),
    )


def _title(build: Build, builds: set[Build]) -> str:
    """Return a build's version, with as much as tells it from the others."""
    others = [one for one in builds if one.version == build.version and one.id != build.id]
    if not others:
        return build.version
    if not build.committed_s or any(one.committed_s == build.committed_s for one in others):
        return f"{build.version} (build {build.id[:6]})"
    committed = datetime.datetime.fromtimestamp(min(build.committed_s, 2**34), datetime.UTC)
    return f"{build.version} of {committed:%Y-%m-%d %H:%M} UTC"


def _row(
    machine: MachineSoftware, build: Build | None, builds: set[Build], *, waits: bool
) -> MachineUpdate:
    failure = None if build is None else failure_of(machine, build.id)
    state: records.UpdateState
    if machine.is_going_back:
        state, text = "updating", f"finishes its frames, then goes back to {machine.former_version}"
    elif machine.step:
        state, text = "updating", _STEPS[machine.step]
    elif waits:
        state, text = "waiting", "waits for its turn"
    elif build is not None and not failure and not needs(machine, build, is_chosen=False):
        is_same = machine.build is not None and machine.build.id == build.id
        state, text = "current", "is up to date" if is_same else "has a different build"
    elif machine.by_hand:
        state, text = "by-hand", f"is not updated by the farm. {machine.by_hand}"
    elif failure is not None:
        verb = "went back to its former version" if failure.went_back else "was not updated"
        state, text = "failed", f"{verb}: {failure.why}"
    else:
        state, text = "outdated", "can be updated"
    return MachineUpdate(
        node=machine.node, name=machine.name, state=state, text=text, copies=machine.copies,
        version=machine.version if machine.build is None else _title(machine.build, builds),
        notes=machine.notes, blender_offer=machine.blender_offer,
    )  # fmt: skip


def _row_without_answer(node: NodeView) -> MachineUpdate:
    row = MachineUpdate(
        node=format_id(node.id), name=node.name, version=node.version or "unknown",
        state="off", text="does not answer",
    )  # fmt: skip
    is_running = node.contact is Contact.OTHER_VERSION
    if is_running and version_key(node.version) < version_key(_FIRST_UPDATED):
        how = "Install the new version there, as you did the first time."
        return structs.replace(row, state="by-hand", text=f"is not updated by the farm. {how}")
    return row


def _headline(rows: Sequence[MachineUpdate], version: str, *, is_running: bool) -> str:
    def names(*states: str) -> list[str]:
        return sorted(one.name for one in rows if one.state in states)

    if is_running:
        left = count_noun(len(names("updating", "waiting")), "machine")
        return f"Updating to {version}: {left} left."
    if failed := names("failed"):
        return f"The update to {version} has failed on {join_names(failed)}."
    by_hand = sorted(one.name for one in rows if one.state == "by-hand" and one.version == version)
    if older := [one for one in names("outdated", "by-hand") if one not in by_hand]:
        verb = "has" if len(older) == 1 else "have"
        return f"{join_names(older)} {verb} an older version than {version}."
    if by_hand:  # such as one whose program was replaced while it runs
        verb = "needs" if len(by_hand) == 1 else "need"
        return f"{join_names(by_hand)} {verb} a restart or an update by hand."
    if len({one.version for one in rows if one.state == "current"}) > 1:
        return "The machines have different builds, of which none is newer."
    return f"All machines{' that are on' if names('off') else ''} have version {version}."


def jobs_for(worker: Worker, jobs: Iterable[Job]) -> list[Job]:
    """Return the waiting jobs that a worker could render with the right Blender, in their order."""
    suitable = (
        job
        for job in jobs
        if job.tally.ready
        and is_schedulable(job)
        and opens_file(job)
        and job.spec.worker_tag in (None, *worker.tags)
        and platform_fits(job.spec.device, worker.platform)
    )
    return sorted(suitable, key=job_sort_key)


def lacks_blender(job: Job, worker: Worker) -> bool:
    """Return whether another Blender would let a worker render a job.

    It would not if the machine lacks the memory or the graphics card.
    """
    if not worker.blenders:
        return True
    if blender_fits(job.spec, worker.blenders):
        return False
    hardware = structs.replace(job.spec.device, features=(), unfit=())
    return blender_fits(structs.replace(job.spec, blender=None, device=hardware), worker.blenders)


def best_offer(
    job: Job, offers: Iterable[records.PortableProgram]
) -> records.PortableProgram | None:
    """Return the Blender to copy for a job: of the nearest series that fits, the newest one."""
    fitting = [one for one in offers if fits(job, one)]
    if job.spec.blender is None:  # only the newest one surely opens its file
        return max(fitting, key=lambda one: (one.version, one.id), default=None)
    return min(fitting, key=lambda one: (one.version[:2], -one.version[2], one.id), default=None)


def fits(job: Job, program: records.PortableProgram) -> bool:
    """Return whether a program is a Blender with the version and the features that a job needs."""
    if program.kind != "blender" or len(program.version) != 3:
        return False
    return version_fits(job, program.version, program.missing_features)


def version_fits(
    job: Job, version: tuple[int, ...], missing_features: tuple[str, ...] = ()
) -> bool:
    major, minor, patch = version
    devices = RenderDevices(missing_features=missing_features)
    need = job.spec.device
    software = structs.replace(
        NO_DEVICE_NEED, features=need.features, secondary=need.secondary, unfit=need.unfit
    )
    blender = InstalledBlender(major=major, minor=minor, patch=patch, devices=devices)
    return blender_fits(structs.replace(job.spec, device=software), [blender])
