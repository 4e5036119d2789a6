"""Routes for workers, and for managing them."""

from typing import Final

from flamenco_p2p.farm.lock import Role
from flamenco_p2p.wire import tasks, workers
from flamenco_p2p.wire.route import MAX_LIMIT, Only, Picture, Route, Routing

WORKER_PARAMETERS: Final = {
    "status": "Only workers with one of these statuses, separated by commas.",
    "tag": "Only workers that have the tag with this id.",
    "search": "Only workers with this text in name or address; case does not matter.",
    "submitter": "USER@HOST: also return `own`, the workers that render for them while in use.",
    "limit": f"Return at most this many, 1 to {MAX_LIMIT}.",
    "after": "Only workers after the one with this id.",
}

# fmt: off

# For workers

REGISTER_WORKER = Route[workers.WorkerRegistration, workers.RegisteredWorker](
    "POST", "/api/v3/worker/register-worker", "workers.register_worker",
    "Register a worker.",
    Role.OPEN, Routing.WORKER_SIGN_ON)
SIGN_ON = Route[workers.WorkerSignOn, workers.WorkerStateChange](
    "POST", "/api/v3/worker/sign-on", "workers.sign_on",
    "Sign a worker on, and get its requested status.",
    only=Only.WORKERS, routing=Routing.WORKER_SIGN_ON,
    limit_s=60)  # held while there is no manager
SIGN_OFF = Route[None, None](
    "POST", "/api/v3/worker/sign-off", "workers.sign_off",
    "Sign a worker off; its tasks are requeued.",
    only=Only.WORKERS, routing=Routing.WORKER_REPORT)
WORKER_STATE = Route[None, workers.WorkerStateChange | None](
    "GET", "/api/v3/worker/state", "workers.worker_state",
    "Get the requested worker status; 204 if there is none.",
    only=Only.WORKERS, routing=Routing.WORKER_POLL)
WORKER_STATE_CHANGED = Route[workers.WorkerStateChanged, None](
    "POST", "/api/v3/worker/state-changed", "workers.worker_state_changed",
    "Report the worker's new status.",
    only=Only.WORKERS, routing=Routing.WORKER_REPORT)
REPORT_AVAILABILITY = Route[workers.AvailabilityReport, None](
    "POST", "/api/p2p/v1/worker/availability", "workers.report_availability",
    "Report whose jobs the worker renders, while a person needs its machine.",
    only=Only.WORKERS, routing=Routing.WORKER_REPORT, body_name="report")
SCHEDULE_TASK = Route[None, tasks.AssignedTask | None](
    "POST", "/api/v3/worker/task", "workers.schedule_task",
    "Get a task; 204 if there is none. 423: change to the requested status first.",
    only=Only.WORKERS, routing=Routing.WORKER_POLL, errors=(409,),
    other_answers={423: workers.WorkerStateChange},
    query={"running": "Ids of tasks that the worker runs already, separated by commas."})
GET_TASK_BESIDE = Route[None, tasks.AssignedTask | None](
    "POST", "/api/p2p/v1/worker/task/{task_id}/beside", "workers.get_task_beside",
    "Get another task of the same job, to run at the same time; 204 if there is none.",
    only=Only.WORKERS, routing=Routing.WORKER_POLL,
    query={"batch": "How many short frames the worker wants to render in one go.",
           "slot": "The number of the further Blender that will render them, from 1.",
           "cold": "`true`: that Blender has not rendered a frame of the job yet."})
RESERVE_NEXT_TASK = Route[None, tasks.AssignedTask | None](
    "POST", "/api/p2p/v1/worker/task/{task_id}/next", "workers.reserve_next_task",
    "Get the task that will follow this one, to prepare it; 204 if unknown.",
    only=Only.WORKERS, routing=Routing.WORKER_POLL,
    query={"batch": "How many short frames the worker wants to render in one go.",
           "early": "`true`: the worker still renders this task."})
TASK_UPDATE = Route[tasks.TaskUpdate, None](
    "POST", "/api/v3/worker/task/{task_id}", "workers.task_update",
    "Report progress on a task. 409: the task was assigned to another worker.",
    only=Only.WORKERS, routing=Routing.WORKER_REPORT, errors=(404, 409))
MAY_WORKER_RUN = Route[None, tasks.MayKeepRunning](
    "GET", "/api/v3/worker/task/{task_id}/may-i-run", "workers.may_worker_run",
    "Check whether the worker may continue a task.",
    only=Only.WORKERS, routing=Routing.WORKER_KEEP_ALIVE,
    query={"nonstop_s": "For how many seconds the worker has been at the task, if it never slept."})
TASK_OUTPUT_PRODUCED = Route[Picture, None](
    "POST", "/api/v3/worker/task/{task_id}/output-produced",
    "workers.task_output_produced",
    "Upload a rendered picture for the job's preview.",
    only=Only.WORKERS, routing=Routing.WORKER_REPORT, statuses=(202,), errors=(404, 413, 429),
    limit_s=60)

# For people

FETCH_WORKERS = Route[None, workers.WorkerList](
    "GET", "/api/v3/worker-mgt/workers", "workers.fetch_workers",
    "List workers; with parameters, also return their `total` on all pages.",
    Role.LOOK, Routing.FRESH_REPLICA, query=WORKER_PARAMETERS)
FETCH_WORKER = Route[None, workers.Worker](
    "GET", "/api/v3/worker-mgt/workers/{worker_id}", "workers.fetch_worker",
    "Get a worker, with its current or last task.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
REQUEST_WORKER_STATUS_CHANGE = Route[workers.WorkerStatusChangeRequest, None](
    "POST", "/api/v3/worker-mgt/workers/{worker_id}/setstatus",
    "workers.request_worker_status_change",
    "Request that a worker wakes up, sleeps, restarts or shuts down.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404, 412, 422))
DELETE_WORKER = Route[None, None](
    "DELETE", "/api/v3/worker-mgt/workers/{worker_id}", "workers.delete_worker",
    "Delete a worker; its tasks are requeued.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404,))
SET_WORKER_TAGS = Route[workers.WorkerTagChangeRequest, None](
    "POST", "/api/v3/worker-mgt/workers/{worker_id}/settags", "workers.set_worker_tags",
    "Replace a worker's tags.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404,))
FETCH_SLEEP_SCHEDULE = Route[None, workers.WorkerSleepSchedule | None](
    "GET", "/api/v3/worker-mgt/workers/{worker_id}/sleep-schedule",
    "workers.fetch_sleep_schedule",
    "Get a worker's sleep schedule; 204 if it has none.",
    Role.LOOK, Routing.FRESH_REPLICA, released_as="fetchWorkerSleepSchedule")
SET_SLEEP_SCHEDULE = Route[workers.WorkerSleepSchedule, None](
    "POST", "/api/v3/worker-mgt/workers/{worker_id}/sleep-schedule",
    "workers.set_sleep_schedule",
    "Set a worker's sleep schedule.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404,), released_as="setWorkerSleepSchedule")
FETCH_TAGS = Route[None, workers.WorkerTagList](
    "GET", "/api/v3/worker-mgt/tags", "workers.fetch_tags",
    "List the worker tags.",
    Role.LOOK, Routing.FRESH_REPLICA, released_as="fetchWorkerTags")
CREATE_TAG = Route[workers.WorkerTag, workers.WorkerTag](
    "POST", "/api/v3/worker-mgt/tags", "workers.create_tag",
    "Create a worker tag.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(409,), released_as="createWorkerTag")
FETCH_TAG = Route[None, workers.WorkerTag](
    "GET", "/api/v3/worker-mgt/tag/{tag_id}", "workers.fetch_tag",
    "Get a worker tag.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,), released_as="fetchWorkerTag")
UPDATE_TAG = Route[workers.WorkerTag, None](
    "PUT", "/api/v3/worker-mgt/tag/{tag_id}", "workers.update_tag",
    "Change a worker tag's name and description.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404, 409), released_as="updateWorkerTag")
DELETE_TAG = Route[None, None](
    "DELETE", "/api/v3/worker-mgt/tag/{tag_id}", "workers.delete_tag",
    "Delete a worker tag; its jobs stay restricted to the workers that had it.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404,), released_as="deleteWorkerTag")
