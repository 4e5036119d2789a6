"""Configures logging for a node: to a rotated file, and to the terminal.

A separate thread writes the log, so that a slow disk does not delay the node.
"""

import logging
import os
import queue
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from logging.handlers import QueueHandler, QueueListener, RotatingFileHandler
from pathlib import Path
from typing import Final

from flamenco_p2p.cli.hints import with_command
from flamenco_p2p.cli.output import escape_controls

LEVELS: Final = ("debug", "info", "warning", "error")
PACKAGE_LOGGER: Final = "flamenco_p2p"
MAX_LOG_FILES: Final = 5
MAX_FILE_BYTES: Final = 2_000_000

_FILE_FORMAT: Final = "%(asctime)s.%(msecs)03d %(levelname)-7s %(name)s: %(message)s"
# They log the start of each task, and that the farm does not answer.
_TASK_LOGGERS: Final = ("flamenco_p2p.worker.tasks.task_runner", "flamenco_p2p.worker.loop")


@contextmanager
def node_log(folder: Path, level: str) -> Iterator[Path]:
    """Log into `folder`/logs/node.log while the context lasts; yield that path.

    The terminal shows warnings and tasks, or everything if the file cannot be written. An unknown
    `level` means "info". Blocks at the start and the end.
    """
    path = folder / "logs" / "node.log"
    number = logging.getLevelNamesMapping()[(level if level in LEVELS else "info").upper()]
    handlers: list[logging.Handler] = [_Terminal(everything=False)]
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        file = _LogFile(
            path, maxBytes=MAX_FILE_BYTES, backupCount=MAX_LOG_FILES - 1, encoding="utf-8"
        )
        file.setFormatter(_Formatter(_FILE_FORMAT, "%Y-%m-%d %H:%M:%S"))
        handlers.append(file)
    except OSError:
        handlers = [_Terminal(everything=True)]
    records: queue.SimpleQueue[logging.LogRecord] = queue.SimpleQueue()
    root, package = logging.getLogger(), logging.getLogger(PACKAGE_LOGGER)
    handler = QueueHandler(records)
    handler.addFilter(_is_relevant)
    before = package.level
    listener = QueueListener(records, *handlers)
    listener.start()
    root.addHandler(handler)
    package.setLevel(number)  # other libraries log warnings only
    try:
        yield path
    finally:
        root.removeHandler(handler)
        package.setLevel(before)
        listener.stop()
        for each in handlers:
            each.close()


def _is_relevant(record: logging.LogRecord) -> bool:
    """Return False for the HTTP server's reports of malformed requests: they got a 400."""
    error = record.exc_info[1] if record.exc_info else None
    return record.name != "aiohttp.server" or getattr(error, "code", 500) >= 500


class _Formatter(logging.Formatter):
    """Shows control characters as text, so that the log is safe to print."""

    def format(self, record: logging.LogRecord) -> str:
        return escape_controls(super().format(record))


class _LogFile(RotatingFileHandler):
    """Loses records while the disk is full, without a traceback for each in the terminal."""

    def emit(self, record: logging.LogRecord) -> None:
        """Write a record, to a new file if another program, such as logrotate, has moved it."""
        path = Path(self.baseFilename)
        with suppress(OSError):
            if self.stream is not None and not (
                path.exists() and os.path.samestat(path.stat(), os.fstat(self.stream.fileno()))
            ):
                self.stream.close()
                self.stream = None  # opened again when needed
        super().emit(record)

    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802
        """Ignore a record that cannot be written."""

    def close(self) -> None:
        with suppress(OSError):
            super().close()


class _Terminal(logging.StreamHandler):  # type: ignore[type-arg]
    """Prints the first line of warnings and tasks; the rest is in the file."""

    def __init__(self, *, everything: bool) -> None:
        super().__init__(sys.stderr)
        self._everything = everything
        self.setFormatter(_Formatter("%(asctime)s %(message)s", "%H:%M:%S"))

    def filter(self, record: logging.LogRecord) -> bool:
        least = logging.INFO if record.name in _TASK_LOGGERS else logging.WARNING
        return self._everything or record.levelno >= least

    def format(self, record: logging.LogRecord) -> str:
        text = super().format(record)
        return with_command(
            text if self._everything else text.partition("\n")[0],
            is_for_other_machine=getattr(record, "is_for_other_machine", False),
        )
