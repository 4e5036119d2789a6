"""Read and write durations and file sizes."""

from __future__ import annotations

import re
from typing import Final

_UNITS_MS: Final = {
    "h": 3_600_000.0, "m": 60_000.0, "s": 1000.0, "ms": 1.0, "us": 1e-3, "µs": 1e-3, "μs": 1e-3,
    "ns": 1e-6,
}  # fmt: skip
_WORDS: Final = re.compile(
    r"(?<=[0-9]) *(?:(h)(?:ou)?r?s?|(m)(?:in(?:ute)?s?)?|(s)(?:ec(?:ond)?s?)?)(?![a-zµμ]) *"
)
_PART: Final = re.compile(r"([0-9]+\.?[0-9]*|\.[0-9]+)(ms|us|µs|μs|ns|h|m|s)")
MAX_DURATION_MS: Final = 100 * 365 * 24 * 3_600_000


def parse_duration(text: str) -> int:
    """Parse a duration like "1h30m" or "5 minutes" into milliseconds. Raises `ValueError`."""
    text = text.strip()
    if text in ("0", "+0", "-0"):
        return 0
    rest, total = _WORDS.sub(lambda word: word[1] or word[2] or word[3], text), 0.0
    while rest and (part := _PART.match(rest)) is not None:
        total += float(part[1]) * _UNITS_MS[part[2]]
        rest = rest[part.end() :]
    if rest or not text:
        raise ValueError(f"“{text}” is not a duration like 1h30m, 90s or 0s")
    if total > MAX_DURATION_MS:
        raise ValueError(f"“{text}” is longer than a hundred years")
    return round(total)


def format_duration(milliseconds: int) -> str:
    """Return a duration in Go's notation: "10m0s", "1.5s", "0s"."""
    if milliseconds == 0:
        return "0s"
    if milliseconds < 1000:
        return f"{milliseconds}ms"
    minutes, rest = divmod(milliseconds, 60_000)
    hours, minutes = divmod(minutes, 60)
    seconds = f"{rest // 1000}.{rest % 1000:03d}".rstrip("0").rstrip(".")
    if hours:
        return f"{hours}h{minutes}m{seconds}s"
    return f"{minutes}m{seconds}s" if minutes else f"{seconds}s"


def describe_duration(milliseconds: int) -> str:
    """Return a duration in words, to the second: "10 minutes", "1 hour 1 second"."""
    seconds = round(milliseconds / 1000)
    if seconds == 0:
        return "less than a second"
    minutes, seconds = divmod(seconds, 60)
    hours, minutes = divmod(minutes, 60)
    parts = ((hours, "hour"), (minutes, "minute"), (seconds, "second"))
    return " ".join(f"{n} {unit}{'s' if n > 1 else ''}" for n, unit in parts if n)


def size_text(count: float) -> str:
    """Return a size such as `532 bytes`, `1.2 MB` or `34 GB`."""
    for unit, length in (("TB", 1e12), ("GB", 1e9), ("MB", 1e6), ("kB", 1e3)):
        if count >= length:
            number = count / length
            return f"{number:.1f} {unit}" if number < 10 else f"{number:.0f} {unit}"
    return f"{count:.0f} bytes"
