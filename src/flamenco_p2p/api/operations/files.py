"""Operations on the files of jobs."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import BYTES, TEXT, Operation, RoutingPolicy
from flamenco_p2p.api.operations.query_parameters import MAX_LIMIT
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.files.artifacts import Pictures
from flamenco_p2p.wire.files.transferred_files import (
    ExistingOutput,
    ExistingOutputWanted,
    FramesFolder,
    Holdings,
    JobFiles,
    MadeFiles,
    NodeFiles,
)
from flamenco_p2p.wire.files.uploads import (
    GivenFiles,
    NeededFiles,
    ShamanCheckout,
    ShamanCheckoutResult,
    ShamanRequirementsRequest,
    ShamanRequirementsResponse,
    ShamanSingleFileStatus,
)
from flamenco_p2p.wire.jobs.submissions import (
    ExpectedSubmission,
    Preflight,
    PreflightWanted,
    SceneQuestion,
    SceneReply,
    Submission,
    SubmissionWanted,
)

# fmt: off
JOB_FILES: Final[tuple[Operation, ...]] = (
    Operation("files.transfer_status.fetch_job_files", "GET", "/api/p2p/v1/jobs/{job_id}/files",
              "Get the status of a job's files: which machines have them, how many are delivered.",
              {200: JobFiles, 404: Error}, routing=RoutingPolicy.FRESH_REPLICA, role=Role.LOOK),
    Operation("files.transfer_status.fetch_frames_folder", "GET",
              "/api/p2p/v1/jobs/{job_id}/folder",
              "Get the folder on this machine that gets the job's frames; only for a browser on "
              "this machine.",
              {200: FramesFolder}, role=Role.LOOK),
    Operation("files.transfer_status.open_frames_folder", "POST",
              "/api/p2p/v1/jobs/{job_id}/folder",
              "Open that folder in the file manager; only for a browser on this machine.",
              {204: None, 403: Error, 404: Error}, role=Role.MACHINE),
    Operation("files.outputs.fetch_job_outputs", "GET", "/api/p2p/v1/jobs/{job_id}/outputs",
              "List the output files of a job whose files are copied, with the machines that "
              "have them.",
              {200: MadeFiles, 404: Error}, routing=RoutingPolicy.FRESH_REPLICA,
              query={"limit": f"Return at most this many, 1 to {MAX_LIMIT}; default 500.",
                     "after": "The `next` of the previous page.",
                     "ranges": "`true`: also list the ranges of which images are made."},
              role=Role.LOOK),
    Operation("files.outputs.fetch_output_archive", "GET",
              "/api/p2p/v1/jobs/{job_id}/outputs.zip",
              "Download all output files of a job as a zip archive, whose files are copied.",
              {200: BYTES, 404: Error}, routing=RoutingPolicy.FRESH_REPLICA, role=Role.LOOK),
    Operation("files.outputs.fetch_output", "GET", "/api/p2p/v1/tasks/{task_id}/outputs/{path}",
              "Download an output file of a task, or a range of it; write slashes in `path` as "
              "%2F.",
              {200: BYTES, 206: BYTES, 404: Error, 416: Error, 503: Error},
              routing=RoutingPolicy.FRESH_REPLICA, role=Role.LOOK),
    Operation("files.pictures.fetch_pictures", "GET", "/api/p2p/v1/tasks/{task_id}/pictures",
              "List the images of one frame of a task, copied or in a shared folder.",
              {200: Pictures, 404: Error},
              query={"frame": "The frame; without it, the task's videos are listed."},
              role=Role.LOOK),
    Operation("files.pictures.fetch_picture", "GET", "/api/p2p/v1/tasks/{task_id}/pictures/{path}",
              "Get an image or a video for a browser. Formats such as EXR are converted to PNG; "
              "then the header `X-Picture` has `passes`, `pass` and `view` as JSON.",
              {200: BYTES, 206: BYTES, 404: Error, 503: Error},
              query={"frame": "The frame, as for the list.",
                     "version": "The `version` in the list; with it, the answer may be cached.",
                     "pass": "The pass to convert; the combined one if there is no such pass.",
                     "exposure": "Stops to add when converting, -20 to 20."},
              role=Role.LOOK),
    Operation("files.transfer_status.forget_lost_folder", "DELETE",
              "/api/p2p/v1/jobs/{job_id}/lost-folder",
              "Stop warning that a folder with some of the job's results has disappeared; only for "
              "this machine's user.",
              {204: None, 403: Error}, role=Role.MACHINE),
    Operation("files.transfer_status.fetch_node_files", "GET", "/api/p2p/v1/node/files",
              "Get the disk space that job files use on this node, in total and by job.",
              {200: NodeFiles}, role=Role.LOOK),
    Operation("files.transfer_status.report_file_locations", "POST", "/api/p2p/v1/holdings",
              "Report which job files a node has, and which ones it no longer has.",
              {204: None}, body=Holdings, routing=RoutingPolicy.MANAGER_WRITE,
              released_as="sayHeld", role=Role.SUBMIT),
)

UPLOADS: Final[tuple[Operation, ...]] = (
    Operation("files.uploads.checkout_requirements", "POST", "/api/v3/shaman/checkout/requirements",
              "List which of these files are missing on the farm.",
              {200: ShamanRequirementsResponse}, body=ShamanRequirementsRequest,
              routing=RoutingPolicy.MANAGER_UPLOAD, released_as="shamanCheckoutRequirements",
              read_only=True, role=Role.SUBMIT),
    Operation("files.uploads.checkout", "POST", "/api/v3/shaman/checkout/create",
              "Create a checkout: a folder of uploaded files. 424: some files are missing.",
              {200: ShamanCheckoutResult, 424: Error}, body=ShamanCheckout,
              routing=RoutingPolicy.MANAGER_UPLOAD, released_as="shamanCheckout", role=Role.SUBMIT),
    Operation("files.uploads.file_store_check", "GET", "/api/v3/shaman/files/{checksum}/{filesize}",
              "Check whether the farm has a file.",
              {200: ShamanSingleFileStatus}, routing=RoutingPolicy.MANAGER_UPLOAD,
              released_as="shamanFileStoreCheck", role=Role.SUBMIT),
    Operation("files.uploads.file_store", "POST", "/api/v3/shaman/files/{checksum}/{filesize}",
              "Upload a file. 208: the farm has it already. 417: the content does not match.",
              {200: None, 208: TEXT, 417: Error, 507: Error}, body=BYTES,
              routing=RoutingPolicy.MANAGER_UPLOAD, released_as="shamanFileStore",
              role=Role.SUBMIT),
    Operation("jobs.submissions.preflight", "POST", "/api/p2p/v1/preflight",
              "Check a .blend and its dependencies; only for this machine's user, with the "
              "node's token.",
              {200: Preflight, 403: Error}, body=PreflightWanted, role=Role.MACHINE),
    Operation("jobs.submissions.expect_submission", "POST", "/api/p2p/v1/expected-submissions",
              "Announce that a .blend will be submitted soon, so that this machine starts Blender "
              "meanwhile; 202 if it is the named one. Only for this machine's user, with the "
              "node's token.",
              {202: None, 204: None, 403: Error}, body=ExpectedSubmission, role=Role.MACHINE),
    Operation("jobs.submissions.ask_about_scene", "POST", "/api/p2p/v1/scene-questions",
              "Let that Blender read the settings of a scene; only for this machine's user, with "
              "the node's token.",
              {200: SceneReply, 403: Error}, body=SceneQuestion, role=Role.MACHINE),
    Operation("jobs.submissions.submit", "POST", "/api/p2p/v1/submissions",
              "Submit a .blend with its dependencies; only for this machine's user, with the "
              "node's token.",
              {202: Submission, 403: Error}, body=SubmissionWanted, role=Role.MACHINE),
    Operation("jobs.submissions.fetch_submission", "GET", "/api/p2p/v1/submissions/{submission_id}",
              "Get the progress of a submission; only for this machine's user, with the node's "
              "token.",
              {200: Submission, 403: Error, 404: Error}, role=Role.MACHINE),
    Operation("jobs.submissions.abort_submission", "DELETE",
              "/api/p2p/v1/submissions/{submission_id}",
              "Abort a submission. 409: its job exists already.",
              {204: None, 403: Error, 404: Error, 409: Error}, role=Role.MACHINE),
    Operation("jobs.submissions.find_existing_output", "POST", "/api/p2p/v1/existing-output",
              "Find the files that a new job would replace, and let it replace those that the farm "
              "delivered, or all; only for this machine's user, with the node's token.",
              {200: ExistingOutput, 403: Error}, body=ExistingOutputWanted, role=Role.MACHINE),
    Operation("files.uploads.list_missing_files", "POST", "/api/p2p/v1/files/needed",
              "List which of these job files are missing on this node.",
              {200: NeededFiles}, body=GivenFiles, released_as="whichFilesAreNeeded",
              read_only=True, role=Role.SUBMIT),
    Operation("files.uploads.upload_file", "POST", "/api/p2p/v1/files/{sha}/{size}",
              "Upload a job file to this node. 417: the content does not match.",
              {204: None, 417: Error, 507: Error}, body=BYTES, released_as="takeFile",
              role=Role.SUBMIT),
)
# fmt: on
