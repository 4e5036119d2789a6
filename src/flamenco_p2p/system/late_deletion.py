"""Deletes this program's own files after its end, since Windows keeps them while it runs."""

import os
import subprocess
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.system.tools import NO_WINDOW

_TRIES: Final = 60  # about one each second
_BREAKAWAY: Final[int] = getattr(subprocess, "CREATE_BREAKAWAY_FROM_JOB", 0)
_PAUSE: Final = r'"%SystemRoot%\System32\ping.exe" -n 2 127.0.0.1'  # `timeout` needs a keyboard


def delete_after_exit(paths: Sequence[Path], *, if_empty: Sequence[Path]) -> None:
    """Start a batch file that deletes paths once they are free, then empty folders, then itself.

    It gets the paths in variables, as no quoting or encoding of a batch file fits every name.
    Blocks; raises `OSError`.
    """
    doomed = {f"DELETE_{number}": path for number, path in enumerate(paths)}
    emptied = {f"EMPTIED_{number}": path for number, path in enumerate(if_empty)}
    lines = (
        "@echo off",
        "set TRIES=0",
        ":again",
        "set /a TRIES+=1",
        f"if %TRIES% gtr {_TRIES} goto end",
        _PAUSE,
        *(f'{_command_for(path)} "%{name}%"' for name, path in doomed.items()),
        *(f'if exist "%{name}%" goto again' for name in doomed),
        ":end",
        *(f'rmdir "%{name}%"' for name in emptied),
        'del "%~nx0"',
    )
    handle, name = tempfile.mkstemp(prefix="flamenco-p2p-", suffix=".cmd")
    with os.fdopen(handle, "wb") as file:  # a text file would import a codec, which may be deleted
        file.writelines(f"{line}\r\n".encode() for line in lines)
    variables = {name: str(path.absolute()) for name, path in (doomed | emptied).items()}
    _start(Path(name), os.environ | variables)


def _command_for(path: Path) -> str:
    return "rmdir /s /q" if path.is_dir() else "del /f /q"


def _start(script: Path, environ: dict[str, str]) -> None:
    shell = Path(os.environ["SYSTEMROOT"], "System32", "cmd.exe")

    def with_flags(flags: int) -> None:
        subprocess.Popen(  # noqa: S603 -- the script from above
            (shell, "/d", "/v:off", "/c", rf".\{script.name}"), cwd=script.parent, env=environ,
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            creationflags=flags,
        )  # fmt: skip

    with suppress(PermissionError):  # this program's job object may forbid leaving it
        with_flags(NO_WINDOW | _BREAKAWAY)
        return
    with_flags(NO_WINDOW)
