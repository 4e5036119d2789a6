"""Replace variables such as `{blender}` with their values on each platform.

A one-way variable (`{blender}`) is replaced when a worker gets a task. A two-way variable names one
folder as each platform sees it: a path in that folder is stored as `{name}/…`, and converted for
whoever reads it.

Platforms are free words ("linux", "windows", "darwin"); "all" matches any, but a value for the
exact platform has priority. Of two variables with the same name the later one is used: so the
farm's variables override `DEFAULT_VARIABLES`, and nothing overrides `{jobs}`, which comes last.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

import msgspec
from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm import variables as records
from flamenco_p2p.rules.settings.validation import InvalidSetting, check_text

AUDIENCES: Final = ("workers", "users")
ALL: Final = "all"

_REFERENCE: Final = re.compile(r"\{([^{}]+)\}")
_SEPARATORS: Final = "/\\"
_IDENTIFIER: Final = re.compile(r"[A-Za-z_]\w*")

JOBS_VARIABLE: Final = "jobs"  # The farm sets this variable itself.
# Each worker sets these two for each task: the folder of the job's copied files, and the folder of
# its outputs.
CHECKOUT_VARIABLE: Final = "checkout"
OUTPUTS_VARIABLE: Final = "outputs"
_TASK_FOLDERS: Final = frozenset({CHECKOUT_VARIABLE, OUTPUTS_VARIABLE})
_TASK_FOLDER: Final = re.compile(r"\{(?:checkout|outputs)\}(?=[/\\])")
MAX_NAME_LENGTH: Final = 100
MAX_VALUES: Final = 100


class InvalidVariable(Refused):
    """A variable has an invalid name, or is a two-way variable with an empty folder."""


class VariableValue(Struct, frozen=True):
    value: str
    platforms: tuple[str, ...] = (ALL,)
    audience: str = ALL  # This is `ALL`, or one of `AUDIENCES`.


class Variable(Struct, frozen=True):
    name: str
    is_twoway: bool
    values: tuple[VariableValue, ...]  # Of two values that fit equally well, the later one is used.

    def __post_init__(self) -> None:
        if not _REFERENCE.fullmatch(f"{{{self.name}}}"):
            raise InvalidVariable(
                f'"{self.name}" is not a valid variable name.',
                remedy="Choose a name without curly braces.",
            )
        if self.is_twoway and not all(value.value.strip() for value in self.values):
            raise InvalidVariable(
                f"The two-way variable {{{self.name}}} has an empty value.",
                remedy="Enter the folder it stands for, or remove that value.",
            )


DEFAULT_VARIABLES: Final = (
    Variable(
        name="blender",
        is_twoway=False,
        values=(
            VariableValue("blender", ("linux",)),
            VariableValue("blender.exe", ("windows",)),
            VariableValue("blender", ("darwin",)),
        ),
    ),
    Variable(name="blenderArgs", is_twoway=False, values=(VariableValue("-b -y"),)),
)


class VariableTable:
    """Replaces the farm's variables in texts, and converts paths between platforms.

    `{jobs}`, and paths without variables, are in the format of `manager_platform`.
    """

    def __init__(self, variables: Iterable[Variable], *, manager_platform: str) -> None:
        by_name = {variable.name: variable for variable in variables}
        self._variables = [by_name[name] for name in sorted(by_name)]
        self._names = frozenset(by_name)
        self._manager_platform = manager_platform
        # This caches `values_for`, by audience and platform.
        self._visible: dict[tuple[str, str], dict[str, records.ManagerVariable]] = {}

    def values_for(self, audience: str, platform: str) -> Mapping[str, records.ManagerVariable]:
        """Return the variables that have a value for an audience on a platform, by name.

        Folders have no trailing separator.
        """
        if (known := self._visible.get((audience, platform))) is not None:
            return known
        visible = self._visible[audience, platform] = {}
        for variable in self._variables:
            value = _value_for(variable, audience, platform)
            if value is not None and variable.is_twoway:
                value = value.rstrip(_SEPARATORS) or value[0]
            if value is not None:
                visible[variable.name] = records.ManagerVariable(value, variable.is_twoway)
        return visible

    def expand(self, text: str, *, platform: str, audience: str = "workers") -> str:
        """Return `text` with its variables replaced for an audience on a platform.

        Variables without a value are not replaced. If `text` contains a two-way variable, it is
        treated as a path and gets the platform's separators throughout; otherwise (for example in
        an FFmpeg filter) separators do not change. In a path that begins with `{checkout}` or
        `{outputs}`, later braces belong to the names of files and folders.
        """
        if task_folder := _TASK_FOLDER.match(text):
            folder = self.expand(task_folder[0], platform=platform, audience=audience)
            path = folder + text[task_folder.end() :]
            return text if path == text else platform_path(platform, path)
        visible = self.values_for(audience, platform)
        one_way = {name: seen.value for name, seen in visible.items() if not seen.is_twoway}
        text = _expand_names(text, one_way)
        folders = self._folders(audience, platform)
        manager_folders = self._folders(audience, self._manager_platform)
        known = {name: folder for name, folder in manager_folders.items() if name in folders}
        named = _replace_folder(text, known, self._manager_platform, ignore_case=False)
        if folders.keys().isdisjoint(_REFERENCE.findall(named)):
            return text
        return platform_path(platform, _expand_folders(named, folders))

    def expand_parameters(
        self, parameters: Mapping[str, object], *, platform: str, job_name: str = ""
    ) -> dict[str, object]:
        """Return a command's parameters with variables replaced in strings and in lists of strings.

        Keys, values that are nested deeper, and a folder with the job's name do not change.
        """

        def expanded(value: object) -> object:
            if not isinstance(value, str):
                return value
            if "{" not in job_name:
                return self.expand(value, platform=platform)
            folder = rf"(?<=[/\\]){re.escape(job_name)}(?![^/\\])"
            masked = re.sub(folder, lambda found: found[0].replace("{", "\0"), value)
            return self.expand(masked, platform=platform).replace("\0", "{")

        return {
            key: [expanded(item) for item in value] if isinstance(value, list) else expanded(value)
            for key, value in parameters.items()
        }

    def missing_in(
        self, commands: Sequence[Mapping[str, object]], *, platform: str
    ) -> tuple[str, ...]:
        """Return the variables in a task's commands without a value for workers on a platform.

        In the parameter `exe`, all names in braces count. Elsewhere only the names of known
        variables do, as braces may belong to the name of a file.
        """
        visible = self.values_for("workers", platform)
        missing: set[str] = set()
        for command in commands:
            parameters = command.get("parameters")
            if isinstance(parameters, dict):
                for key, value in self.expand_parameters(parameters, platform=platform).items():
                    names = _names_in(value)
                    missing |= names & self._names
                    if key == "exe":
                        missing.update(filter(_IDENTIFIER.fullmatch, names - _TASK_FOLDERS))
        return tuple(sorted(missing - visible.keys()))

    def has_gaps(self, platform: str) -> bool:
        """Return whether any variable lacks a value for workers on a platform."""
        return len(self.values_for("workers", platform)) < len(self._names)

    def has_differing_folders(self) -> bool:
        """Return whether any shared folder has different paths on different platforms."""
        folders = (one.values for one in self._variables if one.is_twoway)
        return any(len({each.value for each in values}) > 1 for values in folders)

    def replace_folder(self, text: str, *, platform: str) -> str:
        """Return `text` with the shared folder at its beginning replaced by `{name}`, if any.

        The most specific folder is used. Upper and lower case count as equal on every platform.
        """
        folders = self._folders("workers", platform)
        return _replace_folder(text, folders, platform, ignore_case=True)

    def translate_path(self, platform: str, path: str) -> str:
        """Return a folder's path on `platform`, given its path on any platform.

        A path that is valid on several platforms is first read as a path of the wanted platform.
        Without a fitting variable the path does not change.
        """
        here = self._folders("workers", platform)
        others = {p for variable in self._variables for v in variable.values for p in v.platforms}
        for each in (platform, *sorted(others - {platform, ALL})):
            folders = self._folders("workers", each)
            known = {name: folder for name, folder in folders.items() if name in here}
            named = _replace_folder(path, known, each, ignore_case=each != "linux")
            if named != path:
                return self.expand(named, platform=platform)
        return self.expand(path, platform=platform)

    def _folders(self, audience: str, platform: str) -> dict[str, str]:
        visible = self.values_for(audience, platform)
        return {name: seen.value for name, seen in visible.items() if seen.is_twoway}


def platform_path(platform: str, path: str) -> str:
    """Return `path` with single separators of the platform, and none at the end.

    Separators at the start are kept. On Windows a drive gets the separator that makes it absolute:
    `F:` and `F:x` become `F:\\` and `F:\\x`.
    """
    separator = "\\" if platform == "windows" else "/"
    inner = path.lstrip(_SEPARATORS)
    start = separator * (len(path) - len(inner))
    parts = [part for part in re.split(r"[/\\]+", inner) if part]
    if platform == "windows" and not start and parts:
        drive = re.match(r"([A-Za-z]:)(.*)", parts[0], re.DOTALL)
        if drive:
            start, parts[0] = f"{drive[1]}{separator}", drive[2]
    return start + separator.join(part for part in parts if part)


def _value_for(variable: Variable, audience: str, platform: str) -> str | None:
    for wanted in (platform, ALL) if audience in AUDIENCES else ():
        for value in reversed(variable.values):
            if wanted in value.platforms and value.audience in (audience, ALL):
                return value.value
    return None


def _names_in(value: object) -> set[str]:
    """Return the names in braces in a parameter's value.

    Paths below a job's own folders are skipped, as braces there belong to the names of files.
    """
    texts = value if isinstance(value, list) else [value]
    return {
        name
        for text in texts
        if isinstance(text, str) and not _TASK_FOLDER.match(text)
        for name in _REFERENCE.findall(text)
    }


def _expand_names(
    text: str, values: Mapping[str, str], within: frozenset[str] = frozenset()
) -> str:
    """Replace each `{name}` in `text`, recursively; a name inside its own value stays as it is."""

    def value_of(reference: re.Match[str]) -> str:
        name = reference[1]
        if name not in values or name in within:
            return reference[0]
        return _expand_names(values[name], values, within | {name})

    return _REFERENCE.sub(value_of, text)


def _expand_folders(text: str, folders: Mapping[str, str]) -> str:
    """Replace each `{name}` of a folder by its path; `{root}/a` becomes `/a`, and not `//a`."""

    def path_of(reference: re.Match[str]) -> str:
        folder = folders.get(reference[1])
        if folder is None:
            return reference[0]
        path_continues = text[reference.end() :].startswith(("/", "\\"))
        return folder.rstrip(_SEPARATORS) if path_continues else folder

    return _REFERENCE.sub(path_of, text)


def _replace_folder(
    text: str, folders: Mapping[str, str], platform: str, *, ignore_case: bool
) -> str:
    """Replace the start of the path `text` by the `{name}` of the folder that contains it.

    Of several such folders, the longest is used, and then the first by name.
    """
    lengths = {
        name: len(folder.rstrip(_SEPARATORS))
        for name, folder in folders.items()
        if _lies_in(text, folder, platform, ignore_case=ignore_case)
    }
    if not lengths:
        return text
    name = min(lengths, key=lambda name: (-lengths[name], name))
    return f"{{{name}}}{text[lengths[name] :]}"


def _lies_in(text: str, folder: str, platform: str, *, ignore_case: bool) -> bool:
    if not text:
        return False
    start = folder.rstrip(_SEPARATORS)
    if platform == "windows" or "\\" in folder:
        text, start = text.replace("\\", "/"), start.replace("\\", "/")
    if ignore_case:
        is_prefix = text[: len(start)].casefold() == start.casefold()
    else:
        is_prefix = text.startswith(start)
    return is_prefix and text[len(start) : len(start) + 1] in ("", "/")


class VariableJson(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    values: tuple[records.VariableValue, ...]
    is_twoway: bool = False


def parse_variable(name: str, value: object) -> Variable:
    """Return a variable from its JSON. Raises `InvalidSetting`, `InvalidVariable`."""
    if name == JOBS_VARIABLE or name in _TASK_FOLDERS:
        use = "folder of the jobs" if name == JOBS_VARIABLE else "files of jobs"
        raise InvalidSetting(
            f"The variable {{{name}}} is reserved for the {use}.", remedy="Choose another name."
        )
    check_text(name, "The name of the variable", MAX_NAME_LENGTH)
    try:
        parsed = msgspec.convert(value, VariableJson)
    except msgspec.ValidationError as error:
        raise InvalidSetting(f"The variable “{name}” is invalid: {error}.") from None
    if not 0 < len(parsed.values) <= MAX_VALUES:
        raise InvalidSetting(
            f"The variable “{name}” must have between 1 and {MAX_VALUES} values.",
            remedy="Add one value per platform (linux, windows, darwin), or one for all.",
        )
    values = []
    for one in parsed.values:
        check_text(one.value, f"A value of the variable “{name}”")
        if one.audience not in ("", ALL, "workers", "users"):
            raise InvalidSetting(
                f"The variable “{name}” is invalid: a value has an unknown `audience`.",
                remedy="Use workers, users or all.",
            )
        platforms = one.platforms or (one.platform,)
        if bool(one.platform) == bool(one.platforms) or not all(platforms):
            raise InvalidSetting(
                f"Each value of the variable “{name}” must name its `platform` or its `platforms`.",
                remedy="Use linux, windows, darwin or all.",
            )
        for platform in platforms:
            check_text(platform, f"A platform of the variable “{name}”", MAX_NAME_LENGTH)
        values.append(VariableValue(one.value, platforms, one.audience or ALL))
    return Variable(name=name, is_twoway=parsed.is_twoway, values=tuple(values))


def render_variable(variable: Variable) -> VariableJson:
    values = tuple(
        records.VariableValue(
            value=one.value,
            platform=one.platforms[0] if len(one.platforms) == 1 else "",
            platforms=one.platforms if len(one.platforms) > 1 else (),
            audience=one.audience if one.audience in ("workers", "users") else "all",
        )
        for one in variable.values
    )
    return VariableJson(values=values, is_twoway=variable.is_twoway)
