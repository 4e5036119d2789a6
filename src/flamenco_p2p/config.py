"""The settings of this machine.

Later sources replace earlier ones: defaults, `flamenco-p2p.toml` in the data folder, environment
variables `FLAMENCO_P2P_*`, command-line flags. The settings of the whole farm are in
`rules/settings/farm_settings`.

A setting is a field of `Config`, a line of `TEMPLATE`, for a number its `BOUNDS`; the manual shows
the template. A flag is optional (`cli/program`). Settings for rendering follow `oom_score_adjust`:
`worker/service` passes it in `WorkerOptions` to `worker/tasks/task_runner`.

An invalid value never prevents the start: the node uses the default and shows a warning. But if the
value might forbid something, such as rendering, the node does not do it until the value is
corrected.
"""

import os
import platform
import re
import socket
import tomllib
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from msgspec import Struct, field, structs

from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.common.text import UndecodableText, decode_text, end_sentence, normalize_name
from flamenco_p2p.common.units import parse_duration
from flamenco_p2p.farm.lock import link_in
from flamenco_p2p.farm.power import WhenDone
from flamenco_p2p.farm.workers import UseSetting
from flamenco_p2p.system.disk import create_private, write_atomically

FILE_NAME = "flamenco-p2p.toml"
BOUNDS = {
    "port": (0, 65535),
    "restart_exit_code": (0, 255),
    "oom_score_adjust": (-1, 1000),
    "disk_percent": (1, 95),
}
SEPARATORS = {"join": ","}  # of lists in environment variables; default: the separator of paths
PEERS_FILE = "peers.json"  # exists once the node has met others
SAFE_VALUES: Mapping[str, Any] = {"worker": False, "host": "127.0.0.1", "discovery": False}
SAFE_MEMBER_VALUES: Mapping[str, Any] = {"worker": False}
"""Other nodes may depend on a node that they know. If they could not reach it while it is connected
to them, it could become a manager that nobody can use."""
# Settings that may forbid something, and the setting above whose safe value does the same.
RESTRICTIVE_SETTINGS = {
    "worker": "worker",
    "use": "worker",
    "task_types": "worker",
    "unused_cards": "worker",
    "host": "host",
    "discovery": "discovery",
    "solo": "discovery",
}
CHOICES = {
    "use": tuple(UseSetting),
    "updates": ("auto", "always", "never"),
    "when_done": tuple(WhenDone),
}
DURATIONS = ("away_after", "leave_after")
DEFAULT_FARM_NAME = "Flamenco"
NEVER_EMPTY = ("name", "farm")
RESTRICTION_TEXTS = {
    "worker": "this machine does not render",
    "host": "other machines cannot reach it",
    "discovery": "it does not search for others",
}
PREFIX = "FLAMENCO_P2P_"
SECRET_SETTINGS = ("code", "warning_url")
DEFAULT_PORT = 8080
ALL_INTERFACES = frozenset({"", "0.0.0.0", "::"})  # noqa: S104 -- only compared, not used as an address

TEMPLATE = """\
# Settings of flamenco-p2p on this machine. All of them are optional; remove a "#" to set one.
# Each is also an environment variable (FLAMENCO_P2P_PORT=8090), and most are flags.

# format = 1                    # of this file
# name = "anna"                 # this machine's name in the farm; default: its host name
# farm = "Flamenco"             # the name of a new farm
# host = "0.0.0.0"              # the address to serve on; "127.0.0.1": this machine only
# names = ["farm.studio.lan"]   # further host names for this machine
# port = 8080                   # if it is in use, the node takes the next free one
# join = ["10.0.0.7", "anna:8081"]   # nodes to join that are not found automatically
# code = ""                     # an invitation code or access link for joining a locked farm
# solo = false                  # true: create a farm at once, without searching for others
# discovery = true              # false: only find other nodes by `join`
# worker = true                 # whether this machine renders
# use = "auto"                  # "idle": it renders for others while nobody uses it; "always";
                                # "never"; "auto": as "idle", but at once when you start it
# away_after = "5m"             # time without input until it counts as idle
# render_on_battery = false     # true: also while it is not plugged in
# when_done = "auto"            # when the queue is done: "stay-on", "sleep" or "shut-down";
                                # "auto": it sleeps only if the farm has woken it
# task_types = ["blender", "ffmpeg", "file-management", "misc"]   # the tasks that it takes
# blenders = ["/opt/blender-4.5/blender"]   # Blenders that are not found automatically
# unused_cards = []             # graphics cards to keep out, as the machine's page names them
# denoise_on_gpu = false        # true: jobs from this machine that render on a graphics card also
                                # denoise there; this is faster, with slightly different pixels
# once = false                  # true: stop after one task, or if there is none
# temporary = false             # true: never vote, and leave the farm when there is nothing to do
# leave_after = "3m"            # a temporary node leaves after this long without work
# warning_url = ""              # where the provider announces a temporary machine's shutdown
# restart_exit_code = 0         # 0: a worker restarts within its node; other numbers: the node
                                # ends with this status, and a supervisor starts it again
# oom_score_adjust = -1         # Linux, 0 to 1000: how likely the system ends a task's programs
                                # when memory runs out; -1: as likely as the node
# disk_percent = 20             # share of this disk for the files of jobs; 2 GiB always stay free
# updates = "auto"              # "never": the farm does not update this machine; "always": also
                                # in a checkout or a shared Python
# job_types = "/path/to/scripts"            # your job types; default: "job-types" next to this file
# log_level = "info"            # debug, info, warning, error
"""

_HTTP_URL = re.compile(r"https?://[^\s/]+(/\S*)?")
_WINDOWS_PATH = re.compile(r'"((?:[A-Za-z]:|\\\\[^"\\\n]+)\\(?!\\)[^"\'\n]*)"')
_TYPOGRAPHY = str.maketrans("\u201c\u201d\u201e\u2018\u2019\u00a0", '"' * 3 + "'' ")


class Config(Struct, kw_only=True):
    """This machine's settings, and two facts about this start.

    The parts of a node share one object, so they all see what `api/machine_settings` changes.
    """

    name: str = field(default_factory=lambda: socket.gethostname().split(".")[0] or "node")
    farm: str = DEFAULT_FARM_NAME
    names: tuple[str, ...] = ()
    host: str = "0.0.0.0"  # noqa: S104 -- a farm is for the local network
    port: int = DEFAULT_PORT
    join: tuple[str, ...] = ()
    code: str = ""
    solo: bool = False
    discovery: bool = True
    worker: bool = True
    use: str = "auto"
    away_after: str = "5m"
    render_on_battery: bool = False
    when_done: str = "auto"
    task_types: tuple[str, ...] = ("blender", "ffmpeg", "file-management", "misc")
    blenders: tuple[str, ...] = ()
    unused_cards: tuple[str, ...] = ()
    denoise_on_gpu: bool = False
    once: bool = False
    temporary: bool = False
    leave_after: str = "3m"
    warning_url: str = ""
    restart_exit_code: int = 0
    oom_score_adjust: int = -1
    disk_percent: int = 20
    updates: str = "auto"
    job_types: str = ""
    log_level: str = "info"
    started_by_hand: bool = True  # not by the system at login or boot
    returns: bool = False  # a person has just asked to join, even a farm that this node has left


SETTING_NAMES = tuple(sorted({*Config.__struct_fields__} - {"started_by_hand", "returns"}))
_VARIABLES = {key: PREFIX + key.upper() for key in SETTING_NAMES}


def os_name() -> str:
    """Return this platform's name in the API."""
    return platform.system().lower()


class LoadedConfig(Struct, frozen=True):
    config: Config
    warnings: tuple[str, ...]


def load_config(folder: Path, environ: Mapping[str, str], flags: Mapping[str, Any]) -> LoadedConfig:
    """Return the settings of the node with this data folder. Blocks; raises nothing."""
    warnings: list[str] = []
    config = Config()
    safe_values = SAFE_MEMBER_VALUES if (folder / PEERS_FILE).exists() else SAFE_VALUES
    variables = {key: environ[name] for key, name in _VARIABLES.items() if name in environ}
    for source, values in (
        (FILE_NAME, _read_file(folder / FILE_NAME, safe_values, warnings)),
        ("environment", variables),
        ("flag", {key: value for key, value in flags.items() if value is not None}),
    ):
        config = _merge(config, source, values, safe_values, warnings)
    return LoadedConfig(config, tuple(warnings))


@contextmanager
def secrets_withheld() -> Iterator[Mapping[str, str]]:
    """Take secret settings and links out of this process's environment; yield it as it was.

    So no program inherits them, whatever starts it. They return for the node's next version.
    """
    whole, names = dict(os.environ), {PREFIX + key.upper() for key in SECRET_SETTINGS}
    addresses = (PREFIX + "MANAGER", PREFIX + "JOIN")
    names |= {name for name in addresses if link_in(whole.get(name, ""))}
    withheld = {name: os.environ.pop(name) for name in names & whole.keys()}
    try:
        yield whole
    finally:
        os.environ.update(withheld)


def configured_secrets(config: Config) -> Iterator[str]:
    """Yield this machine's secret settings, and the addresses of proxies with a password."""
    yield from (getattr(config, key) for key in SECRET_SETTINGS)
    for name, value in os.environ.items():
        if name.lower().endswith("_proxy") and "@" in value:
            yield value


def write_template(folder: Path) -> None:
    path = folder / FILE_NAME
    if not path.exists():
        create_private(path)
        path.write_text(TEMPLATE, encoding="utf-8")


def checked_settings(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return settings as a node would read them. Raises `Refused`."""
    checked = {}
    for key, value in values.items():
        try:
            checked[key] = _checked(Config(), key, value)
        except ValueError as error:
            raise Refused(f"The setting “{key}” is not changed: {error}.") from None
    return checked


def save_settings(folder: Path, environ: Mapping[str, str], values: Mapping[str, Any]) -> None:
    """Write settings into the file of the data folder. Blocks.

    Raises `Conflict` if an environment variable decides, or if the file has errors.
    """
    from tomlkit import exceptions, parse  # only needed here

    for key in values:
        if (variable := PREFIX + key.upper()) in environ:
            raise Conflict(
                f"The environment variable {variable} decides this on that machine.",
                remedy="Change it there, and restart the node.",
            )
    write_template(folder)
    path = folder / FILE_NAME
    try:
        document = parse(decode_text(path.read_bytes()))
    except (OSError, UndecodableText, exceptions.ParseError) as error:
        problem = end_sentence(f"{path} cannot be changed: {error}")
        raise Conflict(problem, remedy="Correct the file.") from error
    for key, value in values.items():
        places = [place for place in _tables(document) if key in place]
        (places or [document])[-1][key] = value
    write_atomically(path, document.as_string().encode(), private=True)


def parse_host(text: str) -> tuple[str, int]:
    """Parse HOST[:PORT], [IPV6]:PORT or a node's URL. Raises `ValueError` with a reason."""
    text = text.strip().removeprefix("http://").removesuffix("/")
    if text.startswith("["):
        host, closing, rest = text[1:].partition("]")
        port = rest.removeprefix(":") if closing and rest[:1] in ("", ":") else "?"
    elif text.count(":") > 1:
        host, port = text, ""
    else:
        host, colon, port = text.partition(":")
        port = port if port or not colon else "?"
    if not host or "/" in text or any(sign.isspace() for sign in text):
        raise ValueError(f"{text!r} is not HOST or HOST:PORT")
    if port and not (port.isascii() and port.isdecimal() and 0 < int(port[:6]) < 65536):
        raise ValueError(f"the port of {text!r} is not a number from 1 to 65535")
    return host, int(port or DEFAULT_PORT)


def _read_file(path: Path, safe_values: Mapping[str, Any], warnings: list[str]) -> dict[str, Any]:
    try:
        values = _read_toml(decode_text(path.read_bytes()))
    except FileNotFoundError:
        return {}
    except (OSError, UndecodableText, _InvalidToml) as error:
        why = error.strerror if isinstance(error, OSError) else error
        problem = end_sentence(f"{path} is not used: {why}")
        warnings.append(f"{problem} {_restriction_text(safe_values)} Correct it, then restart.")
        return dict(safe_values)
    if (version := values.pop("format", 1)) != 1:
        warnings.append(f"{path} has format {version}, which this version does not know.")
    return values


class _InvalidToml(ValueError):
    """A settings file has a syntax error; the message quotes its line."""


def _read_toml(text: str) -> dict[str, Any]:
    """Return the values of a settings file. Raises `_InvalidToml` with the line."""
    text = _WINDOWS_PATH.sub(r"'\1'", text)  # "C:\blender" contains no escapes
    try:
        return tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        try:
            return tomllib.loads(text.translate(_TYPOGRAPHY))
        except tomllib.TOMLDecodeError:
            lines = text.rstrip().split("\n")
            match = re.search(r"at line ([0-9]+)", str(error))
            number = min(int(match[1]) if match else len(lines), len(lines))
            reason = str(error).partition(" (at ")[0]
            line = lines[number - 1].strip()[:80]
            raise _InvalidToml(f"line {number}, “{line}”: {reason}") from None


def _restriction_text(restrictions: Iterable[str]) -> str:
    *words, last = [RESTRICTION_TEXTS[key] for key in restrictions] or [""]
    return f"Until then {', '.join(words)}{', and ' if words else ''}{last}." if last else ""


def _merge(
    config: Config,
    source: str,
    values: Mapping[str, Any],
    safe_values: Mapping[str, Any],
    warnings: list[str],
) -> Config:
    all_restrictions: dict[str, Any] = {}
    for written, value in values.items():
        key = written.strip().lower().replace("-", "_")
        if key not in SETTING_NAMES and isinstance(value, dict):  # below a heading such as [node]
            config = _merge(config, source, value, safe_values, warnings)
            continue
        if key not in SETTING_NAMES:
            from difflib import get_close_matches

            key = next(iter(get_close_matches(key, SETTING_NAMES, n=1, cutoff=0.8)), "")
            hint = f"did you mean “{key}”?" if key else f"known: {', '.join(SETTING_NAMES)}."
            problem = f"“{written}” ({source}) is not known; {hint}"
        else:
            try:
                config = structs.replace(config, **{key: _checked(config, key, value)})
                continue
            except ValueError as error:
                problem = f"“{key}” ({source}) is not used: {error}."
        restrictions = {k: v for k, v in safe_values.items() if k == RESTRICTIVE_SETTINGS.get(key)}
        all_restrictions |= restrictions
        warnings.append(f"The setting {problem} {_restriction_text(restrictions)}".strip())
    return structs.replace(config, **all_restrictions)


def _checked(config: Config, key: str, written: Any) -> Any:
    """Raises `ValueError` with a reason."""
    value = _convert(getattr(config, key), written, SEPARATORS.get(key, os.pathsep))
    for text in value if key == "join" else ():
        parse_host(text)
    if key == "warning_url" and value and not _HTTP_URL.fullmatch(value):
        raise ValueError("it has to be an address like http://HOST/PATH")
    least, most = BOUNDS.get(key, (value, value))
    if not least <= value <= most:
        raise ValueError(f"it has to be from {least} to {most}")
    if key in CHOICES and (value := value.lower()) not in CHOICES[key]:
        raise ValueError(f"it has to be one of: {', '.join(CHOICES[key])}")
    if key in DURATIONS:
        parse_duration(value)
    return (normalize_name(value) or getattr(Config(), key)) if key in NEVER_EMPTY else value


def _convert(default: object, value: object, separator: str) -> Any:
    """Return the value as the type of the default. Raises `ValueError` with a reason."""
    match default:
        case bool():
            text = str(value).strip().lower()
            if text in ("1", "true", "yes", "on"):
                return True
            if text in ("0", "false", "no", "off"):
                return False
            raise ValueError(f"{value!r} is neither true nor false")
        case int():
            if isinstance(value, bool) or not str(value).strip().removeprefix("-").isdecimal():
                raise ValueError(f"{value!r} is not a whole number")
            return int(str(value))
        case tuple():
            parts = list(filter(None, value.split(separator))) if isinstance(value, str) else value
            if not isinstance(parts, list | tuple) or not all(isinstance(p, str) for p in parts):
                raise ValueError(f"{value!r} is not a list of texts")
            return tuple(parts)
        case _:
            if not isinstance(value, str) or any(ord(sign) < 32 for sign in value):
                raise ValueError(f"{value!r} is not a text in one line")
            return value.strip()


def _tables(table: Any) -> Iterator[Any]:
    """Yield a table and all that it contains, in the order in which they are read."""
    yield table
    for value in table.values():
        if isinstance(value, dict):
            yield from _tables(value)
