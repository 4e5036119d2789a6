"""Jobs as a node lists them, with only the fields that a test is about."""

from typing import Any


def listed_job(
    id_: str = "1", status: str = "active", view: dict[str, Any] | None = None, **fields: Any
) -> dict[str, Any]:
    return {
        "id": id_,
        "status": status,
        "view": {"status": status, "state": ""} | (view or {}),
        **fields,
    }


def notice(topic: str, text: str) -> dict[str, str]:
    return {"topic": topic, "severity": "error", "line": text, "details": text}
