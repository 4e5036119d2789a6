"""The farm's settings and variables in the API."""

from enum import StrEnum
from typing import Any

from msgspec import UNSET, Struct, UnsetType

from flamenco_p2p.farm.variables import VariableValue


class ManagerConfiguration(Struct, frozen=True, kw_only=True, rename="camel"):
    """The folder for jobs. `is_first_run`: whether the farm still needs a setup; it never does."""

    storage_location: str
    shaman_enabled: bool
    is_first_run: bool


class PathCheckInput(Struct, frozen=True, kw_only=True):
    """A path to check."""

    path: str


class PathCheckResult(Struct, frozen=True, kw_only=True):
    """Whether a path can be used. `cause`: the reason."""

    path: str
    is_usable: bool
    cause: str


class BlenderPathSource(StrEnum):
    """How a Blender was found."""

    FILE_ASSOCIATION = "file_association"
    PATH_ENVVAR = "path_envvar"
    SYSTEM_LOCATION = "system_location"
    INPUT_PATH = "input_path"
    DEFAULT = "default"


class BlenderPathCheckResult(Struct, frozen=True, kw_only=True):
    """The result of a search for Blender. `cause`: its version, or why it cannot be used."""

    input: str
    path: str
    source: BlenderPathSource
    is_usable: bool
    cause: str


class SetupAssistantConfig(Struct, frozen=True, kw_only=True, rename="camel"):
    """The choices that a person made in Flamenco's setup assistant."""

    storage_location: str
    blender_executable: BlenderPathCheckResult


class SharedStorageLocation(Struct, frozen=True, kw_only=True, rename="camel"):
    """The folder for jobs, as an audience (workers or users) on a platform writes its path."""

    location: str
    audience: str
    platform: str
    shaman_enabled: bool


class ShownSetting(Struct, frozen=True, kw_only=True):
    """A setting of the whole farm, with its present value and its default.

    `kind`: the kind of value: text, folder, broker, flag, count, duration (text such as 1h30m0s) or
    networks (a list). `words`: what the setting does. `ours`: Flamenco does not have this setting.
    `secret`: nobody can read its value, only whether it is set.
    """

    key: str
    value: Any | UnsetType = UNSET
    default: Any
    kind: str
    words: str
    is_set: bool
    ours: bool
    secret: bool


class SettingsList(Struct, frozen=True, kw_only=True):
    """All settings of the farm."""

    settings: tuple[ShownSetting, ...]


class ShownVariable(Struct, frozen=True, kw_only=True):
    """A variable with all its values. `is_set`: a person has set it; otherwise it has its default.

    To change it, change the setting `variables.NAME`, an object with `values` and `is_twoway`.
    """

    name: str
    is_twoway: bool
    values: tuple[VariableValue, ...]
    is_set: bool


class MessageTrial(Struct, frozen=True, kw_only=True):
    """The result of a test message. `trouble`: why it did not arrive; "" if it did."""

    trouble: str


class PathPreview(Struct, frozen=True, kw_only=True):
    """A path, and changes of settings to try with it. The changes are not saved."""

    path: str
    changes: dict[str, Any] = {}


class PathOnPlatforms(Struct, frozen=True, kw_only=True):
    """A path as workers on each platform write it."""

    linux: str
    windows: str
    darwin: str


class VariablesList(Struct, frozen=True, kw_only=True):
    """All variables of the farm except {jobs}."""

    variables: tuple[ShownVariable, ...]
