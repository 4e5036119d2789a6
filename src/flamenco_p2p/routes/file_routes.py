"""Routes for the files of jobs, and those that nodes use among themselves."""

import math

from flamenco_p2p.farm.folders import FolderContents
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.wire import frame_explanations, job_versions, machines, shots, submissions
from flamenco_p2p.wire.files import artifacts, peers, stalls, transferred_files, uploads
from flamenco_p2p.wire.route import MAX_LIMIT, Binary, JsonObject, Only, Route, Routing, Text

# fmt: off

# Inputs and results

FETCH_JOB_FILES = Route[None, transferred_files.JobFiles](
    "GET", "/api/p2p/v1/jobs/{job_id}/files", "files.transfer_status.fetch_job_files",
    "Get the status of a job's files: which machines have them, how many are delivered.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
FETCH_FRAMES_FOLDER = Route[None, transferred_files.FramesFolder](
    "GET", "/api/p2p/v1/jobs/{job_id}/folder", "files.transfer_status.fetch_frames_folder",
    "Get the folder on this machine that gets the job's frames; only for a browser on this "
    "machine.",
    Role.LOOK)
OPEN_FRAMES_FOLDER = Route[None, None](
    "POST", "/api/p2p/v1/jobs/{job_id}/folder", "files.transfer_status.open_frames_folder",
    "Open that folder in the file manager; only for a browser on this machine.",
    Role.MACHINE, errors=(403, 404))
FETCH_SET_FOLDER = Route[None, transferred_files.FramesFolder](
    "GET", "/api/p2p/v1/sets/{set_id}/folder", "files.transfer_status.fetch_set_folder",
    "Get the folder that contains those of a set's jobs; only for a browser on this machine.",
    Role.LOOK, errors=(404,))
OPEN_SET_FOLDER = Route[None, None](
    "POST", "/api/p2p/v1/sets/{set_id}/folder", "files.transfer_status.open_set_folder",
    "Open a set's folder in the file manager; only for a browser on this machine.",
    Role.MACHINE, errors=(403, 404))
FETCH_JOB_OUTPUTS = Route[None, transferred_files.MadeFiles](
    "GET", "/api/p2p/v1/jobs/{job_id}/outputs", "files.outputs.fetch_job_outputs",
    "List the output files of a job whose files are copied, with the machines that have them.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,),
    query={"limit": f"Return at most this many, 1 to {MAX_LIMIT}; default 500.",
           "after": "The `next` of the previous page.",
           "ranges": "`true`: also list the ranges of which images are made."})
FETCH_OUTPUT_ARCHIVE = Route[None, Binary](
    "GET", "/api/p2p/v1/jobs/{job_id}/outputs.zip", "files.outputs.fetch_output_archive",
    "Download the output files of a job with copied files as a zip archive.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
FETCH_SET_ARCHIVE = Route[None, Binary](
    "GET", "/api/p2p/v1/sets/{set_id}/outputs.zip", "files.outputs.fetch_set_archive",
    "Download the output files of a set as one zip archive, with a folder for each job.",
    Role.LOOK, Routing.FRESH_REPLICA, errors=(404,))
FETCH_OUTPUT = Route[None, Binary](
    "GET", "/api/p2p/v1/tasks/{task_id}/outputs/{path}", "files.outputs.fetch_output",
    "Download an output file of a task, or a range of it; write slashes in `path` as %2F.",
    Role.LOOK, Routing.FRESH_REPLICA, statuses=(200, 206), errors=(404, 416, 503),
    query={"version": "The `sha` of another attempt's file; default: the one that counts."})
FETCH_PICTURES = Route[None, artifacts.Pictures](
    "GET", "/api/p2p/v1/tasks/{task_id}/pictures", "files.pictures.fetch_pictures",
    "List the images of one frame of a task, copied or in a shared folder.",
    Role.LOOK, errors=(404,),
    query={"frame": "The frame; without it, the task's videos are listed."})
FETCH_PICTURE = Route[None, Binary](
    "GET", "/api/p2p/v1/tasks/{task_id}/pictures/{path}", "files.pictures.fetch_picture",
    "Get an image or a video for a browser. Formats such as EXR are converted to PNG; then the "
    "header `X-Picture` has `passes`, `pass` and `view` as JSON.",
    Role.LOOK, statuses=(200, 206), errors=(404, 503),
    query={"frame": "The frame, as for the list.",
           "version": "The `version` in the list; with it, the answer may be cached.",
           "pass": "The pass to convert; the combined one if there is no such pass.",
           "exposure": "Stops to add when converting, -20 to 20."})
FORGET_LOST_FOLDER = Route[None, None](
    "DELETE", "/api/p2p/v1/jobs/{job_id}/lost-folder", "files.transfer_status.forget_lost_folder",
    "Stop warning that a folder with some of the job's results has disappeared.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403,))
SUGGEST_FETCH_FOLDER = Route[None, transferred_files.FramesFolder](
    "GET", "/api/p2p/v1/jobs/{job_id}/fetch", "files.fetching.suggest_fetch_folder",
    "Get a folder on this machine for the job's results; only for this node's user.",
    Role.MACHINE, errors=(403, 404))
FETCH_RESULTS = Route[transferred_files.FramesFolder, machines.Said](
    "POST", "/api/p2p/v1/jobs/{job_id}/fetch", "files.fetching.fetch_results",
    "Save the job's results in a folder of this machine, and open it; only for this node's user.",
    Role.MACHINE, errors=(403, 404, 409), limit_s=math.inf, body_name="folder")
FETCH_NODE_FILES = Route[None, transferred_files.NodeFiles](
    "GET", "/api/p2p/v1/node/files", "files.transfer_status.fetch_node_files",
    "Get the disk space that job files use on this node, in total and by job.",
    Role.LOOK)
REPORT_FILE_LOCATIONS = Route[transferred_files.Holdings, None](
    "POST", "/api/p2p/v1/holdings", "files.transfer_status.report_file_locations",
    "Report which job files a node has, and which ones it no longer has.",
    Role.SUBMIT, Routing.MANAGER_WRITE, released_as="sayHeld", body_name="list of files")

REPORT_STALLS = Route[stalls.StallReport, None](
    "POST", "/api/p2p/v1/stalls", "files.transfer_status.report_stalls",
    "Report which downloads of this node get no bytes.",
    Role.SUBMIT, Routing.MANAGER_WRITE, body_name="list of stalls")

# Uploads and submissions

CHECKOUT_REQUIREMENTS = Route[
    uploads.ShamanRequirementsRequest, uploads.ShamanRequirementsResponse
](
    "POST", "/api/v3/shaman/checkout/requirements", "files.uploads.checkout_requirements",
    "List which of these files are missing on the farm.",
    Role.SUBMIT, Routing.MANAGER_UPLOAD, read_only=True, released_as="shamanCheckoutRequirements")
CHECKOUT = Route[uploads.ShamanCheckout, uploads.ShamanCheckoutResult](
    "POST", "/api/v3/shaman/checkout/create", "files.uploads.checkout",
    "Create a checkout: a folder of uploaded files. 424: some files are missing.",
    Role.SUBMIT, Routing.MANAGER_UPLOAD, errors=(424,), released_as="shamanCheckout")
FILE_STORE_CHECK = Route[None, uploads.ShamanSingleFileStatus](
    "GET", "/api/v3/shaman/files/{checksum}/{filesize}", "files.uploads.file_store_check",
    "Check whether the farm has a file.",
    Role.SUBMIT, Routing.MANAGER_UPLOAD, released_as="shamanFileStoreCheck")
FILE_STORE = Route[Binary, None](
    "POST", "/api/v3/shaman/files/{checksum}/{filesize}", "files.uploads.file_store",
    "Upload a file. 208: the farm has it already. 417: the content does not match.",
    Role.SUBMIT, Routing.MANAGER_UPLOAD, statuses=(200,), errors=(417, 507),
    other_answers={208: Text}, released_as="shamanFileStore")
PREFLIGHT = Route[submissions.PreflightWanted, submissions.Preflight](
    "POST", "/api/p2p/v1/preflight", "jobs.submissions.preflight",
    "Check a .blend and its dependencies.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403,),
    limit_s=math.inf)  # a .blend of many GB may lie on a slow disk
EXPECT_SUBMISSION = Route[submissions.ExpectedSubmission, None](
    "POST", "/api/p2p/v1/expected-submissions", "jobs.submissions.expect_submission",
    "Announce that a .blend will be submitted soon, so that this machine starts Blender meanwhile; "
    "202 if it is the named one.",
    Role.MACHINE, only=Only.LOCAL_USER, statuses=(202, 204), errors=(403,))
ASK_ABOUT_SCENE = Route[submissions.SceneQuestion, submissions.SceneReply](
    "POST", "/api/p2p/v1/scene-questions", "jobs.submissions.ask_about_scene",
    "Let that Blender read the settings of a scene.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403,), body_name="question")
SUBMIT = Route[submissions.SubmissionWanted, submissions.Submission](
    "POST", "/api/p2p/v1/submissions", "jobs.submissions.submit",
    "Submit a .blend with its dependencies.",
    Role.MACHINE, only=Only.LOCAL_USER, statuses=(202,), errors=(403,), body_name="submission")
FETCH_SUBMISSION = Route[None, submissions.Submission](
    "GET", "/api/p2p/v1/submissions/{submission_id}", "jobs.submissions.fetch_submission",
    "Get the progress of a submission.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403, 404))
ABORT_SUBMISSION = Route[None, None](
    "DELETE", "/api/p2p/v1/submissions/{submission_id}", "jobs.submissions.abort_submission",
    "Abort a submission. 409: its job exists already.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403, 404, 409))
SUBMIT_SHOTS = Route[shots.ShotsWanted, shots.ShotsSubmission](
    "POST", "/api/p2p/v1/shot-submissions", "jobs.shots.submit_shots",
    "Submit saved files and folders as one set, with the settings of their scenes.",
    Role.MACHINE, only=Only.LOCAL_USER, statuses=(202,), errors=(403,), body_name="submission")
FETCH_SHOTS_SUBMISSION = Route[None, shots.ShotsSubmission](
    "GET", "/api/p2p/v1/shot-submissions/{submission_id}", "jobs.shots.fetch_shots_submission",
    "Get the progress of such a submission.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403, 404))
ABORT_SHOTS_SUBMISSION = Route[None, None](
    "DELETE", "/api/p2p/v1/shot-submissions/{submission_id}", "jobs.shots.abort_shots_submission",
    "Abort such a submission; the jobs that it has created stay.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403, 404))
FETCH_JOB_CHANGES = Route[None, shots.JobChanges](
    "GET", "/api/p2p/v1/jobs/{job_id}/changes", "jobs.shots.fetch_job_changes",
    "Get why a job is out of date; only for the user of the machine that submitted it.",
    Role.LOOK, limit_s=math.inf)  # files with a new time have to be read
RENDER_JOB_AGAIN = Route[None, shots.ShotsSubmission](
    "POST", "/api/p2p/v1/jobs/{job_id}/render-again", "jobs.shots.render_job_again",
    "Submit the job's present files in the same way; only for that user.",
    Role.MACHINE, errors=(403, 404), limit_s=math.inf,
    query={"only_frames": "Render these, and keep the others from the last version.",
           "changed_frames": "true: render those that have changed since that version.",
           "copy_files": "true: add the files that the job has lacked, and keep its frames."})
FETCH_JOB_VERSION = Route[None, job_versions.JobVersion](
    "GET", "/api/p2p/v1/jobs/{job_id}/version", "jobs.versions.fetch_job_version",
    "Get what changed in this version of a shot, and whether the caller can go back to it.",
    Role.LOOK, errors=(404,), limit_s=math.inf)  # two .blend files may have to be read
FETCH_JOB_FOLDER = Route[None, FolderContents](
    "GET", "/api/p2p/v1/jobs/{job_id}/folder-contents", "jobs.versions.fetch_job_folder",
    "Read which version is in the job's output folder, what is retouched or missing there, and "
    "whether its videos show these frames; only for the user of a machine that has the folder.",
    Role.LOOK, errors=(404,), limit_s=math.inf,
    query={"wait": "Answer after so many seconds, with the last answer if the folder is slow."})
REVERT_TO_JOB = Route[None, job_versions.Reverted](
    "POST", "/api/p2p/v1/jobs/{job_id}/revert", "jobs.versions.revert_to_job",
    "Deliver a completed job's results again, in place of those of later jobs; only for the user "
    "of the machine that submitted it.",
    Role.MACHINE, errors=(403, 404, 409), limit_s=math.inf)
SAVE_JOB_SCENE = Route[None, job_versions.SceneCopy](
    "POST", "/api/p2p/v1/jobs/{job_id}/scene-copy", "jobs.versions.save_job_scene",
    "Save a copy of the job's .blend beside the original; only for that user.",
    Role.MACHINE, errors=(403, 404, 409), limit_s=math.inf)
EXPLAIN_FRAME = Route[frame_explanations.FrameWanted, frame_explanations.FrameExplanation](
    "POST", "/api/p2p/v1/jobs/{job_id}/frame-explanation", "jobs.frame_inputs.explain_frame",
    "Explain why a frame was rendered again, by comparing it with the version before in Blender.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403, 404), limit_s=math.inf)
DUMP_FRAME_INPUTS = Route[frame_explanations.FrameWanted, frame_explanations.FrameInputs](
    "POST", "/api/p2p/v1/jobs/{job_id}/frame-inputs", "jobs.frame_inputs.dump_frame_inputs",
    "List all that goes into a frame's key. 409: the files are gone, or the scene has no keys.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403, 404, 409), limit_s=math.inf)
FIND_CHANGED_FRAMES = Route[submissions.SubmissionWanted, submissions.ChangedFrames](
    "POST", "/api/p2p/v1/changed-frames", "jobs.shots.find_changed_frames",
    "Find the frames of a saved file that have changed since its last completed version.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403,), body_name="submission", limit_s=math.inf)
FIND_EXISTING_OUTPUT = Route[
    transferred_files.ExistingOutputWanted, transferred_files.ExistingOutput
](
    "POST", "/api/p2p/v1/existing-output", "jobs.submissions.find_existing_output",
    "Find the files that a new job would replace, and let it replace those that the farm "
    "delivered, or all.",
    Role.MACHINE, only=Only.LOCAL_USER, errors=(403,),
    limit_s=math.inf)  # all the files may have to be read
LIST_MISSING_FILES = Route[uploads.GivenFiles, uploads.NeededFiles](
    "POST", "/api/p2p/v1/files/needed", "files.uploads.list_missing_files",
    "List which of these job files are missing on this node.",
    Role.SUBMIT, read_only=True, released_as="whichFilesAreNeeded", body_name="list of files",
    limit_s=600)  # the node may have to delete other files first
UPLOAD_FILE = Route[Binary, None](
    "POST", "/api/p2p/v1/files/{sha}/{size}", "files.uploads.upload_file",
    "Upload a job file to this node. 417: the content does not match.",
    Role.SUBMIT, errors=(417, 507), released_as="takeFile", limit_s=None)

# For other nodes

CONNECT_PEER = Route[None, None](
    "GET", "/api/p2p/v1/peer", "peers.connect_peer",
    "Connect as a node, over a WebSocket.",
    Role.NODE, statuses=(101,), released_as="peer", across_versions=True)
PING_PEER = Route[None, None](
    "GET", "/api/p2p/v1/peer/ping", "peers.ping_peer",
    "Find out whether this node can be dialled.",
    Role.NODE, across_versions=True)
RELAY_CONNECTION = Route[None, None](
    "GET", "/api/p2p/v1/peer/relay/{node_id}", "peers.relay_connection",
    "Connect with a node through this one.",
    Role.NODE, only=Only.PEERS, statuses=(101,), errors=(403,), released_as="relayLine",
    across_versions=True)
TAKE_CALL = Route[None, None](
    "GET", "/api/p2p/v1/peer/call-back/{call}", "peers.take_call",
    "Call this node back.",
    Role.NODE, only=Only.PEERS, statuses=(101,), errors=(403,), across_versions=True)
SERVE_SNAPSHOT = Route[None, Binary](
    "GET", "/api/p2p/v1/peer/snapshot", "peers.serve_snapshot",
    "Download a snapshot of the farm's database.",
    Role.NODE, only=Only.PEERS, statuses=(200, 206), errors=(403, 404), released_as="peerSnapshot")
LIST_PARTS = Route[None, Text](
    "GET", "/api/p2p/v1/peer/files", "peers.list_parts",
    "List the logs and pictures on this node.",
    Role.NODE, only=Only.PEERS, errors=(403,), released_as="peerFiles")
RECEIVE_PIECES = Route[Binary, JsonObject](
    "POST", "/api/p2p/v1/peer/files", "peers.receive_pieces",
    "Store copies of parts of logs and pictures.",
    Role.NODE, only=Only.PEERS, errors=(403,), released_as="takePieces")
SERVE_PART = Route[None, Binary](
    "GET", "/api/p2p/v1/peer/file", "peers.serve_part",
    "Download a log or picture, as far as this node has it.",
    Role.NODE, only=Only.PEERS, statuses=(200, 206), errors=(403, 404, 416), released_as="peerFile")
VIEW_SHARED_FOLDER = Route[None, peers.SharedFolder](
    "GET", "/api/p2p/v1/peer/shared-folder", "peers.view_shared_folder",
    "Get what this node sees in a shared folder.",
    Role.NODE, only=Only.PEERS, errors=(403, 404),
    query={"name": "The name of its two-way variable; empty: the shared storage."})
STORE_FOLDER_FRAMES = Route[peers.ResultFiles, peers.ResultFiles](
    "POST", "/api/p2p/v1/peer/jobs/{job_id}/folder-frames", "peers.store_folder_frames",
    "Store these results of a job as they are in its output folder on this node, with retouches.",
    Role.NODE, only=Only.PEERS, errors=(403, 404, 503), body_name="list of results")
EXPECT_SCENE = Route[peers.ExpectedScene, None](
    "POST", "/api/p2p/v1/peer/expected-scenes", "peers.expect_scene",
    "Start Blender for a scene that is being submitted.",
    Role.NODE, only=Only.PEERS, errors=(403,), body_name="scene")
LIST_AVAILABLE_BLOBS = Route[Binary, Binary](
    "POST", "/api/p2p/v1/peer/blobs/which", "peers.list_available_blobs",
    "List which of these job files are on this node.",
    Role.NODE, only=Only.PEERS, errors=(403,), released_as="whichBlobs", across_versions=True)
SERVE_SMALL_BLOBS = Route[Binary, Binary](
    "POST", "/api/p2p/v1/peer/blobs/some", "peers.serve_small_blobs",
    "Download several small job files.",
    Role.NODE, only=Only.PEERS, errors=(403, 503), released_as="someBlobs", across_versions=True)
ACCEPT_OFFERED_BLOBS = Route[Binary, Binary](
    "POST", "/api/p2p/v1/peer/blobs/offer", "peers.accept_offered_blobs",
    "Download these files of a job that is being submitted, while this request stays open. The "
    "response breaks off if that fails.",
    Role.NODE, only=Only.PEERS, errors=(403,),
    query={"job_bytes": "The size of all files of the job."})
SERVE_BLOB = Route[None, Binary](
    "GET", "/api/p2p/v1/peer/blobs/{sha}/{size}", "peers.serve_blob",
    "Download a job file, or a range of it. 503: the node is busy.",
    Role.NODE, only=Only.PEERS, statuses=(200, 206), errors=(403, 404, 416, 503),
    released_as="peerBlob", across_versions=True)
