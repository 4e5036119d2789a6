"""The quick tests that the lane repeats on Windows' Python."""

FILES = ()

PROCESSES = (
    "tests/unit/api/test_server.py",
    "tests/unit/cluster/network/test_connection.py",
    "tests/unit/compiler/test_limits.py::test_a_child_that_dies_is_replaced",
    "tests/unit/test_data_folder.py",
    "tests/unit/worker/test_giving_way.py",
    "tests/unit/worker/test_process.py",
)

ALL = ("tests/windows/native", *FILES, *PROCESSES)
