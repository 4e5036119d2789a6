"""Routes for the farm's settings and machines, and for this node."""

from typing import Annotated, Final

from flamenco_p2p.farm.lock import Role
from flamenco_p2p.farm.variables import ManagerVariable
from flamenco_p2p.wire import configuration, farm_info, machines, route, workers
from flamenco_p2p.wire.route import MAX_LIMIT, JsonObject, Only, Route, Routing, SchemaName

JOURNAL_PARAMETERS: Final = {
    "topic": "Only entries about jobs, machines or settings.",
    "who": "Only entries by people with this text in the name of the person or machine.",
    "about": "Only entries about the job, worker or tag with this id.",
    "search": "Only entries with this text; case does not matter.",
    "since": "Only entries from this time on, such as 2026-02-03T16:40:00Z.",
    "until": "Only entries up to this time.",
    "limit": f"Return at most this many, 1 to {MAX_LIMIT}; default 100.",
    "after": "Only entries older than the one with this id.",
}

Blenders = Annotated[
    list[configuration.BlenderPathCheckResult],
    SchemaName("BlenderPathFindResult", "The Blenders found on a machine."),
]
Variables = Annotated[
    dict[str, ManagerVariable], SchemaName("ManagerVariables", "Variables by name.")
]

# fmt: off

# Flamenco's routes

GET_VERSION = Route[None, farm_info.FlamencoVersion](
    "GET", "/api/v3/version", "meta.get_version",
    "Get the farm's name and version.",
    Role.OPEN, across_versions=True)
GET_CONFIGURATION = Route[None, configuration.ManagerConfiguration](
    "GET", "/api/v3/configuration", "settings.get_configuration",
    "Get the job storage folder, and whether setup is needed (it never is).",
    Role.LOOK, Routing.MANAGER_READ)
CHECK_SHARED_STORAGE_PATH = Route[configuration.PathCheckInput, configuration.PathCheckResult](
    "POST", "/api/v3/configuration/check/shared-storage", "settings.check_shared_storage_path",
    "Check whether a folder can store jobs; only this machine's user may name any folder.",
    Role.EVERYTHING, read_only=True)
FIND_BLENDER_EXE_PATH = Route[None, Blenders](
    "GET", "/api/v3/configuration/check/blender", "settings.find_blender_exe_path",
    "List the Blenders found on this node's machine.",
    Role.LOOK)
CHECK_BLENDER_EXE_PATH = Route[configuration.PathCheckInput, configuration.BlenderPathCheckResult](
    "POST", "/api/v3/configuration/check/blender", "settings.check_blender_exe_path",
    "Check whether a path leads to Blender; only this machine's user may name any path.",
    Role.EVERYTHING, read_only=True)
SAVE_SETUP_ASSISTANT_CONFIG = Route[configuration.SetupAssistantConfig, None](
    "POST", "/api/v3/configuration/setup-assistant", "settings.save_setup_assistant_config",
    "Set the shared storage and the Blender, as Flamenco's setup assistant does.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="choice")
GET_CONFIGURATION_FILE = Route[None, JsonObject](
    "GET", "/api/v3/configuration/file", "settings.get_configuration_file",
    "Get the farm's settings as Flamenco's configuration file.",
    Role.LOOK, Routing.MANAGER_READ)
UPDATE_CONFIGURATION_FILE = Route[JsonObject, None](
    "PUT", "/api/v3/configuration/file", "settings.update_configuration_file",
    "Update the settings that differ in this configuration file.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="configuration")
GET_VARIABLES = Route[None, Variables](
    "GET", "/api/v3/configuration/variables/{audience}/{platform}", "settings.get_variables",
    "Get the values of the variables for workers or users on a platform.",
    Role.LOOK, Routing.MANAGER_READ)
GET_SHARED_STORAGE = Route[None, configuration.SharedStorageLocation](
    "GET", "/api/v3/configuration/shared-storage/{audience}/{platform}",
    "settings.get_shared_storage",
    "Get the path of the job storage for workers or users on a platform.",
    Role.LOOK, Routing.MANAGER_READ)
GET_FARM_STATUS = Route[None, farm_info.FarmStatusReport](
    "GET", "/api/v3/status", "meta.get_farm_status",
    "Get the farm's status.",
    Role.LOOK, Routing.FRESH_REPLICA)

# Settings

FETCH_SETTINGS = Route[None, configuration.SettingsList](
    "GET", "/api/p2p/v1/settings", "settings.fetch_settings",
    "List the farm's settings.",
    Role.LOOK, Routing.FRESH_REPLICA)
CHANGE_SETTINGS = Route[JsonObject, None](
    "PATCH", "/api/p2p/v1/settings", "settings.change_settings",
    "Change settings by key; null resets to the default. Key of a variable: `variables.NAME`.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="list of settings")
FETCH_VARIABLES = Route[None, configuration.VariablesList](
    "GET", "/api/p2p/v1/variables", "settings.fetch_variables",
    "List the variables with their values on all platforms.",
    Role.LOOK, Routing.FRESH_REPLICA)
PREVIEW_PATH = Route[configuration.PathPreview, configuration.PathOnPlatforms](
    "POST", "/api/p2p/v1/variables/preview", "settings.preview_path",
    "Preview a path on each platform, as if these settings were changed.",
    Role.EVERYTHING, Routing.MANAGER_READ, read_only=True, body_name="path")
SEND_TEST_MESSAGE = Route[None, configuration.MessageTrial](
    "POST", "/api/p2p/v1/messages/{way}/try", "settings.send_test_message",
    "Send a test message to the chat room (`chat`) or by mail (`mail`).",
    Role.EVERYTHING, Routing.MANAGER_READ, errors=(404, 422), released_as="tryMessages")
PREVIEW_SLEEP_SCHEDULE = Route[workers.WorkerSleepSchedule, workers.SleepPreview](
    "POST", "/api/p2p/v1/sleep-schedules/preview", "workers.preview_sleep_schedule",
    "Describe a sleep schedule and the status it requests now, without setting it.",
    Role.LOOK, Routing.MANAGER_READ, read_only=True)

# Machines

FETCH_TIMELINE = Route[None, machines.Timeline](
    "GET", "/api/p2p/v1/timeline", "jobs.reports.fetch_timeline",
    "List what each worker did in the last hours.",
    Role.LOOK, Routing.FRESH_REPLICA,
    query={"hours": "How many hours; default 12."})
FETCH_JOURNAL = Route[None, farm_info.JournalLines](
    "GET", "/api/p2p/v1/journal", "meta.fetch_journal",
    "List the journal's entries, newest first.",
    Role.LOOK, Routing.FRESH_REPLICA, query=JOURNAL_PARAMETERS)
EXPORT_JOURNAL = Route[None, route.Csv](
    "GET", "/api/p2p/v1/journal.csv", "meta.export_journal",
    "Export the journal as CSV.",
    Role.LOOK, Routing.FRESH_REPLICA, query=JOURNAL_PARAMETERS)
FETCH_MACHINES = Route[None, machines.Machines](
    "GET", "/api/p2p/v1/machines", "machines.fetch_machines",
    "Get the hardware and load of all machines.",
    Role.LOOK,
    query={"past": "Include the load of the last minutes."})
FETCH_MACHINE = Route[None, machines.Machine](
    "GET", "/api/p2p/v1/node/machine", "machines.fetch_machine",
    "Get the hardware and load of this node's machine.",
    Role.LOOK,
    query={"past": "Include the load of the last minutes."})
FORGET_MACHINE = Route[None, None](
    "DELETE", "/api/p2p/v1/nodes/{node_id}", "membership.forget_machine",
    "Remove a machine that is gone from the farm, with its workers. If it comes back, it joins "
    "again.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404, 409),
    query={"lose_results": "true: even if undelivered results are lost.",
           "even_if_on": "true: also if it runs; it stays out on networks that are not trusted."})
RENDER_TEST_FRAME = Route[None, machines.TestFrame](
    "POST", "/api/p2p/v1/nodes/{node_id}/test-frame", "machines.render_test_frame",
    "Render a frame of the bundled test scene on a machine.",
    Role.EVERYTHING, Routing.NAMED_NODE, errors=(404, 409))
FETCH_USE = Route[None, machines.UseSettings](
    "GET", "/api/p2p/v1/nodes/{node_id}/use", "machine_settings.fetch_use",
    "Get when a machine renders for others.",
    Role.LOOK, Routing.NAMED_NODE, errors=(404, 409), released_as="fetchMachineUse")
CHANGE_USE = Route[machines.UseChange, machines.UseSettings](
    "PUT", "/api/p2p/v1/nodes/{node_id}/use", "machine_settings.change_use",
    "Change when a machine renders for others; its node keeps that in its settings file.",
    Role.EVERYTHING, Routing.NAMED_NODE, errors=(404, 409), released_as="changeMachineUse",
    body_name="change")
FETCH_MACHINE_SETTINGS = Route[None, machines.MachineSettings](
    "GET", "/api/p2p/v1/nodes/{node_id}/settings", "machine_settings.fetch_machine_settings",
    "Get a machine's name and disk limit.",
    Role.LOOK, Routing.NAMED_NODE, errors=(404,))
CHANGE_MACHINE_SETTINGS = Route[machines.MachineSettingsChange, machines.MachineSettings](
    "PUT", "/api/p2p/v1/nodes/{node_id}/settings", "machine_settings.change_machine_settings",
    "Rename a machine, or change its disk limit; its node keeps that in its settings file.",
    Role.EVERYTHING, Routing.NAMED_NODE, errors=(404, 409), body_name="change")
RUN_DOCTOR = Route[None, machines.Examination](
    "POST", "/api/p2p/v1/nodes/{node_id}/doctor", "machines.run_doctor",
    "Run the doctor on a machine: check everything that the farm depends on.",
    Role.EVERYTHING, Routing.NAMED_NODE, errors=(404,), released_as="examineMachine")

# Membership

GET_CLUSTER = Route[None, farm_info.Cluster](
    "GET", "/api/p2p/v1/cluster", "membership.get_cluster",
    "Get the farm's manager and nodes.",
    Role.LOOK, released_as="cluster")
ACCEPT_FARM = Route[farm_info.FarmAcceptance, None](
    "POST", "/api/p2p/v1/cluster/accept", "membership.accept_farm",
    "Accept another farm nearby: the two farms merge.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="acceptance")
ADD_TRUSTED_NETWORKS = Route[farm_info.HomeNetworks, None](
    "POST", "/api/p2p/v1/cluster/homes", "trust.add_trusted_networks",
    "Add trusted networks; there, everybody can use an open farm, and new nodes join it.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, released_as="addHomes", body_name="list of networks")
DISTRUST_NETWORKS = Route[farm_info.HomeNetworks, None](
    "POST", "/api/p2p/v1/cluster/distrust", "trust.distrust_networks",
    "Stop trusting networks. Machines that have joined there stay in the farm.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="list of networks")
FETCH_NETWORKS = Route[None, farm_info.Networks](
    "GET", "/api/p2p/v1/node/networks", "trust.fetch_networks",
    "List the networks that this node is on.",
    Role.LOOK)

# This node

LEAVE_FARM = Route[None, None](
    "POST", "/api/p2p/v1/node/leave", "membership.leave_farm",
    "Remove this node from the farm, unless undelivered results need it.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403, 409),
    query={"lose_results": "true: even if undelivered results are lost."}, across_versions=True)
JOIN_BY_ADDRESS = Route[farm_info.NamedMachine, farm_info.Meeting](
    "POST", "/api/p2p/v1/node/join-by-address", "membership.join_by_address",
    "Connect with a machine that discovery does not find; only for this node's user.",
    Role.MACHINE, errors=(403, 409), limit_s=90, body_name="address")
START_PROBLEM_REPORT = Route[None, machines.ProblemReport](
    "POST", "/api/p2p/v1/node/report", "problem_report.start_problem_report",
    "Begin to test this machine, and to write a report of a problem; only for this node's user.",
    Role.MACHINE, errors=(403,))
FETCH_PROBLEM_REPORT = Route[None, machines.ProblemReport](
    "GET", "/api/p2p/v1/node/report", "problem_report.fetch_problem_report",
    "Get the newest report of a problem on this machine, or how far it is; only for its user.",
    Role.MACHINE, errors=(403,))
INSTALL_ADDON = Route[None, machines.Said](
    "POST", "/api/p2p/v1/node/addon", "machines.install_addon",
    "Install the add-on in this machine's Blenders; only for a browser on this machine.",
    Role.MACHINE, errors=(403,))
STOP_NODE = Route[None, None](
    "POST", "/api/p2p/v1/node/stop", "membership.stop_node",
    "Stop this node.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403,), across_versions=True)
QUIT_NODE = Route[None, None](
    "POST", "/api/p2p/v1/node/quit", "membership.quit_node",
    "Stop this node; only for its user's browser on this machine.",
    Role.MACHINE, errors=(403,), across_versions=True)
ALLOW_CONNECTIONS = Route[None, None](
    "POST", "/api/p2p/v1/node/allow-connections", "membership.allow_connections",
    "Open the firewall after the system's question, or show the system's settings, as the "
    "cluster's `obstacle` offers; only for this node's user on this machine.",
    Role.MACHINE, errors=(403,))
FETCH_AUTOSTART = Route[None, farm_info.Autostart](
    "GET", "/api/p2p/v1/node/autostart", "machines.fetch_autostart",
    "Get whether this node starts by itself; only for a browser on this machine.",
    Role.MACHINE, errors=(403,))
SET_AUTOSTART = Route[farm_info.Autostart, farm_info.Autostart](
    "PUT", "/api/p2p/v1/node/autostart", "machines.set_autostart",
    "Turn the automatic start of this node on or off; only for a browser on this machine.",
    Role.MACHINE, errors=(403,))
CHECK_REACHABILITY = Route[None, farm_info.Reach](
    "GET", "/api/p2p/v1/doctor/reach", "membership.check_reachability",
    "Check whether this node can connect to the caller's `port`.",
    Role.MACHINE, released_as="reach")
STREAM_EVENTS = Route[None, route.EventStream](
    "GET", "/api/p2p/v1/events", "events.stream_events",
    "Stream events.",
    Role.LOOK, Routing.ANY_REPLICA, released_as="events")
STREAM_STATE = Route[None, route.EventStream](
    "GET", "/api/p2p/v1/follow", "events.stream_state",
    "Stream the state of the farm, then its changes, as `News`.",
    Role.LOOK, Routing.FRESH_REPLICA, released_as="followFarm",
    query={"job": "Include the task changes of the job with this id.",
           "since": "The id of the last event received: send only later changes.",
           "pulse": "true: send an event `pulse` after each second without news."})
GET_OPENAPI = Route[None, JsonObject](
    "GET", "/api/p2p/v1/openapi", "meta.get_openapi",
    "Get this description.",
    Role.OPEN, released_as="openapi")
