"""Machines are updated one by one, and people are told how far that is."""

from typing import Any

import pytest

from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.software import Build, MachineSoftware, UpdateFailure, UpdateStep
from flamenco_p2p.features.software.rules import (
    UpdateTarget,
    farm_update,
    last_updated,
    must_stop,
    next_machine,
    parse_target,
    why_no_undo,
)

OLD, NEW = Build(id="a" * 16, version="0.9.0"), Build(id="b" * 16, version="0.10.0")
WISH = UpdateTarget(NEW.version, NEW.id, attempt=7, proven=1)


def machine(name: str, build: Build = OLD, **more: Any) -> MachineSoftware:
    return MachineSoftware(node=name, name=name, version=build.version, build=build, **more)


def following(
    *machines: MachineSoftware, target: UpdateTarget = WISH, busy: str = ""
) -> str | None:
    found = next_machine(target, [machine("source", NEW), *machines], "boss", [busy])
    return None if found is None else found.name


def failure(attempt: int, *, went_back: bool) -> UpdateFailure:
    return UpdateFailure(build=NEW.id, attempt=attempt, why="It crashed.", went_back=went_back)


def test_idle_machines_come_first_and_the_manager_last() -> None:
    assert following(machine("boss"), machine("c"), machine("d"), busy="c") == "d"
    assert following(machine("boss"), machine("c"), busy="c") == "c"
    assert following(machine("boss")) == "boss"


@pytest.mark.parametrize("step", [UpdateStep.COPYING, UpdateStep.FINISHING, UpdateStep.STARTING])
def test_no_machine_begins_before_the_last_one_is_back(step: UpdateStep) -> None:
    assert following(machine("a", NEW), machine("b", step=step), machine("c")) is None


def test_only_the_first_machine_has_to_pass_its_trial_before_the_next() -> None:
    on_canary = machine("b", NEW, step=UpdateStep.CANARY)
    assert following(on_canary, machine("c")) is None
    assert following(machine("a", NEW), on_canary, machine("c")) == "c"


def test_a_machine_that_went_back_stops_this_attempt_and_comes_last_in_the_next() -> None:
    assert must_stop(WISH, [machine("a", failure=failure(7, went_back=True))])
    earlier = machine("a", failure=failure(6, went_back=True))
    assert not must_stop(WISH, [earlier])
    assert following(earlier, machine("boss")) == "boss"
    assert following(earlier) == "a"


def test_machines_that_cannot_take_the_version_keep_back_no_other() -> None:
    unable = machine("a", failure=failure(7, went_back=False)), machine("b", by_hand="Use apt.")
    assert not must_stop(WISH, unable)
    assert following(*unable) is None
    assert following(*unable, machine("c")) == "c"


def test_a_build_replaces_one_that_is_not_older_only_if_it_is_as_new_and_chosen() -> None:
    chosen = WISH._replace(is_chosen=True)
    other = machine("a", Build(id="c" * 16, version=NEW.version))
    assert (following(other), following(other, target=chosen)) == (None, "a")
    later = machine("a", Build(id="c" * 16, version=NEW.version, committed_s=1))
    assert following(later, target=chosen) is None
    assert [parse_target(str(one)) for one in (WISH, chosen, "stopped")] == [WISH, chosen, None]


def test_the_offer_counts_the_machines_that_the_farm_can_update() -> None:
    machines = [machine("a", NEW), machine("b"), machine("c"), machine("d", by_hand="Use apt.")]
    report = farm_update(machines, (), None)
    assert report.offer == "Update 2 machines to 0.10.0"
    assert report.machines[3].text == "is not updated by the farm. Use apt."
    running = farm_update(machines, (), WISH)
    assert (running.offer, running.headline) == ("", "Updating to 0.10.0: 2 machines left.")


def test_a_machine_that_would_refuse_the_version_is_told_to_update_by_hand() -> None:
    machines = [machine("a", NEW), machine("b", Build(id="c" * 16, version="0.5.0", formats="1"))]
    report = farm_update(machines, (), WISH)
    assert (report.offer, report.is_running, report.machines[1].state) == ("", False, "by-hand")
    assert "by hand" in report.machines[1].text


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
    assert "b has restarted" in why_no_undo([updated("a"), machine("b", step=UpdateStep.COPYING)])
