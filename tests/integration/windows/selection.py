"""The tests of the lane `quick` on Windows: in the workflow, and under Wine."""

_HOLDS = "tests/integration/render/worker/test_held_frames.py"

FILES = (
    "tests/unit/addon",
    "tests/unit/files",
    "tests/unit/in_blender",
    "tests/unit/library",
    "tests/unit/rules/files",
    "tests/unit/store/test_output_folders.py",
    "tests/unit/submit/blend/test_linked_files.py",
    "tests/unit/submit/blend/test_missing_files.py",
    "tests/unit/submit/blend/test_project_settings.py",
    "tests/unit/submit/test_awaited_jobs.py",
    "tests/unit/submit/test_colour_config.py",
    "tests/unit/submit/test_file_upload.py",
    "tests/unit/submit/test_output_folder.py",
    "tests/unit/submit/test_problems.py",
    "tests/unit/submit/test_profile_files.py",
    "tests/unit/submit/test_submission_run.py",
    "tests/unit/system/test_disk.py",
    "tests/unit/system/test_drives.py",
    "tests/unit/system/test_networks.py",
    "tests/unit/transfers/test_awaited_results.py",
    "tests/unit/transfers/test_deleted_jobs.py",
    "tests/unit/transfers/test_delivery.py",
    "tests/unit/transfers/test_disk_cache.py",
    "tests/unit/transfers/test_hanging_folders.py",
    "tests/unit/transfers/test_local_task_files.py",
    "tests/unit/transfers/test_output_delivery.py",
    "tests/unit/transfers/test_result_recovery.py",
    f"{_HOLDS}::test_copies_are_the_files_of_a_render[embedded-formats]",
    "tests/integration/render/in_blender/test_looks.py",
    "tests/integration/render/in_blender/test_script_reads.py",
    "tests/unit/worker/blender/test_reads.py",
    "tests/unit/worker/commands/test_file_management.py",
)

PROCESSES = (
    "tests/unit/api/test_server.py",
    "tests/unit/cli/doctor/test_peers.py",
    "tests/unit/cluster/network/test_connection.py",
    "tests/unit/compiler/test_limits.py::test_a_child_that_dies_is_replaced",
    "tests/unit/compiler/test_time_zones.py",
    "tests/unit/features/test_power.py",
    "tests/unit/integrations/test_ssdp.py",
    "tests/unit/system/test_firewall_watch.py",
    "tests/unit/test_data_folder.py",
    "tests/unit/worker/test_giving_way.py",
    "tests/unit/worker/test_process.py",
)

ALL = ("tests/integration/windows/native", *FILES, *PROCESSES)
