"""Turns the errors of commands into one sentence and an exit status, without a traceback."""

import errno
import io
import os
import re
import sys
import traceback
from collections.abc import Iterator
from typing import Any, Final

import click

from flamenco_p2p.cli.interrupts import EXIT_INTERRUPTED
from flamenco_p2p.cli.output import escape_controls, print_note
from flamenco_p2p.cli.target import target_node_in
from flamenco_p2p.common.errors import FarmError, Refused, unexpected

EXIT_WRONG_INPUT: Final = 2
EXIT_INTERNAL_ERROR: Final = 70  # `EX_SOFTWARE`
TRACEBACK_FILE: Final = "last-failure.txt"
_OTHER_NAMES: Final = {
    "render": "submit", "list": "jobs", "ls": "jobs", "machines": "workers", "machine": "worker",
    "retry": "requeue", "rerun": "requeue", "remove": "delete", "logs": "log", "frame": "frames",
    "config": "settings", "kill": "cancel", "quit": "stop",
}  # fmt: skip
"""Words that people may try, and the command that they mean."""


class ErrorReportingGroup(click.Group):
    def resolve_command(
        self, context: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        name = args[0]
        if self.get_command(context, name) is None and not name.startswith("-"):
            from difflib import get_close_matches

            known = self.list_commands(context)
            similar = [_OTHER_NAMES.get(name, ""), *get_close_matches(name, known)]
            if matches := [f"“{one}”" for one in dict.fromkeys(similar) if one in known]:
                context.fail(f"There is no command “{name}”. Do you mean {' or '.join(matches)}?")
        return super().resolve_command(context, args)

    def main(self, *args: Any, **more: Any) -> Any:
        """Print “?” for what cannot be encoded. Windows would give pipes a legacy encoding."""
        encoding = "utf-8" if sys.platform == "win32" else None
        for stream in (sys.stdout, sys.stderr):
            if isinstance(stream, io.TextIOWrapper):
                stream.reconfigure(encoding=encoding, errors="replace")
        if sys.platform == "win32" and not args and "args" not in more:
            more["args"] = [*_with_paths_expanded(sys.argv[1:])]
        return super().main(*args, **more)

    def invoke(self, context: click.Context) -> Any:
        try:
            return super().invoke(context)
        except click.ClickException as error:
            error.message = escape_controls(error.message)  # type: ignore[misc]  # it quotes the input
            raise
        except click.exceptions.Exit, click.Abort:
            raise
        except KeyboardInterrupt:
            context.exit(EXIT_INTERRUPTED)
        except Exception as error:
            if isinstance(error, OSError) and error.errno == errno.EPIPE:
                raise  # the reader of a pipe has ended: click exits quietly
            _report(context, error)
            context.exit(EXIT_WRONG_INPUT if find_farm_error(error) else EXIT_INTERNAL_ERROR)


def _with_paths_expanded(words: list[str]) -> Iterator[str]:
    """Expand what the shells of Windows leave to programs. Click would also change other texts."""
    from glob import glob

    for at, word in enumerate(words):
        if word == "--":
            yield from words[at:]
            return
        if re.match(r"(~|%\w+%)[\\/]", word):
            word = os.path.expandvars(os.path.expanduser(word))  # noqa: PTH111 -- it stays a text
        is_pattern = re.search(r"(?i)[*?].*\.blend$", word)
        yield from (is_pattern and glob(word, recursive=True)) or [word]  # noqa: PTH207


def _report(context: click.Context, error: Exception) -> None:
    if context.params.get("debug"):
        print_note("".join(traceback.format_exception(error)))
    farm_error = find_farm_error(error)
    message = str(farm_error) if farm_error is not None else _save_traceback(context, error)
    print_note(
        message[:1].upper() + message[1:],  # messages of job types may begin in lower case
        is_for_other_machine=farm_error is not None and farm_error.is_for_other_machine,
    )
    if context.params.get("open_page"):
        from flamenco_p2p.cli.app import show_failure  # commands start without it

        show_failure(message)


def find_farm_error(error: BaseException) -> FarmError | None:
    if isinstance(error, FarmError):
        return error
    if isinstance(error, UnicodeEncodeError) and error.encoding == "utf-8":
        return Refused(  # Python keeps the other bytes of arguments and file names as surrogates
            f"“{error.object[:80]}” is not valid UTF-8.",
            remedy="Set the terminal or script to UTF-8, or rename the file.",
        )
    if isinstance(error, BaseExceptionGroup):
        return next((found for one in error.exceptions if (found := find_farm_error(one))), None)
    return None


def _save_traceback(context: click.Context, error: Exception) -> str:
    try:
        folder = target_node_in(context).data_dir / "logs"
        folder.mkdir(parents=True, exist_ok=True)
        text = "".join(traceback.format_exception(error))
        (folder / TRACEBACK_FILE).write_text(text, "utf-8", "replace")
        details = str(folder / TRACEBACK_FILE)
    except OSError:
        details = "the output of the same command as `flamenco-p2p --debug …`"
    return str(unexpected("flamenco-p2p has an internal error", error, details))
