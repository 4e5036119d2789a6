"""Why an attempt has ended without an error, and why the farm has changed a job's state."""

from __future__ import annotations

from .table import row

STOPPED_REPORTING = row("stopped-reporting", "Its machine stopped reporting")  # it may be resumed
RESTARTED = row("restarted", "Its machine has restarted")
MOVED_ON_REQUEST = row("moved-on-request", "Taken from its worker on request")

TEST_FRAMES = row(
    "test-frames",
    "Its test frames are there",
    "Its test frames are there: look at them, then let it go on",
)
TEST_REPEATED = row("test-repeated", "Test frames are rendered again")
TEST_FAILED = row("test-failed", "A test frame has failed", "A test frame has failed: {error}")
SCENE = row(
    "scene",
    "All frames tried so far fail alike",
    "All frames tried so far fail alike, on {workers}: {error}",
)
