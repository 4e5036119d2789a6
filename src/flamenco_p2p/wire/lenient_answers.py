"""Read answers that differ from this program's records, as those of Flamenco's manager do."""

from contextlib import suppress
from enum import StrEnum
from functools import cache
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, cast, get_args, get_origin

import msgspec

_fields = cache(msgspec.structs.fields)


def parse_answer[T](body: bytes | msgspec.Raw, wanted: type[T]) -> T:
    """Return JSON from a node, or from Flamenco's manager, as a record.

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
    if origin is Annotated:  # the bounds apply to requests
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
