"""What the writer remembers of a result's place: the picture under a retouch, and its backups."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, replace
from typing import Final

_MOST_SET_ASIDE: Final = 8  # for each place; older ones stay in the folder, but do not return


@dataclass(frozen=True)
class SetAside:
    """A retouch that has made room. `picture`: the one under it; "" if that is unknown.

    `name` and `state`: of its file, which no longer counts if a person changes one of them.
    """

    picture: str
    name: str
    state: str


@dataclass(frozen=True)
class Place:
    """`picture`: the digest of the pixels of the last result here; "" if that is unknown.

    `job`: the one that has made it, in a shared folder. `state`: of its file. `saved_ms`: the
    time of that file. `set_aside`: the oldest first.
    """

    picture: str = ""
    job: str = ""
    state: str = ""
    saved_ms: int = 0
    set_aside: tuple[SetAside, ...] = ()

    def retouch_of(self, picture: str) -> SetAside | None:
        return next((one for one in self.set_aside if picture and one.picture == picture), None)

    def with_set_aside(self, new: SetAside) -> Place:
        others = (
            one for one in self.set_aside if one.picture != new.picture and one.name != new.name
        )
        return replace(self, set_aside=(*others, new)[-_MOST_SET_ASIDE:])

    def without(self, returned: SetAside) -> Place:
        return replace(self, set_aside=tuple(one for one in self.set_aside if one != returned))


def write_place(place: Place) -> str:
    return json.dumps(asdict(place), separators=(",", ":"))


def read_place(text: str | bytes) -> Place:
    """Return an empty record for a damaged text: machines may append to one file at once."""
    try:
        values = json.loads(text)
        set_aside = tuple(
            SetAside(str(one["picture"]), str(one["name"]), str(one["state"]))
            for one in values["set_aside"]
        )
        picture, job, state = (str(values[key]) for key in ("picture", "job", "state"))
        return Place(picture, job, state, int(values["saved_ms"]), set_aside)
    except (ValueError, LookupError, TypeError, OverflowError):
        return Place()
