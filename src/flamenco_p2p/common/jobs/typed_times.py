"""Read the times that people type, in the zone of `now`. All functions raise `Refused`."""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import datetime, time, timedelta
from typing import Final

from ..errors import Refused
from ..text import DAY_NAMES, truncate
from ..units import parse_duration

_DAYS: Final = re.compile(r"^([0-9.]+) *d(?:ays?)? *")
_TWELVE_HOURS: Final = re.compile(r"(?i)(?<![^ ])(1[0-2]|0?[1-9])(:[0-9]{2})? *([ap])\.?m\.?$")
_NAMED_DAY: Final = re.compile(rf"(?i)\b(today|tomorrow|{'|'.join(DAY_NAMES)})\b,?(?: +at\b)?")
_DOT_IN_TIME: Final = re.compile(r"(?i)(?<![^ ])([0-9]{1,2})\.(?=[0-9]{2} *(?:[ap]|$))")
_NAMED_TIMES: Final = {"noon": "12:00", "midnight": "23:59:59", "24:00": "23:59:59"}
_SHORT_HOUR: Final = re.compile(r"(?<![^ ])(?=[0-9]:)")


def parse_start_time(text: str, now: datetime) -> datetime | None:
    return _later_time(text.strip(), now, "now", now - timedelta(minutes=1))


def parse_deadline(text: str, now: datetime) -> datetime | None:
    return _later_time(text.strip(), now, "none", now)


def _later_time(text: str, now: datetime, unset: str, past: datetime) -> datetime | None:
    if text.casefold() in ("", unset):
        return None
    if (instant := read_time(text, now)) <= past:
        remedy = f"It is {now:%Y-%m-%d %H:%M}. Write a later time, or: {unset}."
        raise Refused(f"“{truncate(text)}” is in the past.", remedy=remedy)
    return instant


def read_time(text: str, now: datetime) -> datetime:
    """Return the instant that a typed time means.

    The text is a time of day such as "20:00" or "8pm", which means its next occurrence, or a day
    with a time, or a duration from now.
    """
    instant = _instant(text, now)
    try:
        instant.astimezone()
    except (ValueError, OverflowError, OSError):  # the system's time zones end at some year
        raise Refused(
            f"“{truncate(text)}” is too far away.", remedy="Choose a nearer time."
        ) from None
    return instant


def _instant(text: str, now: datetime) -> datetime:
    iso = _as_iso(text, now)
    with suppress(ValueError):
        if ":" in iso and (at := time.fromisoformat(iso)).tzinfo is None:
            today = datetime.combine(now.date(), at, now.tzinfo)
            # The present minute still counts as today.
            return today if today + timedelta(minutes=1) > now else today + timedelta(days=1)
    with suppress(ValueError, OverflowError):
        instant = datetime.fromisoformat(iso)
        return instant if instant.tzinfo else instant.replace(tzinfo=now.tzinfo)
    with suppress(ValueError, OverflowError, OSError):
        duration = text.removeprefix("+").removeprefix("in ")
        in_hours = _DAYS.sub(lambda days: f"{24 * float(days[1])}h", duration)
        end_s = now.timestamp() + parse_duration(in_hours) / 1000
        return datetime.fromtimestamp(end_s, now.tzinfo)
    raise Refused(
        f"“{truncate(text)}” is not a time like 9:00.",
        remedy='Write 20:00, 8pm, "tomorrow 8:00", "2030-12-24 20:00", or a duration: 2h30m.',
    )


def _as_iso(text: str, now: datetime) -> str:
    """Rewrite a typed time in ISO form, such as "tomorrow 8pm" as "2030-12-24 20:00"."""
    day, text = _NAMED_DAY.search(text), _NAMED_DAY.sub("", text, count=1).strip()
    text = _DOT_IN_TIME.sub(r"\1:", _NAMED_TIMES.get(text.lower(), text))
    if found := _TWELVE_HOURS.search(text):
        hour = int(found[1]) % 12 + 12 * (found[3] in "pP")
        text = f"{text[: found.start()]}{hour}{found[2] or ':00'}"
    if day:
        ahead = {name.lower(): (at - now.weekday()) % 7 for at, name in enumerate(DAY_NAMES)}
        days = (ahead | {"tomorrow": 1}).get(day[1].lower(), 0)
        text = f"{now.date() + timedelta(days=days)} {text}"
    return _SHORT_HOUR.sub("0", text)
