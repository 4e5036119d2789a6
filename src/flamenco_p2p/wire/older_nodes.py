"""Read the answers of other versions, and recognise what an older node does not know yet."""

from collections.abc import Mapping
from contextlib import suppress
from enum import StrEnum
from functools import cache
from types import NoneType, UnionType
from typing import Annotated, Any, Final, Literal, Union, cast, get_args, get_origin

import msgspec

from flamenco_p2p.common.text import join_names

# Released nodes send no code for this, so their words have to do.
_NO_ROUTE: Final = (b'"There is nothing at this address."', b'"This address does not ')
_NO_NAME: Final = b'"There is no setting '
_REMOVED: Final = "This machine was removed from the farm."
_UPDATE: Final = "Update flamenco-p2p on"

_fields = cache(msgspec.structs.fields)


def parse_answer[T](body: bytes | msgspec.Raw, wanted: type[T]) -> T:
    """Return JSON from a node of any version, or from Flamenco's manager, as a record.

    Unknown fields are ignored. A missing or null field gets its default, or else an empty value:
    "", 0, an empty list, a record of such values. An unknown value of an enum equals its text and
    none of the members. Raises `msgspec.DecodeError` for values of the wrong kind, and for an
    object that has none of the record's fields.
    """
    try:
        return msgspec.json.decode(body, type=wanted)
    except msgspec.ValidationError:
        value = msgspec.json.decode(body)
        if value is None or (
            isinstance(value, dict)
            and value.keys().isdisjoint(getattr(wanted, "__struct_encode_fields__", value))
        ):
            raise
        return cast("T", _convert(value, wanted))


def _convert(value: Any, wanted: Any) -> Any:
    origin, inner = get_origin(wanted), get_args(wanted)
    if origin is Annotated:  # another version may have other bounds
        return _convert(value, inner[0])
    if wanted is msgspec.Raw:
        return msgspec.Raw(b"{}" if value is None else msgspec.json.encode(value))
    with suppress(msgspec.ValidationError):
        return msgspec.convert(value, wanted)
    if origin in (Union, UnionType):
        return _convert(value, next(one for one in inner if one is not NoneType))
    if origin is Literal:
        return _convert(value, type(inner[0]))
    if origin is dict:
        items = _convert(value, dict).items()
        return {_convert(key, inner[0]): _convert(item, inner[1]) for key, item in items}
    if origin in (list, tuple):
        return origin(_convert(item, inner[0]) for item in _convert(value, list))
    return _instance(value, wanted)


def _instance(value: Any, wanted: Any) -> Any:
    if isinstance(wanted, type) and issubclass(wanted, msgspec.Struct):
        fields = {field.encode_name: field for field in _fields(wanted)}
        if wanted.__struct_config__.array_like:
            value = dict(zip(fields, _convert(value, list), strict=False))
        sent = _convert(value, dict)
        return wanted(**{
            field.name: _convert(sent.get(key), field.type)
            for key, field in fields.items()
            if field.required or sent.get(key) is not None
        })  # fmt: skip
    if isinstance(wanted, type) and issubclass(wanted, StrEnum):
        unknown = str.__new__(wanted, text := _convert(value, str))
        unknown._name_ = unknown._value_ = text
        return unknown
    if value is None and wanted in (str, bytes, int, float, bool, list, dict):
        return wanted()
    return msgspec.convert(value, wanted)


def lacks_route(status: int, body: bytes) -> bool:
    """Return whether the node that answers does not know the request at all."""
    return status in (404, 405) and any(words in body for words in _NO_ROUTE)


def may_need_update(status: int, body: bytes) -> bool:
    """Return whether a newer node might accept the request, and the answer does not say so."""
    lacks_name = status == 400 and _NO_NAME in body and _UPDATE.encode() not in body
    return lacks_name or lacks_route(status, body)


def merges_all_rows(refusal: str) -> bool:
    """Return whether a manager with this refusal would still merge a removed machine's changes."""
    return refusal == _REMOVED


def update_advice(versions: Mapping[str, str]) -> str:
    """Return the remedy for older machines, given their versions by name; "" for none."""
    names = [f"“{name}” ({version or 'unknown version'})" for name, version in versions.items()]
    return f"{_UPDATE} {join_names(names)}, and restart it there." if names else ""


def if_new(advice: str) -> str:
    """Return `update_advice` for an unknown name, which may as well be mistyped."""
    return advice and f" A newer version may have it. {advice}"


def with_advice(status: int, body: bytes, advice: str) -> bytes:
    """Return an answer that `may_need_update`, with `update_advice`."""
    if not advice:
        return body
    if lacks_route(status, body):
        message = f"This needs a newer version. {advice}"
    else:
        message = msgspec.json.decode(body)["message"] + if_new(advice)
    return msgspec.json.encode({"code": status, "message": message})
