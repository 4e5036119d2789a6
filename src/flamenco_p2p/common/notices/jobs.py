"""What the view of a job or a set says. Rows without details get them as `text`."""

from __future__ import annotations

from .table import row

_WAITS, _FAILS = "jobs#why-does-my-job-wait", "jobs#when-frames-fail"
_FIRST_FRAME = "rendering#a-slow-first-frame"
_RESULTS, _FASTER = "files#how-results-arrive", "jobs#make-a-job-faster"
_UNDELIVERED = "{files} not delivered yet"
_STALL_REMEDY = (
    "Check that these machines are on, connected and up to date. The farm tries again by itself."
)

WAITING = {
    code: row(f"waits-{code}", line, section=_WAITS)
    for line, codes in {
        "Paused": "paused pausing",
        "The whole farm is paused": "farm-paused",
        "Waits for another job": "after held-up",
        "Starts later": "not-before",
        "Limited to some machines": "limit",
        "Waits for an earlier step": "dependencies",
        "Starts in a moment": "soon held-back",
        "Waits for a free machine": "busy in-use running",
        "No machine is available": "not-awake no-workers",
        "Its files are out of reach": "no-files",
        "No machine suits it": "no-type no-tag no-blender no-device no-memory no-variable",
        "Every machine has given it up": "all-blocked all-declined",
    }.items()
    for code in codes.split()
}
"""By the code of a reason. Other reasons, such as that a job is completed, need no notice."""

TO_APPROVE = row(
    "to-approve",
    "Its test frames wait for your approval",
    section="blender#test-a-few-frames-first",
)
UNRENDERABLE = row("unrenderable", "{text}", section=_WAITS)
TRIED_AGAIN = row(
    "tried-again", "Frames keep failing", "Being tried again after: {error}", "", _FAILS
)
EVALUATING = row(
    "evaluating", "Blender evaluates earlier frames first",
    "Blender first evaluates the earlier frames on which {frames} may depend.",
    section="rendering#frames-that-depend-on-earlier-ones",
)  # fmt: skip
COMPILING = {
    "kernels": row(
        "compiling-kernels", "Cycles compiles kernels on {machines}",
        "Cycles compiles kernels on {machines}. This can take several minutes, but only the first "
        "time for each graphics card, driver and Blender.", section=_FIRST_FRAME,
    ),
    "shaders": row(
        "compiling-shaders", "EEVEE compiles shaders on {machines}",
        "EEVEE compiles shaders and loads the scene on {machines}. Later frames start sooner.",
        section=_FIRST_FRAME,
    ),
}  # fmt: skip
"""By `FrameProgress.compiles`."""
MAKING_VIDEO = row("making-video", "Making the video", section="blender#get-a-video")
MAKING_FINAL_VIDEO = row(
    "making-final-video", "Making the final video", section="blender#get-a-video"
)
FINAL_VIDEO = row("final-video", "The final video was made", section="blender#get-a-video")
HOLDS_UP = row("holds-up", "It holds up other jobs", section="queue#let-a-job-wait-for-another")
DEADLINE = row("deadline", "It has a deadline", section="queue#done-by-morning")
BEHIND_SCHEDULE = row("behind-schedule", "Behind schedule", section="queue#done-by-morning")
DELIVERY_TROUBLE = row("delivery-trouble", "{cause}", section=_RESULTS)
"""Its cause is one of the following lines."""
CANNOT_DELIVER = "Results cannot be saved in their folder"
DISK_FULL = "This machine's disk is full"
FOLDER_LOST = "Its output folder was renamed or deleted"
OTHER_NAMES = "Some results have other names"
WITHHELD = "Some results were not delivered"
UNDELIVERED = row(
    "undelivered", _UNDELIVERED, "",
    "On {machine}, the job's “Details” and `flamenco-p2p files` show downloads and problems.",
    _RESULTS,
)  # fmt: skip
FOLDER_AWAY = row(
    "folder-away", _UNDELIVERED,
    _UNDELIVERED + ", as far as is known: {machine} cannot be reached.", "{remedy}", _RESULTS,
)  # fmt: skip
DELIVERY_STALLED = row(
    "delivery-stalled", "{machine} cannot reach the results on {holders}",
    _UNDELIVERED + ": {machine} cannot reach the results on {holders}.", _STALL_REMEDY, _RESULTS,
)  # fmt: skip
FILES_STALLED = row(
    "files-stalled", "{machines} cannot reach the files on {holders}",
    "{machines} cannot reach the job's files on {holders}.", _STALL_REMEDY, _WAITS,
)  # fmt: skip
EARLIER_RESULTS = row(
    "earlier-results", "Some results lack its overrides", section="rendering#overrides"
)
WARNINGS = row("warnings", "Submitted with {warnings}")
HOLDS = row("holds", "Held frames are rendered once", section="holds")
KEPT_SCENE = row(
    "kept-scene", "Cycles keeps the scene, and saves {seconds} s a frame",
    "Cycles has kept the prepared scene for {frames}, which saves about {seconds} s a frame.",
    section="rendering#cycles-keeps-the-scene",
)  # fmt: skip
SPEED_UP = row("speed-up", "Faster with {setting}", section=_FASTER)
KEPT = row("kept", "{frames} kept from {source}", "It has kept {frames} {why}: {versions}.{check}")
FINISHED_AGAIN = row(
    "finished-again", "{frames} finished without rendering",
    "It has finished {frames} without rendering.",
    section="changed-frames#another-look-without-rendering",
)  # fmt: skip
RENDERED_INSTEAD = row(
    "rendered-instead", "{frames} rendered despite raw passes",
    "It has rendered {frames} despite their raw passes: the machine that had these was away, had "
    "deleted them, or would have ended later than another.",
    section="changed-frames#another-look-without-rendering",
)  # fmt: skip
SPEED_UP_LATER = row(
    "speed-up-later", "Faster with {setting}", "",
    "For later jobs, switch it on in the file: Render Properties > {place}.", _FASTER,
)  # fmt: skip
MISSING_JOBS = row(
    "missing-jobs", "{jobs} missing", "{jobs} missing: not submitted so far, or deleted."
)
