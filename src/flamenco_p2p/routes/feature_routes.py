"""Routes of the features: software, hooks, provider, power, removal and migration."""

import math

from flamenco_p2p.farm import software
from flamenco_p2p.farm.hooks import Hook
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.farm.power import PowerChange, PowerPlan
from flamenco_p2p.wire import farm_info, hooks, migration, provider
from flamenco_p2p.wire.route import Only, Route, Routing

# fmt: off
FETCH_UPDATE = Route[None, software.FarmUpdate](
    "GET", "/api/p2p/v1/update", "features.software.handlers.fetch_update",
    "Get the versions of all machines, their update, and the programs that they copy.",
    Role.LOOK, Routing.MANAGER_READ, across_versions=True)
START_UPDATE = Route[software.UpdateRequest, software.FarmUpdate](
    "POST", "/api/p2p/v1/update", "features.software.handlers.start_update",
    "Update the machines to the version of one of them.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404, 409), body_name="update",
    across_versions=True)
CANCEL_UPDATE = Route[None, None](
    "DELETE", "/api/p2p/v1/update", "features.software.handlers.cancel_update",
    "Stop the update before further machines switch.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, across_versions=True)
UNDO_UPDATE = Route[None, software.FarmUpdate](
    "POST", "/api/p2p/v1/update/undo", "features.software.handlers.undo_update",
    "Stop the update, and let the machines that it has updated go back to their former version.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(409,), across_versions=True)
FETCH_DOWNLOAD = Route[None, None](
    "POST", "/api/p2p/v1/node/downloads/{system}", "features.software.handlers.fetch_download",
    "Let this node fetch from the Internet what machines of another system need to join.",
    Role.EVERYTHING, errors=(404, 409), limit_s=math.inf)
FETCH_BLENDER = Route[None, None](
    "POST", "/api/p2p/v1/nodes/{node_id}/blender", "features.software.handlers.fetch_blender",
    "Let a machine begin to fetch the embedded Blender from the Internet.",
    Role.EVERYTHING, Routing.NAMED_NODE, errors=(404, 409))
DESCRIBE_SOFTWARE = Route[None, software.MachineSoftware](
    "GET", "/api/p2p/v1/peer/software", "features.software.handlers.describe_software",
    "Get this node's version, and how far its update is.",
    Role.NODE, only=Only.PEERS, errors=(403,), across_versions=True)
LIST_PORTABLE_PROGRAMS = Route[None, software.PortablePrograms](
    "GET", "/api/p2p/v1/peer/software/portable",
    "features.software.handlers.list_portable_programs",
    "List the Blenders and FFmpegs that can be copied.",
    Role.NODE, only=Only.PEERS, errors=(403,))
UPDATE_NODE = Route[software.UpdateOrder, software.MachineSoftware](
    "POST", "/api/p2p/v1/peer/software/update", "features.software.handlers.update_node",
    "Let this node copy the version of another one, or switch to it.",
    Role.NODE, only=Only.PEERS, errors=(403,), body_name="order", across_versions=True)
UNDO_NODE_UPDATE = Route[None, software.MachineSoftware](
    "POST", "/api/p2p/v1/peer/software/undo", "features.software.handlers.undo_node_update",
    "Let this node go back to the version that it had before its last update.",
    Role.NODE, only=Only.PEERS, errors=(403, 409), across_versions=True)
STORE_PROGRAM = Route[None, software.Storing](
    "POST", "/api/p2p/v1/peer/software/listings/{program}",
    "features.software.handlers.store_program",
    "Make the files of a program available for download.",
    Role.NODE, only=Only.PEERS, errors=(403,), across_versions=True)

FETCH_HOOKS = Route[None, hooks.HookList](
    "GET", "/api/p2p/v1/hooks", "features.hooks.handlers.fetch_hooks",
    "List the hooks, with the number of their waiting events.",
    Role.EVERYTHING, Routing.MANAGER_READ)
SAVE_HOOK = Route[Hook, None](
    "PUT", "/api/p2p/v1/hooks/{name}", "features.hooks.handlers.save_hook",
    "Add a hook, or replace one, which keeps its waiting events.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="hook")
DELETE_HOOK = Route[None, None](
    "DELETE", "/api/p2p/v1/hooks/{name}", "features.hooks.handlers.delete_hook",
    "Delete a hook with its waiting events.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
SKIP_HOOK_EVENTS = Route[None, None](
    "POST", "/api/p2p/v1/hooks/{name}/skip", "features.hooks.handlers.skip_hook_events",
    "Skip the events at which a hook fails.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
REPORT_HOOK_PROGRESS = Route[hooks.HookReport, None](
    "PUT", "/api/p2p/v1/hooks/{name}/progress", "features.hooks.handlers.report_hook_progress",
    "Store a hook's progress; for the node that runs it.",
    Role.MACHINE, Routing.MANAGER_WRITE, body_name="progress")

FETCH_PROVIDER = Route[None, provider.ProviderStatus](
    "GET", "/api/p2p/v1/provider", "features.provider.handlers.fetch_provider",
    "Get how many more machines the queue could use, and what was requested.",
    Role.LOOK, Routing.MANAGER_READ)
SET_PROVIDER = Route[Hook, None](
    "PUT", "/api/p2p/v1/provider", "features.provider.handlers.set_provider",
    "Set the `address` that is asked for machines, and the `node` that calls it.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="provider")
DELETE_PROVIDER = Route[None, None](
    "DELETE", "/api/p2p/v1/provider", "features.provider.handlers.delete_provider",
    "Remove the provider, so that no more machines are requested.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
RESUME_PROVIDER = Route[None, None](
    "POST", "/api/p2p/v1/provider/resume", "features.provider.handlers.resume_provider",
    "Resume after failed requests for machines, and forget silent temporary machines.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
CLAIM_MACHINE_REQUEST = Route[provider.RequestClaim, provider.MachineRequest | None](
    "POST", "/api/p2p/v1/provider/requests", "features.provider.handlers.claim_machine_request",
    "Get the request that is due, once; for the node that calls the provider.",
    Role.MACHINE, Routing.MANAGER_WRITE, body_name="claim")
REPORT_FAILED_CALL = Route[provider.FailedCall, None](
    "PUT", "/api/p2p/v1/provider/requests/{name}/failure",
    "features.provider.handlers.report_failed_call",
    "Store why a request has failed; for the node that calls the provider.",
    Role.MACHINE, Routing.MANAGER_WRITE, body_name="failure")

CHANGE_WHEN_DONE = Route[PowerChange, PowerPlan](
    "PUT", "/api/p2p/v1/nodes/{node_id}/when-done", "features.power.handlers.change_when_done",
    "Let a machine stay on, sleep or shut down when the queue is done.",
    Role.EVERYTHING, Routing.NAMED_NODE, errors=(404, 409), body_name="change")
REPORT_POWER_PLAN = Route[PowerPlan, None](
    "PUT", "/api/p2p/v1/nodes/{node_id}/power-plan", "features.power.handlers.report_power_plan",
    "Store a machine's plan for when the queue is done; its node calls this.",
    Role.MACHINE, Routing.MANAGER_WRITE, errors=(409,), body_name="plan")

FETCH_LEAVING_COSTS = Route[None, farm_info.LeavingCosts](
    "GET", "/api/p2p/v1/node/leaving-costs", "features.removal.handlers.fetch_leaving_costs",
    "Get what is lost if this node is removed.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403,), limit_s=math.inf,
    query={"results": "true: also look for results that only this machine has."},
    across_versions=True)  # `uninstall` runs with the installed version, not with the node's
REMOVE_NODE = Route[None, farm_info.Removal](
    "POST", "/api/p2p/v1/node/remove", "features.removal.handlers.remove_node",
    "Leave the farm, and delete this node with its program; only for its user on this machine.",
    Role.MACHINE, errors=(403, 409),
    query={"lose_results": "true: even if results or jobs are lost."})
KEEP_NODE = Route[None, None](
    "POST", "/api/p2p/v1/node/keep", "features.removal.handlers.keep_node",
    "Keep this node without the add-on that it came with; only for its user on this machine.",
    Role.MACHINE, errors=(403,))

FIND_KNOWN_IDS = Route[migration.IdList, migration.IdList](
    "POST", "/api/p2p/v1/imports/known", "features.migration.handlers.find_known_ids",
    "Find out which of these jobs, workers and tags the farm has, or has deleted.",
    Role.EVERYTHING, Routing.MANAGER_READ, read_only=True, body_name="list of ids")
IMPORT_WORKER = Route[migration.MovedWorker, None](
    "POST", "/api/p2p/v1/imports/workers", "features.migration.handlers.import_worker",
    "Keep tags and a sleep schedule for the next worker with this name.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="imported worker")
IMPORT_JOB = Route[migration.JobImportStep, None](
    "POST", "/api/p2p/v1/imports/jobs/{job_id}", "features.migration.handlers.import_job",
    "Add a job with its tasks and their states, in steps; an existing job stays as it is.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, limit_s=120, body_name="imported job")
EXPORT_TASKS = Route[None, migration.MovedTasks](
    "GET", "/api/p2p/v1/exports/jobs/{job_id}/tasks", "features.migration.handlers.export_tasks",
    "Get a page of a job's tasks with their commands and dependencies.",
    Role.EVERYTHING, Routing.MANAGER_READ,
    query={"after": "The number of the last task of the previous page."})
