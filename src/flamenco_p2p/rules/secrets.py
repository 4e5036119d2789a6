"""Keep secrets out of the texts that everybody in a farm can read.

The output of tasks is for everybody, so the secrets that a node knows are masked in it. The output
of hooks, providers and servers may contain secrets that no node knows, so it is left out as a
whole.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final
from urllib.parse import unquote, urlsplit

import msgspec

from flamenco_p2p.farm.hooks import HOOK_PREFIX, Hook
from flamenco_p2p.farm.lock import LINK_PREFIX, Access
from flamenco_p2p.rules.lock import find_link

MASK: Final = "***"

# The farm's hooks, its provider, and its accounts for messages are stored under these keys. Only
# the manager uses them, and a temporary node never manages.
SECRET_PREFIXES: Final = (HOOK_PREFIX, "chat.", "mail.", "mqtt.")

_MIN_SECRET: Final = 8
_MIN_TOKEN: Final = 16  # Shorter parts of an address are ordinary words, such as "webhooks".
_MIN_FRAGMENT: Final = 4
# A line this long may have been cut: workers cut at 40 KiB, and a character has up to four bytes.
_CUT_LINE: Final = 10 * 1024
_PART: Final = re.compile(r"[^\s/&=;,]+")
_CREDENTIAL: Final = re.compile(r"(?i)auth|cookie|key|pass|secret|sig|token")
_KEY: Final = re.compile(r"[0-9a-f]{32,}")
_KEY_FRAGMENT: Final = re.compile(r"(?<![\w-])[0-9a-f]{12,31}(?![\w-])")
_LINE_PREFIX: Final = re.compile(r"pid=[0-9]+ > ")
_QUOTE: Final = re.compile(r"([:,]|answers|redirects to) “(?:.*”|.*)")


def without_quotes(failure: str) -> str:
    """Return why a hook, provider or notification has failed, without what the other side said.

    This edits the finished sentence, since that is what the farm stores.
    """
    return _QUOTE.sub(r"\1 “…”", failure)


def secrets_in(value: str) -> Iterator[str]:
    """Yield the secrets in a setting's value: the value itself, or the secret parts of a URL."""
    if "://" not in value:
        yield value
        return
    with suppress(ValueError):
        address = urlsplit(value)
        if address.path.strip("/") or address.query:
            yield value
        # A user name without a password may be a token.
        yield address.password or address.username or ""
        yield from _tokens("", address.path)
        for pair in address.query.split("&"):
            name, _, text = pair.partition("=")
            yield from _tokens(name, text or name)


def secrets_of_hook(stored: str) -> Iterator[str]:
    """Yield what is secret in the address and the headers of a stored hook or provider."""
    with suppress(msgspec.DecodeError):
        hook = msgspec.json.decode(stored, type=Hook)
        yield from secrets_in(hook.address)
        for name, value in hook.headers.items():
            yield from _tokens(name, value)


def _tokens(name: str, text: str) -> Iterator[str]:
    is_credential = _CREDENTIAL.search(name)
    return (part for part in _PART.findall(text) if is_credential or len(part) >= _MIN_TOKEN)


def _is_distinct(secret: str) -> bool:
    """Return whether a secret is unusual enough to be masked.

    Masking an ordinary word such as "flamenco" would reveal it, by the gaps in ordinary text.
    """
    is_word = secret.isalpha() and secret[1:].islower()
    return len(secret) >= (_MIN_TOKEN if is_word else _MIN_SECRET)


class Secrets:
    """Masks secrets in a text: the given ones, and the keys of the farm's access links.

    The keys are recognised by their digests, which is all that `access` has.
    """

    def __init__(self, secrets: Iterable[str], access: Access) -> None:
        forms = {form for secret in secrets for form in (secret, unquote(secret))}
        self._secrets = sorted(filter(_is_distinct, forms), key=len, reverse=True)
        # Where output was cut in the middle of one of these secrets, its fragment is masked, too.
        self._unique = [one for one in self._secrets if "://" not in one]
        self._access = access

    def including(self, secret: str) -> Secrets:
        return Secrets((*self._secrets, secret), self._access)

    def mask(self, text: str, *, follows_cut: bool = True) -> str:
        """Mask the secrets in a piece of output, and their fragments where the output was cut.

        A piece is not held back until the next one completes a secret, since the next one may come
        much later, or go to another manager. `follows_cut` says that the text may continue an
        earlier piece.
        """
        for secret in self._secrets:
            text = text.replace(secret, MASK)
        lines = _KEY.sub(self._mask_key, text).split("\n")
        for number, line in enumerate(lines):
            is_cut = len(line) >= _CUT_LINE or number == len(lines) - 1
            if line and follows_cut:
                lines[number] = self._mask_start(line)
            if line and is_cut:
                lines[number] = self._mask_end(lines[number])
            follows_cut = is_cut
        return "\n".join(lines)

    def _mask_key(self, key: re.Match[str]) -> str:
        is_in_link = key.string.endswith(LINK_PREFIX, 0, key.start())
        return MASK if is_in_link or find_link(self._access, key[0]) else key[0]

    def _mask_start(self, line: str) -> str:
        start = prefix.end() if (prefix := _LINE_PREFIX.match(line)) else 0
        rest = line[start:]
        size = max((_overlap(secret, rest) for secret in self._unique), default=0)
        if self._access.links and (key := _KEY_FRAGMENT.match(rest)):
            size = max(size, key.end())
        return line[:start] + MASK + rest[size:] if size else line

    def _mask_end(self, line: str) -> str:
        rest = line.rstrip(".…”")  # A quote that was shortened ends with these characters.
        size = max((_overlap(rest, secret) for secret in self._unique), default=0)
        digits = len(rest) - len(rest.rstrip("0123456789abcdef"))
        if self._access.links and _KEY_FRAGMENT.match(rest, len(rest) - digits):
            size = max(size, digits)
        return rest[:-size] + MASK + line[len(rest) :] if size else line


def _overlap(first: str, second: str) -> int:
    """Return by how many characters the end of `first` overlaps the start of `second`.

    An overlap shorter than `_MIN_FRAGMENT` counts as 0.
    """
    start, at = second[:_MIN_FRAGMENT], max(0, len(first) - len(second))
    while len(start) == _MIN_FRAGMENT and (at := first.find(start, at)) >= 0:
        if second.startswith(first[at:]):
            return len(first) - at
        at += 1
    return 0
