"""Which node a command is for: the options `--manager` and `--data-dir`."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

import click

from flamenco_p2p.common.machine.node_search import data_folder_in
from flamenco_p2p.data_folder import default_folder
from flamenco_p2p.library.target import TargetNode, local_node_token

__all__ = ["TargetNode", "local_node_token"]  # commands import them with the options

_CONTEXT_KEY_PREFIX: Final = "flamenco_p2p."


def _store_option(context: click.Context, parameter: click.Parameter, value: Any) -> None:
    if value is not None:
        stored = data_folder_in(value.absolute()) if isinstance(value, Path) else value
        context.meta[f"{_CONTEXT_KEY_PREFIX}{parameter.name}"] = stored


# Commands read these with `target_node` and `wants_json`; the last one given wins.
_stored_option = partial(click.option, expose_value=False, callback=_store_option)
data_dir_option = partial(
    _stored_option,
    "--data-dir",
    type=click.Path(file_okay=False, path_type=Path),
    is_eager=True,
    help="Data folder of this machine's node. Default: one in this user's data folder.",
)
manager_option = partial(
    _stored_option,
    "--manager",
    metavar="URL",
    is_eager=True,
    help="Address of the node to send commands to. Default: this machine's node.",
)
json_option = _stored_option(
    "--json", "as_json", is_flag=True, help="Print JSON, as the API returns it."
)


def node_options[Command: Callable[..., Any]](command: Command) -> Command:
    return manager_option()(data_dir_option()(command))


def target_node() -> TargetNode:
    return target_node_in(click.get_current_context())


def target_node_in(context: click.Context) -> TargetNode:
    """Return the node that the options parsed so far name."""
    folder = context.meta.get(f"{_CONTEXT_KEY_PREFIX}data_dir")
    manager = context.meta.get(f"{_CONTEXT_KEY_PREFIX}manager")
    return TargetNode(folder or default_folder(), manager, is_named=folder is not None)
