"""`settings` and `variables`: show and change the settings of the whole farm."""

import sys
from typing import Any, Final

import click
from rich.text import Text

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import (
    call,
    call_for_result,
    given,
)
from flamenco_p2p.cli.options import complete_setting, complete_variable, farm_options
from flamenco_p2p.cli.output import exit_if_json, print_line, print_result
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.cli.target import node_options
from flamenco_p2p.client.base_client import AnyJson
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import decode_text, normalize_name
from flamenco_p2p.farm.variables import VariableValue
from flamenco_p2p.rules.queue.shares import excess_note
from flamenco_p2p.wire.configuration import ShownSetting, ShownVariable

BOOLEAN_WORDS: Final = {
    "true": True, "yes": True, "on": True, "false": False, "no": False, "off": False,
}  # fmt: skip
PLATFORMS: Final = ("linux", "windows", "darwin", "all")


@click.command()
@click.argument("key", required=False, shell_complete=complete_setting)
@click.argument("values", nargs=-1, metavar="[VALUE…]")
@click.option(
    "--reset",
    multiple=True,
    metavar="KEY",
    shell_complete=complete_setting,
    help="Reset this setting to its default; may be repeated.",
)
@farm_options
def settings(*, key: str | None, values: tuple[str, ...], reset: tuple[str, ...]) -> None:
    """List the farm's settings; show KEY, or set it to VALUE.

    A list takes several values; "" empties it. The value "-" is read from standard input or asked
    for, so that a password stays out of the shell's history.
    """
    if reset and key:
        raise click.UsageError("Either KEY or --reset KEY.")
    if key and values:
        kind = _fetch_setting(key).kind
        value = _parse_value(key, kind, tuple(_read_value(key, each) for each in values))
        _change({key: value})
    elif reset:
        _change(dict.fromkeys(reset))
    elif key is None:
        _list_settings()
    else:
        setting = _fetch_setting(key)
        print_result(setting, f"{_setting_text(setting)}. {setting.words}")


def _list_settings() -> None:
    rows = [
        (
            setting.key,
            Text(_value_text(setting), "bold" if setting.is_set else ""),
            _format_value(setting.default) if setting.is_set and not setting.secret else "",
            setting.words,
        )
        for setting in call_for_result(routes.FETCH_SETTINGS).settings
    ]
    print_table(("setting", "value", "default", "description"), rows, "There are no settings.")


def _change(changes: AnyJson) -> None:
    before = {key: _value_text(_fetch_setting(key)) for key in changes}
    call(routes.CHANGE_SETTINGS, body=changes)
    after = [_fetch_setting(key) for key in changes]
    exit_if_json({"settings": after})
    for now in after:
        was = "" if before[now.key] == _value_text(now) else f" (was {before[now.key]})"
        print_line(f"{_setting_text(now)}{was}.")
        if now.key == "agreed_shares" and (note := excess_note(str(now.value))):
            print_line(note)


def _fetch_setting(key: str) -> ShownSetting:
    if key.startswith("variables."):
        raise Refused("Variables have their own command.", remedy="Use `flamenco-p2p variables`.")
    for setting in call(routes.FETCH_SETTINGS).settings:
        if setting.key == key:
            return setting
    raise Refused(
        f"There is no setting “{key}”.", remedy="List all settings with `flamenco-p2p settings`."
    )


def _parse_value(key: str, kind: str, values: tuple[str, ...]) -> Any:
    if kind == "networks":
        return [each for each in values if each]
    if len(values) > 1:
        raise Refused(f"The setting “{key}” takes one value.", remedy="Put it in quotes.")
    [text] = values
    if kind == "flag":
        if text.lower() not in BOOLEAN_WORDS:
            raise Refused(f"The setting “{key}” must be true or false.")
        return BOOLEAN_WORDS[text.lower()]
    if kind == "count":
        if not (text.isascii() and text.isdecimal() and len(text) < 10):
            raise Refused(f"The setting “{key}” must be a whole number.")
        return int(text)
    return text


def _read_value(key: str, text: str) -> str:
    if text != "-":
        return text
    if sys.stdin.isatty():
        return str(click.prompt(key, hide_input=True, err=True))
    return decode_text(sys.stdin.buffer.readline()).rstrip("\n")


def _setting_text(setting: ShownSetting) -> str:
    note = "" if setting.is_set else ", the default"
    return f"{setting.key} is {_value_text(setting)}{note}"


def _value_text(setting: ShownSetting) -> str:
    if setting.secret:
        return "set" if setting.is_set else "not set"
    return _format_value(setting.value)


def _format_value(value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    text = " ".join(value) if isinstance(value, list) else str(value)
    return text or "empty"


@click.group(invoke_without_command=True)
@farm_options
@click.pass_context
def variables(context: click.Context) -> None:
    """List, set or remove variables such as {blender}.

    A variable has a value for each platform. A two-way variable holds the paths of one shared
    folder; the farm also recognises them in submitted paths. {jobs} is set by the farm.
    """
    if context.invoked_subcommand is not None:
        return
    rows = [
        (
            variable.name,
            "two-way" if variable.is_twoway else "one-way",
            " ".join(_platforms(value)),
            value.audience or "all",
            value.value,
        )
        for variable in call_for_result(routes.FETCH_VARIABLES).variables
        for value in variable.values
    ]
    print_table(("variable", "kind", "platform", "for", "value"), rows, "There are no variables.")


@variables.command("set")
@click.argument("name", shell_complete=complete_variable)
@click.option("--linux", help="Value on Linux.")
@click.option("--windows", help="Value on Windows.")
@click.option("--darwin", help="Value on macOS.")
@click.option("--all", help="Value on all other platforms.")
@click.option(
    "--for",
    "audience",
    type=click.Choice(["all", "workers", "users"]),
    default="all",
    help="Who gets these values: workers render, users submit jobs. Default: all.",
)
@click.option(
    "--two-way/--one-way",
    "two_way",
    default=None,
    help="Whether the farm recognises these values in submitted paths. New variables: one-way.",
)
@farm_options
def set_variable(*, name: str, audience: str, two_way: bool | None, **options: str | None) -> None:
    """Set the variable NAME; values for other platforms are kept."""
    name = normalize_name(name)
    values = {platform: options[platform] for platform in PLATFORMS}
    known = _fetch_variable(name)
    variable = changed_variable(known, values, audience) | given({"is_twoway": two_way})
    call(routes.CHANGE_SETTINGS, body={f"variables.{name}": variable})
    exit_if_json(now := _fetch_variable(name))
    for value in now.values:
        suffix = "" if value.audience in ("", "all") else f", for {value.audience}"
        print_line(f"{{{name}}} is {value.value} on {' and '.join(_platforms(value))}{suffix}.")


def changed_variable(known: ShownVariable, values: dict[str, str | None], audience: str) -> AnyJson:
    """`values`: by platform; None keeps its values. The audience "all" replaces them all."""
    kept = [
        {"platform": platform, "value": one.value, "audience": one.audience or "all"}
        for one in known.values
        for platform in _platforms(one)
        if values.get(platform) is None or audience not in ("all", one.audience)
    ]
    added = [
        {"platform": platform, "value": value, "audience": audience}
        for platform, value in given(values).items()
    ]
    return {"is_twoway": known.is_twoway, "values": kept + added}


@variables.command("remove")
@click.argument("name", shell_complete=complete_variable)
@node_options
def remove_variable(*, name: str) -> None:
    """Remove the variable NAME; reset it if it is built in."""
    if not _fetch_variable(name).is_set:
        raise Refused(
            f"The variable “{name}” is not set.",
            remedy="List all variables with `flamenco-p2p variables`.",
        )
    call(routes.CHANGE_SETTINGS, body={f"variables.{name}": None})
    outcome = "reset to its default" if _fetch_variable(name).values else "removed"
    print_line(f"{{{name}}} is {outcome}.")


def _fetch_variable(name: str) -> ShownVariable:
    """Return a variable; one without values if the farm has none of this name."""
    found = (one for one in call(routes.FETCH_VARIABLES).variables if one.name == name)
    return next(found, ShownVariable(name=name, is_twoway=False, values=(), is_set=False))


def _platforms(value: VariableValue) -> list[str]:
    return list(value.platforms or [value.platform])
