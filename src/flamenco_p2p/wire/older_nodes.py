"""Recognizes the answers with which an older node refuses what it does not know yet."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import msgspec

from flamenco_p2p.farm.text import join_names

# Released nodes send no code for this, so their words have to do.
_NO_ROUTE: Final = (b'"There is nothing at this address."', b'"This address does not ')
_NO_NAME: Final = b'"There is no setting '
_REMOVED: Final = "This machine was removed from the farm."
_UPDATE: Final = "Update flamenco-p2p on"


def lacks_route(status: int, body: bytes) -> bool:
    """Return whether the node that answers does not know the request at all."""
    return status in (404, 405) and any(words in body for words in _NO_ROUTE)


def may_need_update(status: int, body: bytes) -> bool:
    """Return whether a newer node might accept the request, and the answer does not say so."""
    lacks_name = status == 400 and _NO_NAME in body and _UPDATE.encode() not in body
    return lacks_name or lacks_route(status, body)


def merges_all_rows(refusal: str) -> bool:
    """Return whether the manager that so refuses a removed machine would take over its changes."""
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
