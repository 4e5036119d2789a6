"""Count how much of the farm's time each person or project has had lately.

An *account* is a person, or a project with an agreed share. Its *standing* is its machine time,
divided by its weight and halved each day. The account with the lowest standing is next.

By that rule alone, somebody who was away would get the whole farm for a day. So standings have a
floor. It lies `CREDIT_S` of an account's share of the machines below the *level*, which is the
standing at which accounts get machines now. Urgent jobs do not raise the level, so their time is
paid back in full.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.rules.workers.machine_use import submitter_name

HALF_LIFE_S: Final = 24 * 3600.0
CREDIT_S: Final = 40 * 60.0
SLACK_S: Final = 9.5 * 60.0
"""A machine stays with an account's job until that account would lead by this much machine time."""

USUAL_PRIORITY: Final = 50
SLOT_S: Final = 15 * 60
HISTORY_S: Final = 4 * 24 * 3600
"""A recount of the used machine time reads the attempts of this period, in slots of `SLOT_S`."""

_DECAY_EVERY_S: Final = 60.0
_PROJECT: Final = "project "  # This prefix tells a project's account from a person's.
_MAX_DIGITS: Final = 9


def parse_amounts(text: str) -> dict[str, int]:
    """Return the numbers in a text like "ana 60, Fern 40", by name in lower case."""
    amounts = {}
    for part in (one.rstrip("% ") for one in text.replace(";", ",").split(",")):
        name = part.rstrip("0123456789")
        if 0 < len(part) - len(name) <= _MAX_DIGITS:
            amounts[name.strip(":= ").casefold()] = int(part[len(name) :])
    return amounts


def check_amounts(text: str) -> None:
    """Raise `ValueError` unless a text lists distinct names, each followed by a number."""
    seen: set[str] = set()
    for part in filter(str.strip, text.replace(";", ",").split(",")):
        if not any(name and name[-1] not in "-." for name in parse_amounts(part)):
            raise ValueError("write each name with a whole number, such as: denoiser 3, nas 10")
        (name,) = parse_amounts(part)
        if name in seen:
            raise ValueError(f"“{name}” is there twice; give it one number")
        seen.add(name)


def excess_note(agreed_shares: str) -> str:
    """Return a note on how agreed shares count if they add up to more than 100 %; else ""."""
    agreed = parse_amounts(agreed_shares)
    if (total := sum(agreed.values())) <= 100:
        return ""
    parts = ", ".join(f"{name} {100 * share / total:.0f} %" for name, share in agreed.items())
    return (
        f"These add up to {total} %, so they count as: {parts}. "
        "Anybody else gets as much as the smallest, at the cost of all."
    )


def account_of(person: str, project: str, agreed: Collection[str]) -> str:
    """Return the account that is charged for a job's machine time.

    This is the project if it is among the names with an `agreed` share, and otherwise the person.
    `person` has the form USER@HOST.
    """
    project = project.strip().casefold()
    return _PROJECT + project if project and project in agreed else submitter_name(person)


def account_of_job(spec: JobSpec, agreed: Collection[str]) -> str:
    return account_of(spec.owner or spec.submitter, spec.metadata.get("project", ""), agreed)


def account_name(account: str) -> str:
    return f"the {account}" if account.startswith(_PROJECT) else account or "an unnamed submitter"


def minutes_text(seconds: float) -> str:
    """Return a duration, such as "20 min" or "3 h"."""
    return f"{seconds / 60:.0f} min" if seconds < 2 * 3600 else f"{seconds / 3600:,.0f} h"


def weights(accounts: Collection[str], agreed: Mapping[str, int]) -> dict[str, float]:
    """Return the weights of the accounts that have work; their mean is 1.

    Accounts without an agreed share divide what is left of 100 %. If nothing is left, each of them
    weighs as much as the smallest agreed share.
    """
    named = {one: agreed.get(one.removeprefix(_PROJECT)) for one in accounts}
    left, others = 100 - sum(agreed.values()), sum(share is None for share in named.values())
    usual = left / max(1, others) if left > 0 else min(filter(None, agreed.values()))
    shares = {one: max(0.1, usual if share is None else share) for one, share in named.items()}
    total = sum(shares.values())
    return {one: share * len(shares) / total for one, share in shares.items()}


class Charge(NamedTuple):
    account: str
    seconds: float
    is_urgent: bool
    # True if the account got a machine because it was its turn, and not for a small job.
    was_next: bool


class Ledger:
    """Records how much machine time each account has used, to decide whose turn is next.

    `used_s` is the time without weights. Like the standings, it is halved each day.
    """

    def __init__(self, agreed: Mapping[str, int], now_s: float) -> None:
        self.agreed = agreed
        self.used_s: dict[str, float] = {}
        self.weights: dict[str, float] = {}
        self._standings: dict[str, float] = {}
        self._level = self._next_level = self._floor = 0.0
        self._machines = 0
        self.decayed_s = now_s

    def standing(self, account: str) -> float:
        """Return an account's recent machine time in seconds, weighted by its share."""
        return max(self._standings.get(account, 0.0), self._floor)

    def share_between(self, accounts: Collection[str]) -> None:
        """Recompute the accounts' weights, as these are now the accounts that have work."""
        self.weights = weights(accounts, self.agreed)
        self._update_floor()

    def charge(self, charges: Iterable[Charge], machines: int, now_s: float) -> None:
        """Add the machine time that accounts have used since the last call.

        `machines` is the number of machines that were at work.
        """
        self._decay(now_s)
        self._machines = machines or self._machines
        rise, served = 0.0, []
        for account, seconds, is_urgent, was_next in charges:
            weighted = seconds / self.weights.get(account, 1.0)
            standing = self.standing(account)
            self._standings[account] = standing + weighted
            self.used_s[account] = self.used_s.get(account, 0.0) + seconds
            if not is_urgent:
                rise = max(rise, weighted)
                if was_next:
                    served.append(standing)
        self._next_level = max(served, default=self._next_level)
        # The standing at which accounts get machines rises no faster than their used time.
        # Otherwise an account's excess use would be forgiven as soon as that account got one
        # machine.
        self._level = max(self._level, min(self._next_level, self._level + rise))
        self._update_floor()

    def _update_floor(self) -> None:
        credit_s = CREDIT_S * self._machines / max(1, len(self.weights))
        self._floor = self._level - credit_s - SLACK_S

    def _decay(self, now_s: float) -> None:
        passed_s = now_s - self.decayed_s
        if passed_s < _DECAY_EVERY_S:
            return
        factor, self.decayed_s = 0.5 ** (passed_s / HALF_LIFE_S), now_s
        self._standings = {one: value * factor for one, value in self._standings.items()}
        self.used_s = {one: value * factor for one, value in self.used_s.items()}
        self._level *= factor
        self._next_level *= factor
        self._update_floor()


class PastWork(NamedTuple):
    """The sum of one machine's attempts at one job that began and ended in the same time slots."""

    machine: bytes
    account: str
    priority: int
    began_s: float
    ended_s: float
    seconds: float


def recount(past: Iterable[PastWork], agreed: Mapping[str, int], now_s: float) -> Ledger:
    """Rebuild the ledger of used machine time from past attempts, up to `now_s`."""
    seconds = defaultdict[int, dict[tuple[str, bool], float]](lambda: defaultdict(float))
    machines, begun = defaultdict[int, set[bytes]](set), set[tuple[int, str]]()
    for one in past:
        began_s, ended_s = max(one.began_s, now_s - HISTORY_S), min(one.ended_s, now_s)
        # Frames that a machine renders at the same time count once.
        busy = min(1.0, one.seconds / max(0.001, one.ended_s - one.began_s))
        begun.add((int(began_s // SLOT_S), one.account))
        for slot in range(int(began_s // SLOT_S), int(ended_s // SLOT_S) + 1):
            within_s = min(ended_s, (slot + 1) * SLOT_S) - max(began_s, slot * SLOT_S)
            seconds[slot][one.account, one.priority > USUAL_PRIORITY] += busy * max(0, within_s)
            machines[slot].add(one.machine)
    ledger = Ledger(agreed, now_s - HISTORY_S)
    for slot, charged in sorted(seconds.items()):
        ledger.share_between({account for account, _ in charged})
        charges = [
            Charge(account, spent_s, is_urgent, (slot, account) in begun)
            for (account, is_urgent), spent_s in charged.items()
        ]
        ledger.charge(charges, len(machines[slot]), min(now_s, (slot + 1) * SLOT_S))
    ledger.charge((), 0, now_s)
    return ledger
