"""Read the time before which a job does not start, as people type it."""

from __future__ import annotations

from contextlib import suppress
from datetime import datetime, time, timedelta
from typing import Final

from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.farm.text import truncate
from flamenco_p2p.rules.durations import parse_duration

_DAYS: Final = lazy_pattern(r"^([0-9.]+) *d(?:ays?)? *")
_TWELVE_HOURS: Final = lazy_pattern(r"(?i)(?<![^ ])(1[0-2]|0?[1-9])(:[0-9]{2})? *([ap])\.?m\.?$")
_NAMED_DAY: Final = lazy_pattern(r"(?i)(today|tomorrow) +(?:at +)?(.+)")
_SHORT_HOUR: Final = lazy_pattern(r"(?<![^ ])(?=[0-9]:)")


def parse_start_time(text: str, now: datetime) -> datetime | None:
    """Return the next "20:00" or "8pm", a day with a time, or the end of a duration.

    None for "now". Times are in the zone of `now`. Raises `Refused`.
    """
    text = text.strip()
    if text.casefold() in ("", "now"):
        return None
    iso = _as_iso(text, now)
    with suppress(ValueError):
        if ":" in iso and (at := time.fromisoformat(iso)).tzinfo is None:
            today = datetime.combine(now.date(), at, now.tzinfo)
            # The present minute still counts as today.
            return today if today + timedelta(minutes=1) > now else today + timedelta(days=1)
    with suppress(ValueError, OverflowError):
        instant = datetime.fromisoformat(iso)
        instant = instant if instant.tzinfo else instant.replace(tzinfo=now.tzinfo)
        if instant <= now - timedelta(minutes=1):
            raise Refused(
                f"“{truncate(text)}” is in the past.",
                remedy=f"It is {now:%Y-%m-%d %H:%M}. Write a later time, or: now.",
            )
        return instant
    with suppress(ValueError, OverflowError):
        in_hours = _DAYS.sub(lambda days: f"{24 * float(days[1])}h", text.removeprefix("+"))
        end_s = now.timestamp() + parse_duration(in_hours) / 1000
        return datetime.fromtimestamp(end_s, now.tzinfo)
    raise Refused(
        f"“{truncate(text)}” is not a time to start.",
        remedy='Write 20:00, 8pm, "tomorrow 8:00", "2030-12-24 20:00", or a duration: 2h30m.',
    )


def _as_iso(text: str, now: datetime) -> str:
    """Return "tomorrow 8pm" as "2030-12-24 20:00"."""
    if found := _TWELVE_HOURS.search(text):
        hour = int(found[1]) % 12 + 12 * (found[3] in "pP")
        text = f"{text[: found.start()]}{hour}{found[2] or ':00'}"
    if found := _NAMED_DAY.fullmatch(text):
        text = f"{now.date() + timedelta(days=found[1].lower() == 'tomorrow')} {found[2]}"
    return _SHORT_HOUR.sub("0", text)
