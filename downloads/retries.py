"""Repeats downloads, as one broken connection must not end a build or a run of the tests."""

import time
from collections.abc import Iterator

PAUSES_S = (2, 10, 30)


def tries() -> Iterator[None]:
    """Yield once for each try, with growing pauses between them."""
    yield
    for pause_s in PAUSES_S:
        time.sleep(pause_s)
        yield
