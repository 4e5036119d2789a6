"""Routes for jobs, their tasks, and job types."""

from typing import Annotated, Final

from flamenco_p2p.farm import kept
from flamenco_p2p.farm.job_views import JobView
from flamenco_p2p.farm.jobs import JobEdit
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.wire import job_reports, job_types, jobs, machines, tasks
from flamenco_p2p.wire.files import artifacts
from flamenco_p2p.wire.route import MAX_LIMIT, Only, Route, Routing, SchemaName, Text, Thumbnail

JOB_PARAMETERS: Final = {
    "status": "Only jobs with one of these statuses, separated by commas.",
    "type": "Only jobs of this type.",
    "tag": "Only jobs for workers with the tag with this id.",
    "set": "Only the jobs of the set with this id.",
    "search": "Only jobs with this text in name, submitter, comment, note or metadata; any case.",
    "order": "oldest (first; the default), newest, or priority: the order in which jobs are run.",
    "bin": "true: only deleted jobs, which can be restored.",
    "limit": f"Return at most this many, 1 to {MAX_LIMIT}.",
    "after": "Only jobs after the one with this id.",
}
TASK_PARAMETERS: Final = {
    "status": "Only tasks with one of these statuses, separated by commas.",
    "type": "Only tasks of this type.",
    "worker": "Only tasks whose current or last worker has this id.",
    "search": "Only tasks with this text in their name; case does not matter.",
    "limit": f"Return at most this many, 1 to {MAX_LIMIT}.",
    "after": "Only tasks after the one with this id.",
    "newest": f"Only so many tasks, 1 to {MAX_LIMIT}: those that changed last, the newest first.",
}

Blocklist = Annotated[
    list[jobs.JobBlocklistEntry],
    SchemaName("JobBlocklist", "Workers that are blocked from a job, by task type."),
]

# fmt: off

# Flamenco's routes

GET_JOB_TYPES = Route[None, job_types.AvailableJobTypes](
    "GET", "/api/v3/jobs/types", "jobs.jobs.get_job_types",
    "List the job types.",
    Role.LOOK, Routing.MANAGER_READ)
GET_JOB_TYPE = Route[None, job_types.AvailableJobType](
    "GET", "/api/v3/jobs/type/{typeName}", "jobs.jobs.get_job_type",
    "Get a job type.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,))
SUBMIT_JOB = Route[jobs.SubmittedJob, jobs.Job](
    "POST", "/api/v3/jobs", "jobs.jobs.submit_job",
    "Submit a job.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(412,),
    query={"keep": "`true`: the request may be larger, for the files in its `keep`."},
    limit_s=120)  # a job of 100,000 tasks, on a slow machine
SUBMIT_JOB_CHECK = Route[jobs.SubmittedJob, None](
    "POST", "/api/v3/jobs/check", "jobs.jobs.submit_job_check",
    "Check whether a job would be accepted, without submitting it.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(412,), read_only=True)
FETCH_JOBS = Route[None, jobs.JobsQueryResult](
    "GET", "/api/v3/jobs", "jobs.jobs.fetch_jobs",
    "List jobs; with parameters, also return their `total` on all pages.",
    Role.LOOK, Routing.FRESH_REPLICA, query=JOB_PARAMETERS)
DELETE_JOB_MASS = Route[jobs.JobMassDeletionSelection, None](
    "DELETE", "/api/v3/jobs/mass-delete", "jobs.jobs.delete_job_mass",
    "Permanently delete jobs that ended and have not changed since a given time.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(416,), body_name="selection")
FETCH_GLOBAL_LAST_RENDERED = Route[None, artifacts.JobLastRenderedImageInfo | None](
    "GET", "/api/v3/jobs/last-rendered", "files.artifacts.fetch_global_last_rendered",
    "Get the location of the farm's newest picture; 204 if there is none.",
    Role.LOOK, Routing.MANAGER_READ, released_as="fetchGlobalLastRenderedInfo")
FETCH_JOB = Route[None, jobs.Job](
    "GET", "/api/v3/jobs/{job_id}", "jobs.jobs.fetch_job",
    "Get a job.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
DELETE_JOB = Route[None, None](
    "DELETE", "/api/v3/jobs/{job_id}", "jobs.jobs.delete_job",
    "Permanently delete a job, in the background, once its results are delivered.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404,),
    query={"lose_results": "true: also delete results that are not delivered yet."})
PREVIEW_DELETION = Route[None, jobs.JobDeletionInfo](
    "GET", "/api/v3/jobs/{job_id}/what-would-delete-do", "jobs.jobs.preview_deletion",
    "Preview what else is deleted with a job, and which results it waits for.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,), released_as="deleteJobWhatWouldItDo")
FETCH_JOB_TASKS = Route[None, tasks.JobTasksSummary](
    "GET", "/api/v3/jobs/{job_id}/tasks", "jobs.tasks.fetch_job_tasks",
    "List a job's tasks; with parameters, also return their `total`. Empty for an unknown job.",
    Role.LOOK, Routing.FRESH_REPLICA, query=TASK_PARAMETERS)
SET_JOB_STATUS = Route[jobs.JobStatusChange, None](
    "POST", "/api/v3/jobs/{job_id}/setstatus", "jobs.jobs.set_job_status",
    "Cancel, pause, resume, fail or requeue a job.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 422), body_name="status change")
SET_JOB_PRIORITY = Route[jobs.JobPriorityChange, None](
    "POST", "/api/v3/jobs/{job_id}/setpriority", "jobs.jobs.set_job_priority",
    "Change a job's priority.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404,), body_name="priority change")
SET_JOB_TAG = Route[jobs.JobTagChange, None](
    "POST", "/api/v3/jobs/{job_id}/settag", "jobs.jobs.set_job_tag",
    "Restrict a job to workers with a tag; an empty object allows all workers.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 406))
FETCH_JOB_BLOCKLIST = Route[None, Blocklist](
    "GET", "/api/v3/jobs/{job_id}/blocklist", "jobs.jobs.fetch_job_blocklist",
    "List the workers that are blocked from a job, by task type; empty for an unknown job.",
    Role.LOOK, Routing.FRESH_REPLICA)
REMOVE_JOB_BLOCKLIST = Route[Blocklist, None](
    "DELETE", "/api/v3/jobs/{job_id}/blocklist", "jobs.jobs.remove_job_blocklist",
    "Remove workers from a job's blocklist.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404,))
FETCH_JOB_LAST_RENDERED = Route[None, artifacts.JobLastRenderedImageInfo | None](
    "GET", "/api/v3/jobs/{job_id}/last-rendered", "files.artifacts.fetch_job_last_rendered",
    "Get the location of a job's newest picture; 204 if there is none.",
    Role.LOOK, Routing.MANAGER_READ, released_as="fetchJobLastRenderedInfo")
FETCH_TASK = Route[None, tasks.Task](
    "GET", "/api/v3/tasks/{task_id}", "jobs.tasks.fetch_task",
    "Get a task, with its commands as the job type wrote them.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
SET_TASK_STATUS = Route[tasks.TaskStatusChange, None](
    "POST", "/api/v3/tasks/{task_id}/setstatus", "jobs.tasks.set_task_status",
    "Requeue, cancel, fail or complete a task.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409, 422), body_name="status change")
FETCH_TASK_LOG_INFO = Route[None, artifacts.TaskLogInfo | None](
    "GET", "/api/v3/tasks/{task_id}/log", "files.artifacts.fetch_task_log_info",
    "Get the location of a task's log; 204 if there is none.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,))
FETCH_TASK_LOG_TAIL = Route[None, Text | None](
    "GET", "/api/v3/tasks/{task_id}/logtail", "files.artifacts.fetch_task_log_tail",
    "Get the last lines of a task's log; 204 if there is none.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,))

# Further routes for jobs

FETCH_JOB_COUNTS = Route[None, job_reports.JobCounts](
    "GET", "/api/p2p/v1/jobs/counts", "jobs.reports.fetch_job_counts",
    "Count the jobs by status.",
    Role.LOOK, Routing.FRESH_REPLICA)
FETCH_JOB_DETAILS = Route[None, job_reports.JobDetails](
    "GET", "/api/p2p/v1/jobs/{job_id}", "jobs.views.fetch_job_details",
    "Get a job with its task counts, active workers, blocklist and estimated time left.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,),
    query={"notices": "all: its view also has reasons for waiting, errors and undelivered files."})
FETCH_SET_VIEW = Route[None, JobView](
    "GET", "/api/p2p/v1/sets/{set_id}/view", "jobs.views.fetch_set_view",
    "Get what to show of a set, with all its notices.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
SOFT_DELETE_JOB = Route[None, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/bin", "jobs.jobs.soft_delete_job",
    "Delete a job; it stops, and can be restored for some days.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409), released_as="binJob")
RESTORE_JOB = Route[None, None](
    "DELETE", "/api/p2p/v1/jobs/{job_id}/bin", "jobs.jobs.restore_job",
    "Restore a deleted job as it was.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409))
SET_STATUS_OF_SET = Route[jobs.JobStatusChange, None](
    "POST", "/api/p2p/v1/sets/{set_id}/setstatus", "jobs.jobs.set_status_of_set",
    "Cancel, pause, resume or requeue those jobs of a set to which this applies.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 422), body_name="status change")
ALLOW_CPU = Route[None, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/allow-cpu", "jobs.jobs.allow_cpu",
    "Let machines without a suitable graphics card render a job with their processor.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409))
REPAIR_JOB = Route[jobs.JobRepair, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/repair", "jobs.jobs.repair_job",
    "Fix the cause of a job's failure, and render what is missing.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409), body_name="repair")
ACCEPT_SAMPLES = Route[jobs.AcceptedSamples, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/samples", "jobs.jobs.accept_samples",
    "Render all frames with the fewer samples that are offered for the job's deadline.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409), body_name="choice of samples")
DISMISS_FAILURE = Route[None, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/dismiss", "jobs.jobs.dismiss_failure",
    "Dismiss a job's failure.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409))
EDIT_JOB = Route[JobEdit, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/edit", "jobs.jobs.edit_job",
    "Change some properties of a job.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409), body_name="edit")
SET_OVERRIDES = Route[jobs.JobOverrides, None](
    "PUT", "/api/p2p/v1/jobs/{job_id}/overrides", "jobs.jobs.set_overrides",
    "Render what is left of a job with these overrides instead of its earlier ones.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409, 422), released_as="setJobOverrides",
    body_name="overrides")
SET_CONDITIONS = Route[jobs.JobConditions, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/conditions", "jobs.jobs.set_conditions",
    "Change which jobs or which time a job waits for, or its limits of machines.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409), body_name="change of conditions")
CONTINUE_ANYWAY = Route[None, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/continue", "jobs.jobs.continue_anyway",
    "Stop waiting for the jobs that block this job; if none does, for anything.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409))
FETCH_TASK_SUMMARIES = Route[None, tasks.JobCells](
    "GET", "/api/p2p/v1/jobs/{job_id}/cells", "jobs.tasks.fetch_task_summaries",
    "List a job's tasks in compact form, with their frames and durations.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,), released_as="fetchJobCells",
    query={name: TASK_PARAMETERS[name] for name in ("limit", "after")})
FETCH_NEWEST_THUMBNAILS = Route[None, artifacts.NewestStills](
    "GET", "/api/p2p/v1/stills", "files.artifacts.fetch_newest_thumbnails",
    "List the newest thumbnail of each job.",
    Role.LOOK, Routing.MANAGER_READ, released_as="fetchNewestStills")
FETCH_JOB_THUMBNAILS = Route[None, artifacts.JobStills](
    "GET", "/api/p2p/v1/jobs/{job_id}/stills", "files.artifacts.fetch_job_thumbnails",
    "List the frames of a job that have thumbnails.",
    Role.LOOK, Routing.MANAGER_READ, released_as="fetchJobStills")
FETCH_DOUBTFUL_FRAMES = Route[None, artifacts.DoubtfulFrames](
    "GET", "/api/p2p/v1/jobs/{job_id}/doubtful-frames", "files.artifacts.fetch_doubtful_frames",
    "List the frames of a job that look wrong beside their neighbours.",
    Role.LOOK, Routing.MANAGER_READ)
FETCH_THUMBNAIL = Route[None, Thumbnail](
    "GET", "/api/p2p/v1/jobs/{job_id}/stills/{frame}", "files.artifacts.fetch_thumbnail",
    "Get a frame's thumbnail.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,), released_as="fetchStill")
STORE_THUMBNAIL = Route[Thumbnail, None](
    "POST", "/api/p2p/v1/worker/task/{task_id}/stills/{digits}", "files.artifacts.store_thumbnail",
    "Upload a frame's thumbnail; `digits` are the digits at the end of the frame's file name.",
    only=Only.WORKERS, routing=Routing.WORKER_REPORT, statuses=(202,), errors=(404,),
    released_as="keepStill")
STORE_THUMBNAILS = Route[artifacts.NewThumbnails, None](
    "POST", "/api/p2p/v1/worker/thumbnails", "files.artifacts.store_thumbnails",
    "Upload the thumbnails of several frames.",
    only=Only.WORKERS, routing=Routing.WORKER_REPORT, statuses=(202,),
    body_name="list of thumbnails")
RERENDER_FRAMES = Route[jobs.FramesWanted, jobs.FramesAskedFor](
    "POST", "/api/p2p/v1/jobs/{job_id}/frames", "jobs.jobs.rerender_frames",
    "Re-render frames of a job, or add frames to it.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409, 413), released_as="askForFrames",
    limit_s=120, body_name="request for frames")
MAKE_FINAL_VIDEO = Route[None, jobs.FinalVideoTask](
    "POST", "/api/p2p/v1/jobs/{job_id}/final-video", "jobs.jobs.make_final_video",
    "Make the final video of a finished job from its frames, or make it again.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409))

# Reports

EXPLAIN_WAITING_JOB = Route[None, job_reports.WhyWaiting](
    "GET", "/api/p2p/v1/jobs/{job_id}/why", "jobs.reports.explain_waiting_job",
    "Explain why a job waits.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,), released_as="whyJob")
FETCH_JOB_ERRORS = Route[None, job_reports.JobErrors](
    "GET", "/api/p2p/v1/jobs/{job_id}/errors", "jobs.reports.fetch_job_errors",
    "List a job's errors; equal ones are grouped.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
FETCH_RUNNING = Route[None, machines.RunningTasks](
    "GET", "/api/p2p/v1/running", "jobs.reports.fetch_running",
    "List the running tasks, stalled ones first.",
    Role.LOOK, Routing.MANAGER_READ)
FETCH_FORECAST = Route[None, job_reports.FarmOutlook | None](
    "GET", "/api/p2p/v1/outlook", "jobs.reports.fetch_forecast",
    "Estimate when all pending work will be done; 204 if there is none.",
    Role.LOOK, Routing.MANAGER_READ, released_as="fetchOutlook")
FETCH_PRIORITY_OUTLOOK = Route[None, jobs.JobOutlook](
    "GET", "/api/p2p/v1/jobs/{job_id}/outlook", "jobs.jobs.fetch_priority_outlook",
    "Estimate a job's end with another priority, and which jobs would be delayed.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,),
    query={"priority": "From 0 to 100; by default the job's own."})
TRY_TASK_ELSEWHERE = Route[None, None](
    "POST", "/api/p2p/v1/tasks/{task_id}/elsewhere", "jobs.tasks.try_task_elsewhere",
    "Take a running task from its worker and give it to another one that can run it.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409))
SET_STATUS_OF_TASKS = Route[tasks.TasksStatusChange, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/tasks/setstatus", "jobs.tasks.set_status_of_tasks",
    "Requeue or cancel many tasks of a job.",
    Role.SUBMIT, Routing.MANAGER_WRITE, errors=(404, 409), body_name="status change")
FETCH_JOB_GROUPS = Route[None, job_reports.JobGroups](
    "GET", "/api/p2p/v1/jobs/{job_id}/groups", "jobs.reports.fetch_job_groups",
    "List a job's groups of tasks and their dependencies.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
FETCH_MACHINE_TIME = Route[None, job_reports.JobMachineTime](
    "GET", "/api/p2p/v1/jobs/{job_id}/machine-time", "jobs.reports.fetch_machine_time",
    "Get the machine time of a job, and of the previous job with the same .blend.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
FETCH_JOB_READS = Route[None, job_reports.JobReads](
    "GET", "/api/p2p/v1/jobs/{job_id}/reads", "jobs.reports.fetch_job_reads",
    "List the files that a job's scripts have looked for.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
FETCH_FINISHED_FRAMES = Route[None, kept.FinishedFrames](
    "GET", "/api/p2p/v1/jobs/{job_id}/finished-frames", "jobs.reports.fetch_finished_frames",
    "List the frames of a job that a later version can keep, with their files.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,), limit_s=120)
EXPLAIN_WAITING_TASK = Route[None, job_reports.WhyWaiting](
    "GET", "/api/p2p/v1/tasks/{task_id}/why", "jobs.reports.explain_waiting_task",
    "Explain why a task waits.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,), released_as="whyTask")
FETCH_TASK_ATTEMPTS = Route[None, job_reports.TaskAttempts](
    "GET", "/api/p2p/v1/tasks/{task_id}/attempts", "jobs.reports.fetch_task_attempts",
    "List the attempts at a task: worker, time and outcome.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
FETCH_ATTEMPT_LOG = Route[None, Text | None](
    "GET", "/api/p2p/v1/tasks/{task_id}/attempts/{attempt_id}/log",
    "files.artifacts.fetch_attempt_log",
    "Get the log of one attempt; 204 if it is empty.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,))
SEARCH_JOB_LOGS = Route[None, artifacts.SaidInLogs](
    "GET", "/api/p2p/v1/jobs/{job_id}/logs", "files.artifacts.search_job_logs",
    "Search the logs of a job's tasks, as far as the manager has them.",
    Role.LOOK, Routing.MANAGER_READ, errors=(404,),
    query={"text": "The text to find; case does not matter.",
           "after": "The `next` of the previous response, to continue the search."})

# For authors of job types

FETCH_JOB_TYPE_STATES = Route[None, job_types.JobTypeStates](
    "GET", "/api/p2p/v1/job-types", "jobs.jobs.fetch_job_type_states",
    "List all job types, and the errors of those that cannot be used.",
    Role.LOOK, Routing.MANAGER_READ)
TRY_JOB_TYPE = Route[job_types.TrialWanted, job_types.Trial](
    "POST", "/api/p2p/v1/job-types/{typeName}/try", "jobs.jobs.try_job_type",
    "Preview the tasks of a job, without submitting it.",
    Role.SUBMIT, Routing.MANAGER_READ, errors=(404,), read_only=True, body_name="trial")
