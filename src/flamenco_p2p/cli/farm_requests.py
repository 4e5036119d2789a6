"""Requests to the farm, and the options that most commands share."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Concatenate, ParamSpec, TypeVar

import click

from flamenco_p2p.cli.lookup import connected_node
from flamenco_p2p.cli.target import Command, TargetNode, node_options, target_node
from flamenco_p2p.client.farm_client import FarmClient

P = ParamSpec("P")
T = TypeVar("T")
Request = Callable[Concatenate[FarmClient, P], Awaitable[T]]

as_json_option = click.option(
    "--json", "as_json", is_flag=True, help="Print JSON, as the API returns it."
)
yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")


def farm_options(command: Command) -> Command:
    """Add the options `--json`, `--manager` and `--data-dir` to a command."""
    return as_json_option(node_options(command))


def call_farm(request: Request[P, T], /, *args: P.args, **more: P.kwargs) -> T:
    """Send a request to the node that the command's options name."""
    return call_node(target_node(), request, *args, **more)


def call_node(node: TargetNode, request: Request[P, T], /, *args: P.args, **more: P.kwargs) -> T:
    """Call a method of `FarmClient`, or a function that takes a client first."""

    async def connect_and_request() -> T:
        async with connected_node(node) as farm:
            return await request(farm, *args, **more)

    return asyncio.run(connect_and_request())
