"""Operations on the farm's settings and variables."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import ANY_JSON, NamedSchema, Operation, RoutingPolicy
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.wire.configuration import (
    BlenderPathCheckResult,
    ManagerConfiguration,
    ManagerVariable,
    MessageTrial,
    PathCheckInput,
    PathCheckResult,
    PathOnPlatforms,
    PathPreview,
    SettingsList,
    SetupAssistantConfig,
    SharedStorageLocation,
    VariablesList,
)
from flamenco_p2p.wire.farm_info import Error, FarmStatusReport, FlamencoVersion
from flamenco_p2p.wire.workers.workers import SleepPreview, WorkerSleepSchedule

BLENDERS: Final = NamedSchema(
    "BlenderPathFindResult", list[BlenderPathCheckResult], "The Blenders found on a machine."
)
VARIABLES: Final = NamedSchema("ManagerVariables", dict[str, ManagerVariable], "Variables by name.")

# fmt: off
FLAMENCO_SETTINGS: Final[tuple[Operation, ...]] = (
    Operation("meta.get_version", "GET", "/api/v3/version",
              "Get the farm's name and version.",
              {200: FlamencoVersion}, role=Role.OPEN),
    Operation("settings.get_configuration", "GET", "/api/v3/configuration",
              "Get the job storage folder, and whether setup is needed (it never is).",
              {200: ManagerConfiguration}, routing=RoutingPolicy.MANAGER_READ, role=Role.LOOK),
    Operation("settings.check_shared_storage_path", "POST",
              "/api/v3/configuration/check/shared-storage",
              "Check whether a folder can store jobs; only this machine's user may name any "
              "folder.",
              {200: PathCheckResult}, body=PathCheckInput, read_only=True, role=Role.EVERYTHING),
    Operation("settings.find_blender_exe_path", "GET",
              "/api/v3/configuration/check/blender",
              "List the Blenders found on this node's machine.",
              {200: BLENDERS}, role=Role.LOOK),
    Operation("settings.check_blender_exe_path", "POST",
              "/api/v3/configuration/check/blender",
              "Check whether a path leads to Blender; only this machine's user may name any path.",
              {200: BlenderPathCheckResult}, body=PathCheckInput, read_only=True,
              role=Role.EVERYTHING),
    Operation("settings.save_setup_assistant_config", "POST",
              "/api/v3/configuration/setup-assistant",
              "Set the shared storage and the Blender, as Flamenco's setup assistant does.",
              {204: None}, body=SetupAssistantConfig, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("settings.get_configuration_file", "GET",
              "/api/v3/configuration/file",
              "Get the farm's settings as Flamenco's configuration file.",
              {200: ANY_JSON}, routing=RoutingPolicy.MANAGER_READ, role=Role.LOOK),
    Operation("settings.update_configuration_file", "PUT",
              "/api/v3/configuration/file",
              "Update the settings that differ in this configuration file.",
              {204: None}, body=ANY_JSON, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("settings.get_variables", "GET",
              "/api/v3/configuration/variables/{audience}/{platform}",
              "Get the values of the variables for workers or users on a platform.",
              {200: VARIABLES}, routing=RoutingPolicy.MANAGER_READ, role=Role.LOOK),
    Operation("settings.get_shared_storage", "GET",
              "/api/v3/configuration/shared-storage/{audience}/{platform}",
              "Get the path of the job storage for workers or users on a platform.",
              {200: SharedStorageLocation}, routing=RoutingPolicy.MANAGER_READ, role=Role.LOOK),
    Operation("meta.get_farm_status", "GET", "/api/v3/status",
              "Get the farm's status.",
              {200: FarmStatusReport}, routing=RoutingPolicy.FRESH_REPLICA, role=Role.LOOK),
)

SETTINGS: Final[tuple[Operation, ...]] = (
    Operation("settings.fetch_settings", "GET", "/api/p2p/v1/settings",
              "List the farm's settings.",
              {200: SettingsList}, routing=RoutingPolicy.FRESH_REPLICA, role=Role.LOOK),
    Operation("settings.change_settings", "PATCH", "/api/p2p/v1/settings",
              "Change settings by key; null resets to the default. Key of a variable: "
              "`variables.NAME`.",
              {204: None}, body=ANY_JSON, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("settings.fetch_variables", "GET", "/api/p2p/v1/variables",
              "List the variables with their values on all platforms.",
              {200: VariablesList}, routing=RoutingPolicy.FRESH_REPLICA, role=Role.LOOK),
    Operation("settings.preview_path", "POST", "/api/p2p/v1/variables/preview",
              "Preview a path on each platform, as if these settings were changed.",
              {200: PathOnPlatforms}, body=PathPreview, routing=RoutingPolicy.MANAGER_READ,
              read_only=True, role=Role.EVERYTHING),
    Operation("settings.send_test_message", "POST", "/api/p2p/v1/messages/{way}/try",
              "Send a test message to the chat room (`chat`) or by mail (`mail`).",
              {200: MessageTrial, 404: Error, 422: Error}, routing=RoutingPolicy.MANAGER_READ,
              released_as="tryMessages", role=Role.EVERYTHING),
    Operation("workers.management.preview_sleep_schedule", "POST",
              "/api/p2p/v1/sleep-schedules/preview",
              "Describe a sleep schedule and the status it requests now, without setting it.",
              {200: SleepPreview}, body=WorkerSleepSchedule, routing=RoutingPolicy.MANAGER_READ,
              read_only=True, role=Role.LOOK),
)
# fmt: on
