"""The last step of `uninstall`, which people run themselves."""

import shlex
import sys

import pytest

from flamenco_p2p.cli.node.removal import remove_program

HOME = "/home/b 100% o'x"


@pytest.mark.parametrize(
    ("folder", "command"),
    [
        (".flamenco-p2p", ["rm", "-r", f"{HOME}/.flamenco-p2p"]),
        ("venv", [f"{HOME}/venv/bin/python", "-m", "pip", "uninstall", "flamenco-p2p"]),
    ],
)
@pytest.mark.posix
def test_the_last_command_can_be_pasted(
    folder: str, command: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "prefix", f"{HOME}/{folder}")
    monkeypatch.setattr(sys, "executable", f"{HOME}/{folder}/bin/python")
    assert shlex.split(remove_program().removeprefix("To finish, run: ")) == command
