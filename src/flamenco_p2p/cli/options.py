"""Options and arguments that several commands share, and their shell completion."""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import fields
from functools import wraps
from typing import Any, Final

import click

from flamenco_p2p import routes
from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.cli.farm_requests import Request, call_farm, call_node
from flamenco_p2p.cli.target import json_option, node_options, target_node_in
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.library.lookup import TypedConditions, find_job, fold_sets, job_types
from flamenco_p2p.system import drives

_OPTION_WIDTH: Final = 24

yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation.")

_CONDITION_OPTIONS: Final = (
    click.option(
        "--after",
        multiple=True,
        metavar="JOB",
        help="Wait until JOB (a name, an id or “last”) is completed; may be repeated.",
    ),
    click.option(
        "--by-frame", is_flag=True, help="With --after: each frame only waits for the same frame."
    ),
    click.option(
        "--not-before",
        metavar="TIME",
        help='Do not start before: 20:00, 8pm, "tomorrow 8:00", "2030-12-24 20:00", or in 2h30m.',
    ),
    click.option(
        "--done-by",
        metavar="TIME",
        help="Deadline, such as 8:00. If the job would be late, the farm offers fewer samples.",
    ),
    click.option(
        "--max-machines",
        type=click.IntRange(0, 1_000_000),
        metavar="N",
        help="Use at most N machines at a time for each job; 0: no limit.",
    ),
    click.option(
        "--limit",
        "limits",
        multiple=True,
        metavar="NAME",
        help="Count the job against this limit from the setting `limits`; may be repeated.",
    ),
)


class OptionGroupsCommand(click.Command):
    """`headings`: the heading of each group of options, by its first option."""

    def __init__(self, *args: Any, headings: Mapping[str, str], **more: Any) -> None:
        super().__init__(*args, **more)
        self._headings = headings

    def format_options(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the options as one section, in which programs that read the help look for them."""
        with formatter.section("Options"):
            for option in self.get_params(context):
                if heading := self._headings.get(option.opts[0]):
                    formatter.write(f" {heading} ".ljust(formatter.width, "-") + "\n")
                if isinstance(option, click.Option) and (row := option.get_help_record(context)):
                    formatter.write_dl([(row[0].ljust(_OPTION_WIDTH), row[1])], _OPTION_WIDTH)


class PathOnAnyDrive(click.Path):
    """Refuses a path whose drive hangs, where not even Ctrl+C would end the command."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return asyncio.run(drives.run(value, super().convert, value, param, ctx))


def farm_options[Command: Callable[..., Any]](command: Command) -> Command:
    return json_option(node_options(command))


def job_argument(command: Callable[..., None]) -> Callable[..., None]:
    """Add the argument JOB to a command, which gets the job's record."""

    @wraps(command)
    def with_job(*, job: str, **others: Any) -> None:
        command(job=call_farm(find_job, job), **others)

    return click.argument("job", shell_complete=complete_job)(with_job)


def condition_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options for when and where a job runs; the command gets them as `conditions`."""

    @wraps(command)
    def with_conditions(**values: Any) -> None:
        typed = {one.name: values.pop(one.name) for one in fields(TypedConditions) if one.init}
        command(conditions=TypedConditions(**typed), **values)

    decorated: Callable[..., None] = with_conditions
    for option in reversed(_CONDITION_OPTIONS):
        decorated = option(decorated)
    return decorated


def complete_job(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    if (jobs := _request(context, FarmClient.jobs)) is None:
        return []
    named = {one.id: one.name for one in (*jobs, *fold_sets(jobs))}
    unique = [name for name, count in Counter(named.values()).items() if count == 1]
    return _matches(["last", *unique, *(named if start else ())], start)


def complete_job_type(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    """Complete the name of a job type: one of the farm's, or without a farm a bundled one."""
    if (known := _request(context, job_types)) is None:
        names = [one.stem.replace("_", "-") for one in bundled_folder("jobtypes").glob("*.js")]
    else:
        names = [one.name for one in known]
    return sorted(_matches(names, start))


def complete_worker(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    listed = _request(context, lambda farm: farm.call(routes.FETCH_WORKERS))
    return sorted(_matches({one.name for one in listed.workers}, start)) if listed else []


def complete_setting(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    listed = _request(context, lambda farm: farm.call(routes.FETCH_SETTINGS))
    return _matches((one.key for one in listed.settings), start) if listed else []


def complete_variable(context: click.Context, _: click.Parameter, start: str) -> list[str]:
    listed = _request(context, lambda farm: farm.call(routes.FETCH_VARIABLES))
    return _matches((one.name for one in listed.variables), start) if listed else []


def _request[T](context: click.Context, request: Request[[], T]) -> T | None:
    """Return the node's answer; None after an error, because completion must not print any."""
    try:
        return call_node(target_node_in(context), request)
    except Exception:
        return None


def _matches(candidates: Iterable[str], start: str) -> list[str]:
    return [one for one in candidates if one.startswith(start)]
