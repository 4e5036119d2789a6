"""Which node a command is for: the options `--manager` and `--data-dir`."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final, TypeVar

import click

from flamenco_p2p.data_folder import default_folder
from flamenco_p2p.library.target import TargetNode, local_node_token

__all__ = ["TargetNode", "local_node_token"]  # commands import them with the options

_CONTEXT_KEY_PREFIX: Final = "flamenco_p2p."

Command = TypeVar("Command", bound=Callable[..., Any])


def data_dir_option(*, envvar: str | None = None) -> Callable[[Command], Command]:
    """Return the option `--data-dir`; the last one given wins."""
    return click.option(
        "--data-dir",
        type=click.Path(file_okay=False, path_type=Path),
        envvar=envvar,
        expose_value=False,
        callback=_store_option,
        is_eager=True,
        help="Data folder of this machine's node. Default: one in this user's data folder.",
    )


def manager_option(*, envvar: str | None = None) -> Callable[[Command], Command]:
    """Return the option `--manager`; the last one given wins."""
    return click.option(
        "--manager",
        metavar="URL",
        envvar=envvar,
        expose_value=False,
        callback=_store_option,
        is_eager=True,
        help="Address of the node to send commands to. Default: this machine's node.",
    )


def node_options(command: Command) -> Command:
    """Add the options `--manager` and `--data-dir` to a command."""
    return manager_option()(data_dir_option()(command))


def json_option(command: Command) -> Command:
    """Add the option `--json`; see `wants_json`."""
    return click.option(
        "--json",
        "as_json",
        is_flag=True,
        expose_value=False,
        callback=_store_option,
        help="Print JSON, as the API returns it.",
    )(command)


def target_node() -> TargetNode:
    """Return the node that the running command is for."""
    return target_node_in(click.get_current_context())


def target_node_in(context: click.Context) -> TargetNode:
    """Return the node that the options parsed so far name."""
    folder = context.meta.get(f"{_CONTEXT_KEY_PREFIX}data_dir")
    manager = context.meta.get(f"{_CONTEXT_KEY_PREFIX}manager")
    return TargetNode(folder or default_folder(), manager, is_named=folder is not None)


def _store_option(context: click.Context, parameter: click.Parameter, value: Any) -> None:
    if value is not None:
        stored = value.absolute() if isinstance(value, Path) else value
        context.meta[f"{_CONTEXT_KEY_PREFIX}{parameter.name}"] = stored
