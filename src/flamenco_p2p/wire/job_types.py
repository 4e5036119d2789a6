"""Job types in the API, with the errors and dry runs that their authors see.

The job types themselves come from the scripts as JSON text and are sent unchanged.
"""

from enum import StrEnum
from typing import Annotated, Any

from msgspec import UNSET, Meta, Raw, Struct, UnsetType

from flamenco_p2p.wire.tasks import Commands

JobType = Annotated[Raw, Meta(extra_json_schema={"$ref": "#/components/schemas/AvailableJobType"})]


class AvailableJobSettingType(StrEnum):
    """The type of a setting's value."""

    STRING = "string"
    INT32 = "int32"
    FLOAT = "float"
    BOOL = "bool"


class AvailableJobSettingSubtype(StrEnum):
    """The meaning of a text value."""

    FILE_PATH = "file_path"
    DIR_PATH = "dir_path"
    FILE_NAME = "file_name"
    HASHED_FILE_PATH = "hashed_file_path"


class AvailableJobSettingVisibility(StrEnum):
    """Where people see a setting."""

    VISIBLE = "visible"
    HIDDEN = "hidden"
    SUBMISSION = "submission"
    WEB = "web"


class AvailableJobSettingEvalInfo(
    Struct, frozen=True, kw_only=True, rename={"show_link_button": "showLinkButton"}
):
    """How to describe a value that Blender computes."""

    show_link_button: bool = False
    description: str = ""


class AvailableJobSetting(Struct, frozen=True, kw_only=True, rename={"eval_info": "evalInfo"}):
    """A setting of a job type."""

    key: str
    type: AvailableJobSettingType
    subtype: AvailableJobSettingSubtype | UnsetType = UNSET
    choices: list[str] | UnsetType = UNSET
    propargs: dict[str, Any] | UnsetType = UNSET
    description: Any = UNSET
    label: Any = UNSET
    default: Any = UNSET
    eval: str | UnsetType = UNSET
    eval_info: AvailableJobSettingEvalInfo | UnsetType = UNSET
    visible: AvailableJobSettingVisibility | UnsetType = UNSET
    required: bool | UnsetType = UNSET
    editable: bool | UnsetType = UNSET


class AvailableJobType(Struct, frozen=True, kw_only=True):
    """A type of job that can be submitted. `etag` changes whenever any other field does."""

    name: str
    label: str
    settings: list[AvailableJobSetting]
    etag: str
    description: str | UnsetType = UNSET


class JobTypeState(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A job type. `problem`: why it cannot be used, with the line of the script if known.

    `digest`: changes with the script, and with the modules that it requires at its start.
    """

    name: str
    label: str = ""
    description: str = ""
    digest: str = ""
    problem: str = ""


class JobTypeStates(Struct, frozen=True, kw_only=True):
    """All job types, sorted by name."""

    job_types: list[JobTypeState]


class TrialWanted(Struct, frozen=True, kw_only=True):
    """The settings with which to try a job type."""

    settings: Annotated[Raw, Meta(extra_json_schema={"type": "object"})]


class TriedTask(Struct, frozen=True, kw_only=True):
    """A task that the job would have. `after`: numbers of the tasks that must be done first."""

    no: int
    name: str
    type: str
    commands: Commands
    after: list[int]


class Trial(Struct, frozen=True, kw_only=True):
    """The tasks that a job would have: their `total` number, and the first of them."""

    total: int
    tasks: list[TriedTask]
    warnings: tuple[str, ...] = ()


class AvailableJobTypes(Struct, frozen=True, kw_only=True):
    """All job types, each as its script describes it."""

    job_types: list[JobType]
