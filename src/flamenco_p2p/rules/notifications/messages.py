"""Write the notifications about jobs, and read quiet hours."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.journal import JournalEntry
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.rules.durations import describe_duration

MAX_JOBS_PER_MESSAGE: Final = 20
_WORTH_TELLING_MS: Final = 1000
WELCOME_MESSAGE: Final = "From now on this farm reports its finished and failed jobs here."

_HOURS: Final = lazy_pattern(r"([01]?\d|2[0-3]):([0-5]\d)\s*[-–]\s*([01]?\d|2[0-3]):([0-5]\d)")  # noqa: RUF001 -- people type both


def parse_quiet_hours(text: str) -> tuple[int, int]:
    """Return the first and the last minute of quiet hours, counted from midnight.

    Raises `ValueError`.
    """
    if (match := _HOURS.fullmatch(text.strip())) is None:
        raise ValueError("it must look like 22:00-07:00")
    hour, minute, until_hour, until_minute = map(int, match.groups())
    return hour * 60 + minute, until_hour * 60 + until_minute


def is_quiet_time(hours: str, minute: int) -> bool:
    """Return whether quiet hours include this minute of the day; "" includes none."""
    if not hours:
        return False
    start, end = parse_quiet_hours(hours)
    return start <= minute < end if start <= end else minute >= start or minute < end


class JobNews(Struct, frozen=True, kw_only=True):
    """What happened to a job, with what people want to know about it.

    `submitter`: a person's name. `took_ms`: since it was submitted. `reason`: why it failed.
    `picture`: its newest frame as JPEG.
    """

    entry: JournalEntry
    submitter: str = ""
    took_ms: int = 0
    reason: str = ""
    picture: bytes = b""


def notification_text(news: Sequence[JobNews], url: str, escape: Callable[[str], str] = str) -> str:
    """Return the message about some jobs.

    `url`: the farm's page; `escape`: turns names into plain text.
    """
    lines = [_sentences(one, url, escape) for one in news[:MAX_JOBS_PER_MESSAGE]]
    if (more := len(news) - MAX_JOBS_PER_MESSAGE) > 0:
        lines.append(f"And {more} more.")
    return "\n".join(lines)


def _sentences(news: JobNews, url: str, escape: Callable[[str], str]) -> str:
    if news.entry.deed == "provider":
        return f"The farm {escape(news.entry.what)} {url}/machines"
    after = f" after {describe_duration(news.took_ms)}" if news.took_ms >= _WORTH_TELLING_MS else ""
    who = f", submitted by {escape(news.submitter)}" if news.submitter else ""
    why = f" {escape(news.reason)}" if news.reason else ""
    link = f"{url}/jobs/{format_id(news.entry.about)}"
    return f"The farm {escape(news.entry.what)}{after}{who}.{why} {link}"
