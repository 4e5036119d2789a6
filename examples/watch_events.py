"""Prints a farm's events, and reconnects when the connection to the node ends.

    python watch_events.py http://localhost:8080 /jobs /workers

After each connection it requests the present state, because events may have been missed. It needs
only Python's standard library.
"""

import json
import sys
import time
from collections.abc import Iterator
from http.client import HTTPException
from typing import Any
from urllib.parse import quote
from urllib.request import ProxyHandler, build_opener

TIMEOUT_S = 60  # nodes send at least a comment every 15 s
RECONNECT_AFTER_S = 1
DIRECT = build_opener(ProxyHandler({}))  # the farm is in this network


def events(url: str, topics: list[str]) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield (name, payload) of each event; the first is ("connected", {})."""
    query = quote(",".join(topics), safe=",/")
    address = f"{url.rstrip('/')}/api/p2p/v1/events?topics={query}"
    with DIRECT.open(address, timeout=TIMEOUT_S) as stream:
        yield "connected", {}
        name = ""
        for line in stream:
            field, _, value = line.decode().rstrip("\n").partition(": ")
            if field == "event":
                name = value
            elif field == "data":
                yield name, json.loads(value)


def print_state(url: str) -> None:
    """Print the present state of all jobs."""
    with DIRECT.open(f"{url.rstrip('/')}/api/v3/jobs", timeout=TIMEOUT_S) as answer:
        jobs = json.load(answer)["jobs"]
    print(f"{len(jobs)} jobs", flush=True)
    for job in jobs:
        print(f"{job['name']} is {job['status']}", flush=True)


def main() -> None:
    """Print the events of the given topics, or of all."""
    url, *topics = sys.argv[1:] or ["http://localhost:8080"]
    while True:
        try:
            for name, payload in events(url, topics):
                if name == "connected":
                    print_state(url)
                else:
                    print(name, json.dumps(payload), flush=True)
        except (OSError, HTTPException) as error:
            print(f"{url} does not answer: {error}", file=sys.stderr, flush=True)
        time.sleep(RECONNECT_AFTER_S)


if __name__ == "__main__":
    main()
