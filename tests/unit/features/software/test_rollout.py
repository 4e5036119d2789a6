"""All machines copy an update, one tries it, and the others follow; people see the progress."""

from typing import Any

import pytest

from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.software import Build, MachineSoftware, UpdateFailure, UpdateStep
from flamenco_p2p.features.software.rules import (
    UpdateTarget,
    awaits_other_versions,
    farm_update,
    last_updated,
    must_stop,
    next_to_copy,
    next_to_switch,
    parse_target,
    why_no_undo,
)

OLD, NEW = Build(id="a" * 16, version="0.9.0"), Build(id="b" * 16, version="0.10.0")
WISH = UpdateTarget(NEW.version, NEW.id, attempt=7, proven=1)


def machine(name: str, build: Build = OLD, **more: Any) -> MachineSoftware:
    return MachineSoftware(node=name, name=name, version=build.version, build=build, **more)


def ready(name: str, build: Build = OLD, **more: Any) -> MachineSoftware:
    return machine(name, build, copied_build=NEW.id, **more)


def copying(*machines: MachineSoftware, target: UpdateTarget = WISH) -> list[str]:
    return [one.name for one in next_to_copy(target, [machine("source", NEW), *machines])]


def switching(*machines: MachineSoftware, busy: str = "") -> list[str]:
    return [one.name for one in next_to_switch(WISH, [machine("source", NEW), *machines], [busy])]


def failure(attempt: int, *, went_back: bool) -> UpdateFailure:
    return UpdateFailure(build=NEW.id, attempt=attempt, why="It crashed.", went_back=went_back)


def test_no_machine_switches_before_all_have_copied_the_version() -> None:
    machines = machine("a"), machine("b", copied_build="c" * 16), ready("c")
    assert (copying(*machines), switching(*machines)) == (["a", "b"], [])
    machines = machine("a", step=UpdateStep.COPYING), ready("b"), machine("passed", NEW)
    assert (copying(*machines), switching(*machines)) == ([], [])


def test_the_canary_is_an_idle_machine_and_no_manager() -> None:
    boss = ready("boss", is_manager=True)
    assert switching(boss, ready("c"), ready("d"), busy="c") == ["d"]
    assert switching(boss, ready("c"), busy="c") == ["c"]
    assert switching(boss) == ["boss"]


@pytest.mark.parametrize("step", [UpdateStep.FINISHING, UpdateStep.STARTING, UpdateStep.CANARY])
def test_no_machine_follows_before_the_canary_has_passed(step: UpdateStep) -> None:
    build = OLD if step is UpdateStep.FINISHING else NEW
    assert switching(machine("a", build, step=step), ready("b")) == []


def test_after_the_canary_all_others_switch_together() -> None:
    passed, slow = machine("a", NEW), ready("d", step=UpdateStep.FINISHING)
    assert switching(passed, ready("b"), ready("c"), slow, busy="c") == ["b", "c"]


def test_a_machine_that_went_back_stops_this_attempt_and_is_not_the_next_canary() -> None:
    assert must_stop(WISH, [machine("a", failure=failure(7, went_back=True))])
    earlier = ready("a", failure=failure(6, went_back=True))
    assert not must_stop(WISH, [earlier])
    assert switching(earlier, ready("boss", is_manager=True)) == ["boss"]
    assert switching(earlier) == ["a"]


def test_machines_that_cannot_take_the_version_keep_back_no_other() -> None:
    unable = machine("a", failure=failure(7, went_back=False)), machine("b", by_hand="Use apt.")
    assert not must_stop(WISH, unable)
    assert (copying(*unable), switching(*unable)) == ([], [])
    assert switching(*unable, ready("c")) == ["c"]


def test_the_newer_branch_waits_until_the_older_machines_have_brought_their_frames() -> None:
    def awaits(other: MachineSoftware) -> bool:
        older = [other.node] if other.build == OLD else []
        return awaits_other_versions(WISH, [machine("source", NEW), other], older)

    assert awaits(machine("a"))
    assert awaits(ready("a", step=UpdateStep.FINISHING))
    assert awaits(machine("a", NEW, step=UpdateStep.STARTING))
    assert not awaits(machine("a", NEW, step=UpdateStep.CANARY))
    assert not awaits(machine("a", by_hand="Use apt."))
    same_log = [machine("source", NEW), machine("a")]
    assert not awaits_other_versions(WISH, same_log, other_versions=())


def test_a_build_replaces_one_that_is_not_older_only_if_it_is_as_new_and_chosen() -> None:
    chosen = WISH._replace(is_chosen=True)
    other = machine("a", Build(id="c" * 16, version=NEW.version))
    assert (copying(other), copying(other, target=chosen)) == ([], ["a"])
    later = machine("a", Build(id="c" * 16, version=NEW.version, committed_s=1))
    assert copying(later, target=chosen) == []
    assert [parse_target(str(one)) for one in (WISH, chosen, "stopped")] == [WISH, chosen, None]


def test_the_offer_counts_the_machines_that_the_farm_can_update() -> None:
    machines = [machine("a", NEW), machine("b"), machine("c"), machine("d", by_hand="Use apt.")]
    report = farm_update(machines, (), None)
    assert report.offer == "Update 2 machines to 0.10.0"
    assert report.machines[3].text == "is not updated by the farm. Use apt."
    running = farm_update(machines, (), WISH)
    assert (running.offer, running.headline) == ("", "Updating to 0.10.0: 2 machines left.")


def test_a_later_commit_with_the_same_number_is_offered_by_its_time() -> None:
    later = Build(id="c" * 16, version=OLD.version, committed_s=1_800_000_000)
    report = farm_update([machine("a"), machine("b", later)], (), None)
    assert report.offer == "Update 1 machine to 0.9.0 of 2027-01-15 08:00 UTC"


def test_a_running_update_names_a_newer_version_that_it_does_not_bring() -> None:
    newer = machine("c", Build(id="c" * 16, version="0.11.0"))
    headline = farm_update([machine("a", NEW), machine("b"), newer], (), WISH).headline
    assert headline.startswith("Updating to 0.10.0: 1 machine left. For the newer 0.11.0,")


def test_a_machine_whose_program_was_replaced_is_not_called_older() -> None:
    replaced = MachineSoftware(node="a", name="a", version=OLD.version, by_hand="Restart it.")
    report = farm_update([replaced, machine("b")], (), None)
    assert report.headline == "a needs a restart or an update by hand."


def test_a_running_machine_that_cannot_connect_is_updated_by_hand() -> None:
    old = NodeView(id=NodeId(bytes(16)), name="b", version="0.5.0", contact=Contact.OTHER_VERSION)
    report = farm_update([machine("a", NEW)], [old], None)
    assert report.machines[1].state == "by-hand"
    assert report.headline.startswith("b has an older version")


def test_the_version_of_a_machine_that_is_off_is_never_empty() -> None:
    report = farm_update([machine("a")], [NodeView(id=NodeId(bytes(16)), name="b")], None)
    assert report.machines[1].version == "unknown"


def updated(name: str, build: Build = NEW, **more: Any) -> MachineSoftware:
    return machine(name, build, **{"former_version": "0.8.0", "can_go_back": True} | more)


def test_undoing_concerns_only_the_machines_of_the_last_update() -> None:
    machines = [machine("by hand", NEW), updated("a"), updated("missed it", OLD)]
    assert [one.name for one in last_updated(machines)] == ["a"]
    report = farm_update(machines, (), None)
    assert (report.former_version, report.why_no_undo) == ("0.8.0", "")
    assert farm_update(machines[:1], (), None).former_version == ""


def test_an_update_is_not_undone_after_a_new_format_or_during_a_restart() -> None:
    assert why_no_undo([updated("a", step=UpdateStep.CANARY)]) == ""
    assert "newer format" in why_no_undo([updated("a"), updated("b", can_go_back=False)])
    assert "wait for b" in why_no_undo([updated("a"), machine("b", step=UpdateStep.COPYING)])
