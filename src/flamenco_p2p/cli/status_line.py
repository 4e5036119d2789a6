"""One line on the terminal for the progress of a long step."""

from typing import Final

from rich.live import Live
from rich.text import Text

from flamenco_p2p import clock
from flamenco_p2p.cli.output import print_note
from flamenco_p2p.cli.tables import console

_SHOW_PROGRESS_AFTER_S: Final = 0.2
_FIRST_PAUSE_S: Final = 5.0
_MAX_PAUSE_S: Final = 60.0


class StatusLine:
    """Shows the present activity: in place on a terminal, elsewhere in ever rarer lines."""

    def __init__(self, *, quiet: bool) -> None:
        self._quiet = quiet
        self._live: Live | None = None
        self._printed_s: float | None = None
        self._pause_s = _FIRST_PAUSE_S

    def show(self, text: str) -> None:
        now_s = clock.steady_s()
        self._printed_s = self._printed_s or now_s  # short steps print nothing
        if self._quiet or now_s - self._printed_s < _SHOW_PROGRESS_AFTER_S:
            return
        target = console()
        if target.is_terminal and not target.is_dumb_terminal:
            self._live = self._live or Live(console=target, auto_refresh=False, transient=True)
            self._live.start()
            self._live.update(Text(text), refresh=True)
        elif now_s - self._printed_s > self._pause_s:
            self._printed_s, self._pause_s = now_s, min(2 * self._pause_s, _MAX_PAUSE_S)
            print_note(text)

    def close(self) -> None:
        """Remove the line, until the next step shows one."""
        if self._live is not None:
            self._live.stop()
        self._live = self._printed_s = None
        self._pause_s = _FIRST_PAUSE_S
