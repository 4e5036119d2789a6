"""Read request bodies and write answers in JSON. All request bodies pass through `decode`."""

import re
from datetime import UTC, datetime, timedelta
from typing import Annotated, Final

import msgspec

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import UndecodableText, decode_text, truncate

Timestamp = Annotated[str, msgspec.Meta(extra_json_schema={"format": "date-time"})]
"""An instant as `rfc3339` writes it."""

LARGEST_INTEGER: Final = 2**31 - 1

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_REMEDY: Final = "The API's description shows what belongs there."
_KINDS: Final = {
    "int": "an integer",
    "float": "a number",
    "str": "a string",
    "bool": "true or false",
    "array": "a list",
    "object": "an object",
    "null": "null",
}
_MALFORMED: Final = re.compile(r"(?:JSON is malformed: )?(.+) \(byte ([0-9]+)\)", re.DOTALL)
_AT: Final = " - at `$"
_WRONG_KIND: Final = re.compile(r"Expected `([a-z |]+)`, got `([a-z]+)`")
_OUT_OF_BOUNDS: Final = re.compile(r"Expected `[a-z |]+` ([<>]=) (-?[0-9]+)")
_MISSING: Final = re.compile(r"Object missing required field `(.+)`", re.DOTALL)
_BAD_CHOICE: Final = re.compile(r"Invalid enum value (.+)", re.DOTALL)


class BadBody(Refused):
    """The request's body is not JSON, or does not have the shape that the request needs."""

    def __init__(self, problem: str, *, remedy: str = _REMEDY) -> None:
        super().__init__(problem, remedy=remedy)


def decode[T](body: bytes, type: type[T], what: str, *, is_part: bool = False) -> T:
    """Return `body` as a `type`; errors call the body `what`, such as "job".

    An integer may be written as 5.0. Properties that `type` does not have are ignored. With
    `is_part`, `body` is a part of the sender's body, so that errors do not name a line. Raises
    `BadBody` with one line that names the place and the reason.
    """
    try:
        body = decode_text(body).encode()
        try:
            return msgspec.json.decode(body, type=type)
        except msgspec.ValidationError as error:
            if "got `float`" not in str(error):
                raise
            return msgspec.json.decode(body, type=type, strict=False)
    except msgspec.ValidationError as error:
        raise BadBody(_explain(str(error), what)) from None
    except (msgspec.DecodeError, UndecodableText) as error:
        if not body.strip():
            raise BadBody(f"The {what} is missing.") from None
        place = "" if is_part else f" {_syntax_error_position(body, error)}"
        raise BadBody(f"The {what} is not valid JSON.{place}") from None
    except RecursionError:
        raise BadBody(f"The {what} is nested too deeply.") from None


def encode(answer: object) -> bytes:
    return msgspec.json.encode(answer) + b"\n"


def rfc3339(milliseconds: int) -> str:
    """Return an instant in UTC, with a literal Z and no more digits than needed."""
    instant = _EPOCH + timedelta(milliseconds=milliseconds)
    whole = instant.replace(microsecond=0, tzinfo=None).isoformat()
    fraction = f".{milliseconds % 1000:03}".rstrip("0")
    return f"{whole}{fraction if len(fraction) > 1 else ''}Z"


def optional_time(milliseconds: int | None) -> Timestamp | msgspec.UnsetType:
    return msgspec.UNSET if milliseconds is None else rfc3339(milliseconds)


def _syntax_error_position(body: bytes, error: Exception) -> str:
    if isinstance(error, UndecodableText):
        return error.problem
    match = _MALFORMED.search(str(error))
    at, reason = (int(match[2]), match[1]) if match else (len(body), "the end is missing")
    before = body[:at].decode(errors="replace")
    column = len(before) - before.rfind("\n")
    return f"Line {before.count(chr(10)) + 1}, column {column}: {reason}."


def _explain(error: str, what: str) -> str:
    """Return msgspec's error as a sentence."""
    # The place comes last. A wrong value quoted before it may contain any text.
    reason, _, path = error.rpartition(_AT) if _AT in error else (error, "", "")
    subject = _subject(what, path.removesuffix("`"))
    if match := _MISSING.fullmatch(reason):
        return f"{subject} has no `{match[1]}`."
    if match := _BAD_CHOICE.fullmatch(reason):
        return f"{subject} cannot be {_one_line(match[1])}."
    if match := _WRONG_KIND.fullmatch(reason):
        kinds = [kind for kind in match[1].split(" | ") if kind != "null"]
        expected = " or ".join(_KINDS.get(kind, kind) for kind in kinds)
        return f"{subject} should be {expected}, not {_KINDS.get(match[2], match[2])}."
    if match := _OUT_OF_BOUNDS.fullmatch(reason):
        return f"{subject} should be {'at most' if match[1] == '<=' else 'at least'} {match[2]}."
    if (most := reason.removeprefix("Expected `str` of length <= ")).isdecimal():
        return f"{subject} should have at most {int(most):,} characters."
    return f"{subject} cannot be read: {_one_line(reason)}."


def _subject(what: str, path: str) -> str:
    """Name the place `path` in the body, such as ".blenders[0].version"; "": the whole body."""
    if path.endswith("[...]"):
        return f"A value in {_subject(what, path.removesuffix('[...]')).replace('The', 'the', 1)}"
    return f"The {what}'s `{path.removeprefix('.')}`" if path else f"The {what}"


def _one_line(text: str) -> str:
    return truncate(" ".join(text.split()))
