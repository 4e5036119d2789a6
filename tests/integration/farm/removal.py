"""Fetches the report of a node that removes itself, as its page does."""

import json
import urllib.request
from contextlib import suppress
from typing import Any

from tests.integration.farm.api.requests import eventually

LIMIT_S = 120.0
ANSWER_S = 3.0  # a node that stops may accept a request, and never answer it


def wait_for_report(url: str) -> Any:
    reports = []

    def has_report() -> bool:
        with suppress(OSError):
            try:
                with urllib.request.urlopen(url, timeout=ANSWER_S) as answer:  # noqa: S310
                    reports.append(json.load(answer))
            except urllib.request.HTTPError as error:  # the removal is not done yet
                error.close()
        return bool(reports)

    eventually(has_report, LIMIT_S)
    return reports[0]
