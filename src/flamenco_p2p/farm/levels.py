"""Levels: the versions of a farm's tables and log, named after what they allow.

All members raise the level at the same log entry (`RaiseLevel`), once every member knows it. Each
new column, decision, field with a meaning or kind of entry needs a new level.
"""

from typing import Final

FIRST_LEVEL: Final = 7
"""That of version 0.1.0, and of a new farm."""

LAST_WRITE_WINS: Final = 8
"""People's latest request wins, whichever part of a split farm received it."""
DEVICE_NEEDS = OVERRIDES = SECOND_ATTEMPTS = SEVERAL_TASKS = TASK_TIMES = LAST_WRITE_WINS

FAIR_FAILURES: Final = 9
"""No number of failed tasks ends a job: the manager judges their causes.

The rows also say which features jobs need and Blenders lack, and what attempts have measured.
"""
BATCHES = FAIR_FAILURES  # one decision completes several tasks with their results
CONDITIONS = FAIR_FAILURES  # jobs can wait for others or for a time, and have limits
LOCKING = FAIR_FAILURES  # all members can encrypt their connections

TYPED_FIELDS: Final = 10
"""Needs of jobs, causes and temporary workers have fields of their own; see `store/released`."""

NOTES: Final = 11

SETS: Final = 12
"""Jobs can belong to a set."""
DEADLINES = SETS  # and have a time by which they should be done
HOLDS = SETS  # held frames can be copies

OUTDATED_RESULTS: Final = 13
"""Attempts record which changes of their job they include, as those of another branch may not."""
SKIPPED_FRAMES = OUTDATED_RESULTS  # and how many of their frames existed already
EARLIER_START = OUTDATED_RESULTS  # an attempt that runs already can be assigned
EARLIER_END = OUTDATED_RESULTS  # that of a silent worker ends when its loss was noticed
RESUMED_ATTEMPTS = OUTDATED_RESULTS  # and goes on if the worker is back before another one begins

UNDIVIDED_IMAGES: Final = 14
"""A job records that Blender could not divide its images."""
STRAY_ATTEMPTS = UNDIVIDED_IMAGES  # one that holds no task can be ended while its worker is busy
PROLONGED_ATTEMPTS = UNDIVIDED_IMAGES  # a lost one counts for as long as its worker was at it
MEASURED_ATTEMPTS = UNDIVIDED_IMAGES  # those of a batch, and restored ones, last as measured
RESUMED_BEFORE_STOPS = UNDIVIDED_IMAGES  # one is also resumed if a pause or sleep waits for it
OUTDATED_BATCHES = UNDIVIDED_IMAGES  # only the first task of a batch with old overrides counts
ONE_TEST_ENTRY = UNDIVIDED_IMAGES  # all branches write the same journal entry about test frames

RESTARTED_HOLDS: Final = 15
"""Frames that begin anew with fewer samples can be copies."""
ROLES = RESTARTED_HOLDS  # a task has its role and frames, and a job the count of its frames
CAUSES = RESTARTED_HOLDS  # attempts and jobs have notices besides their sentences
SCRIPT_READS = RESTARTED_HOLDS  # a completed attempt records which files its scripts have read
VERDICTS = RESTARTED_HOLDS  # tasks record what second attempts have found out about their frames
LATEST_REQUESTS = RESTARTED_HOLDS  # they also hold for sets, and for jobs that were finished anyway
VIDEO_INPUTS = RESTARTED_HOLDS  # an attempt at a video records which pictures it shows
KEPT_FRAMES = RESTARTED_HOLDS  # a job can take frames from an earlier version

FRAME_KEYS: Final = 16
"""A completed attempt records the keys of its frames, and the state of its shared files."""
FINAL_VIDEOS = FRAME_KEYS  # a finished job can get a task that makes a video of its frames
SHARED_FILES = FRAME_KEYS  # a job records the state in which they were submitted
RAW_PASSES = FRAME_KEYS  # an attempt records them, and a job can finish frames again from them
CHECK_FOLDERS = FRAME_KEYS  # the copies for the check of kept frames are not among the frames

CHECK_PLANS: Final = 17
"""A job records which frames from earlier versions it checks, also those from raw passes."""
VERSION_NUMBERS = CHECK_PLANS  # and its shot and version number, which are no longer counted
KEPT_SCENES = CHECK_PLANS  # an attempt records the frames for which Cycles has kept the scene
DRAWING_CARDS = CHECK_PLANS  # a job can need a graphics card for EEVEE and Workbench

CHECKED_SCENES: Final = 18
"""An attempt names its kept scenes and its checks; frames of unchecked scenes are requeued."""
