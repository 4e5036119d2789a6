"""For whom a machine renders, depending on the people there."""

import math

import pytest

from flamenco_p2p.farm.workers import Takes, UseSetting
from flamenco_p2p.rules.workers.machine_use import Judgement, MachineUse, Presence, is_person_there

START_S = 1000.0


def judge(
    presence: Presence, *, after_s: float = 3600.0, by_hand: bool = False, **settings: object
) -> Judgement:
    """Judge a machine whose program has started `after_s` ago."""
    use = MachineUse(started_by_hand=by_hand, now_s=START_S)
    return use.judge(presence, now_s=START_S + after_s, **settings)


@pytest.mark.parametrize(
    ("presence", "takes", "reason"),
    [
        (Presence(idle_s=299), Takes.OWN, "in use"),
        (Presence(idle_s=301), Takes.EVERYTHING, ""),
        (Presence(idle_s=math.inf), Takes.EVERYTHING, ""),
        (Presence(idle_s=math.inf, occupied_by="another program's load"), Takes.EVERYTHING, ""),
        (Presence(idle_s=900, occupied_by="a film"), Takes.OWN, "in use: a film"),
        (Presence(idle_s=900, on_battery=True), Takes.NOTHING, "on battery"),
    ],
)
def test_a_machine_renders_for_others_only_while_nobody_needs_it(
    presence: Presence, takes: Takes, reason: str
) -> None:
    judgement = judge(presence)
    assert (judgement.takes, judgement.reason) == (takes, reason)


def test_a_machine_of_which_nothing_is_known_renders_gently_and_says_why() -> None:
    judgement = judge(Presence(idle_s=None, unknown="this desktop does not tell"))
    assert judgement.takes is Takes.EVERYTHING
    assert judgement.is_gentle
    assert judgement.reason == "renders gently: this desktop does not tell"


def test_started_by_hand_it_renders_at_once_until_the_person_goes_on_working() -> None:
    use = MachineUse(started_by_hand=True, now_s=START_S)
    typing = Presence(idle_s=0.5)
    assert use.judge(typing, now_s=START_S + 1).takes is Takes.EVERYTHING
    assert use.judge(typing, now_s=START_S + 119).takes is Takes.EVERYTHING
    assert use.judge(typing, now_s=START_S + 121).takes is Takes.OWN
    assert use.judge(Presence(idle_s=100), now_s=START_S + 221).takes is Takes.OWN


def test_started_by_hand_the_rule_begins_when_the_person_has_been_away() -> None:
    use = MachineUse(started_by_hand=True, now_s=START_S)
    assert use.judge(Presence(idle_s=60), now_s=START_S + 70).takes is Takes.EVERYTHING
    assert use.judge(Presence(idle_s=301), now_s=START_S + 311).takes is Takes.EVERYTHING
    assert use.judge(Presence(idle_s=0), now_s=START_S + 312).takes is Takes.OWN


@pytest.mark.parametrize(
    ("use", "takes"),
    [
        (UseSetting.AUTO, Takes.EVERYTHING),
        (UseSetting.ALWAYS, Takes.EVERYTHING),
        (UseSetting.IDLE, Takes.OWN),
        (UseSetting.NEVER, Takes.NOTHING),
    ],
)
def test_the_setting_decides_about_a_machine_that_was_just_started(
    use: UseSetting, takes: Takes
) -> None:
    assert judge(Presence(idle_s=0), after_s=1, by_hand=True, use=use).takes is takes


def test_a_battery_counts_whatever_the_setting_unless_it_is_allowed() -> None:
    unplugged = Presence(idle_s=0, on_battery=True)
    assert judge(unplugged, use=UseSetting.ALWAYS).takes is Takes.NOTHING
    allowed = judge(unplugged, use=UseSetting.ALWAYS, on_battery_allowed=True)
    assert allowed.takes is Takes.EVERYTHING


def test_tasks_wait_at_a_machine_unless_it_will_never_render_again() -> None:
    assert judge(Presence(idle_s=0)).may_hold
    assert not judge(Presence(idle_s=0), use=UseSetting.NEVER).may_hold


@pytest.mark.parametrize(
    ("presence", "is_there"),
    [
        (Presence(idle_s=10), True),
        (Presence(idle_s=900), False),
        (Presence(idle_s=900, occupied_by="a full-screen program"), True),
        (Presence(idle_s=math.inf), False),
        (Presence(idle_s=None, unknown="the display cannot be read"), False),
    ],
)
def test_a_person_is_only_there_if_the_machine_sees_that(
    presence: Presence, is_there: bool
) -> None:
    assert is_person_there(presence, 300) == is_there
