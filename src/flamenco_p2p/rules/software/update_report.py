"""Say which versions the machines have, and how far their update is."""

from __future__ import annotations

import datetime
from collections.abc import Sequence
from typing import Final

from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.software import (
    Build,
    FarmUpdate,
    MachineSoftware,
    MachineUpdate,
    UpdateState,
    UpdateStep,
)
from flamenco_p2p.farm.text import count_noun, join_names
from flamenco_p2p.rules.software import rollout
from flamenco_p2p.rules.software.rollout import Wish

_STEPS: Final = {
    UpdateStep.COPYING: "copies and checks the new version",
    UpdateStep.FINISHING: "finishes its frames, then restarts",
    UpdateStep.STARTING: "starts the new version",
    UpdateStep.ON_TRIAL: "runs the new version on trial",
}


def farm_update(
    machines: Sequence[MachineSoftware], off: Sequence[NodeView], wish: Wish | None
) -> FarmUpdate:
    """Return the state of the farm's update. `machines`: those that are on; at least one."""
    waiting = [] if wish is None else rollout.waiting(wish, machines)
    is_running = bool(waiting) or any(one.step for one in machines)
    build = newest = rollout.newest(machines)
    if wish is not None and is_running:
        build = next((m.build for m in machines if m.build and m.build.id == wish.build), build)
    builds = {one.build for one in machines if one.build is not None}
    version = machines[0].version if build is None else _title(build, builds)
    rows = [_row(one, build, builds, waits=one in waiting) for one in machines]
    rows += [
        MachineUpdate(
            node=format_id(one.id), name=one.name, version=one.version or "unknown",
            state="off", text="does not answer",
        )
        for one in off
    ]  # fmt: skip
    possible = [one for one in rows if one.state in ("outdated", "failed")]
    offer = f"Update {count_noun(len(possible), 'machine')} to {version}"
    headline = _headline(rows, version, is_running=is_running)
    if build and newest and rollout.rank(newest) > rollout.rank(build):
        headline += f" For the newer {_title(newest, builds)}, update again when this has ended."
    return FarmUpdate(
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
    failure = None if build is None else rollout.failure_of(machine, build.id)
    state: UpdateState
    if machine.step:
        state, text = "updating", _STEPS[machine.step]
    elif waits:
        state, text = "waiting", "waits for its turn"
    elif build is not None and not failure and not rollout.needs(machine, build, is_chosen=False):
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
        notes=machine.notes,
    )  # fmt: skip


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
