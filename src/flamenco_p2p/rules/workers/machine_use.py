"""Decide for whom a machine renders, from what is known about the people there.

A machine that nobody uses renders for everybody; a machine in use only renders its own person's
jobs. A sleep schedule comes first: a worker that sleeps asks for no tasks.
"""

import math
from collections.abc import Collection
from enum import StrEnum
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.workers import Takes, UseSetting

JUST_STARTED_S: Final = 120.0
"""A person who starts the node by hand wants it to render, so input is ignored for this long."""

SCREEN_KEPT_ON: Final = "a program that keeps the screen on"

_IN_SESSION: Final = "Start flamenco-p2p on the desktop of the person who works here"


class Presence(Struct, frozen=True, kw_only=True):
    """What is known about the people at this machine."""

    # Seconds since the last input; infinite without keyboard and mouse, or without a login.
    idle_s: float | None
    unknown: str = ""  # Why `idle_s` is None.
    # What else shows that a person needs the machine, such as “a full-screen program”.
    occupied_by: str = ""
    on_battery: bool = False


class Judgement(Struct, frozen=True, kw_only=True):
    takes: Takes = Takes.EVERYTHING
    reason: str = ""  # Why the machine does not render everybody's jobs.
    is_gentle: bool = False  # True if the farm's programs must give way to all other programs.
    # True if a task that must stop may stay suspended here, as the machine will be free again.
    may_hold: bool = True


class MachineUse:
    """Decides over time for whom one machine renders.

    `started_by_hand` says that a person has started the node, not the system at login or boot.
    """

    def __init__(self, *, started_by_hand: bool, now_s: float) -> None:
        self._has_consent = started_by_hand
        self._started_s = now_s

    def judge(
        self,
        presence: Presence,
        *,
        now_s: float,
        use: UseSetting = UseSetting.AUTO,
        away_after_s: float = 300.0,
        on_battery_allowed: bool = False,
    ) -> Judgement:
        if self._has_consent and presence.idle_s is not None:
            kept_working = now_s - presence.idle_s >= self._started_s + JUST_STARTED_S
            self._has_consent = not (kept_working or presence.idle_s >= away_after_s)
        if use is UseSetting.NEVER:
            return Judgement(takes=Takes.NOTHING, reason="set to never render", may_hold=False)
        if presence.on_battery and not on_battery_allowed:
            return Judgement(takes=Takes.NOTHING, reason="on battery")
        if use is UseSetting.ALWAYS:
            return Judgement(is_gentle=presence.idle_s != math.inf)
        if use is UseSetting.AUTO and self._has_consent:
            return Judgement(is_gentle=True)
        if presence.idle_s == math.inf:
            return Judgement()
        if presence.occupied_by:
            return _in_use(f"in use: {presence.occupied_by}")
        if presence.idle_s is None:
            return Judgement(reason=f"renders gently: {presence.unknown}", is_gentle=True)
        return _in_use("in use") if presence.idle_s < away_after_s else Judgement()


def is_person_there(presence: Presence, away_after_s: float) -> bool:
    """Return whether somebody is seen to use a machine, no matter for whom it renders."""
    has_input = presence.idle_s is not None and presence.idle_s < away_after_s
    return has_input or (bool(presence.occupied_by) and presence.idle_s != math.inf)


def _in_use(reason: str) -> Judgement:
    return Judgement(takes=Takes.OWN, reason=reason, is_gentle=True)


def submitter_name(submitter: str) -> str:
    """Return the name in USER@HOST, in a form for comparison."""
    return submitter.partition("@")[0].strip().casefold()


def is_own_job(submitter: str, person: str, known_names: Collection[str]) -> bool:
    """Return whether a job was submitted on a person's machine, or under that person's name.

    `submitter` and `person` are USER@HOST, or "" if unknown. `known_names` has the `submitter_name`
    of all submitters. If there is only one, all machines are that person's: a laptop and a spare
    desktop render everything.
    """
    if len(known_names) <= 1:
        return True
    is_same_person = submitter_name(submitter) == submitter_name(person) != ""
    return is_same_person or _host(submitter) == _host(person) != ""


def _host(submitter: str) -> str:
    """Return the host in USER@HOST without its domain, which not every program adds."""
    return submitter.partition("@")[2].strip().casefold().partition(".")[0]


class UnknownUse(StrEnum):
    """Why it is unknown whether somebody uses a machine; each value follows “renders gently:”."""

    WAYLAND = "this Wayland desktop does not tell when it is used"
    DISPLAY = "the display cannot be read"
    OTHER_USER = "another user's desktop does not tell when it is used"
    SERVICE = "a Windows service does not see keyboard and mouse"
    SYSTEM = "this system does not tell when it is used"


REMEDIES: Final[dict[str, str]] = {
    UnknownUse.WAYLAND: "GNOME, Plasma 5.27, Sway and newer ones of these tell it. If you use one "
    f"of them: {_IN_SESSION[0].lower()}{_IN_SESSION[1:]}, not through SSH.",
    UnknownUse.DISPLAY: f"{_IN_SESSION}, not through SSH or as a service of the system.",
    UnknownUse.OTHER_USER: f"{_IN_SESSION}, as that user.",
    UnknownUse.SERVICE: f"{_IN_SESSION}, not as a service.",
}
