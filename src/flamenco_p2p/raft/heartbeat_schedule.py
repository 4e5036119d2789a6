"""When a leader sends heartbeats: often while the farm works, seldom while nothing happens.

Each wake-up of an idle process costs far more than the message that it sends. A rare heartbeat
announces the pause that follows, so it counts as contact until the next one is due.
"""

from flamenco_p2p.raft.state import State

HEARTBEAT_S = 0.1
CALM_HEARTBEAT_S = 1.0
ANNOUNCED_PAUSE_S = CALM_HEARTBEAT_S - HEARTBEAT_S
CALM_AFTER_S = 2.0


class HeartbeatSchedule:
    """Plans a leader's heartbeats. `due`: the next ones; `is_calm`: they are rare at present."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._busy_at = self.due = state.now
        self.is_calm = False

    def start(self) -> None:
        self._busy_at = self.due = self._state.now
        self.is_calm = False

    def on_busy(self) -> None:
        """Return to frequent heartbeats, because something happens."""
        if self.is_calm:
            self.start()
        self._busy_at = self._state.now

    def on_heartbeats(self, *, quiet: bool) -> None:
        """Plan the next heartbeats; `quiet`: the last ones were answered, and nothing else sent."""
        now = self._state.now
        if not quiet:
            self._busy_at = now
        self.is_calm = now - self._busy_at >= CALM_AFTER_S
        if self.is_calm:  # together with the driver's other tasks
            self.due = (now // CALM_HEARTBEAT_S + 1) * CALM_HEARTBEAT_S
        else:
            self.due = now + HEARTBEAT_S
