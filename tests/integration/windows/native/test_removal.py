"""What the removal of a node needs from Windows."""

import socket
import subprocess
import sys

import pytest

from flamenco_p2p.system.connection_owner import _own_connections, is_of_another_user
from tests.integration.farm.api.requests import eventually

pytestmark = pytest.mark.on_windows

DELETING = """
import sys
from pathlib import Path
from flamenco_p2p.system.late_deletion import delete_after_exit
folder = Path(sys.argv[1])
in_use = (folder / "program" / "python.dll").open("rb"), (folder / "lock").open("rb")
paths = [folder / name for name in ("program", "lock", "unused")]
delete_after_exit(paths, if_empty=[folder, folder.parent])
sys.stdin.read()
"""


def test_files_in_use_are_deleted_after_the_programs_end_whatever_their_names(tmp_path) -> None:
    folder = tmp_path / "Jörg & 渲染 (a^b!)"
    (folder / "program").mkdir(parents=True)
    for name in ("program/python.dll", "lock", "unused"):
        (folder / name).touch()
    (scene := tmp_path / "my.blend").touch()
    with subprocess.Popen((sys.executable, "-c", DELETING, folder), stdin=subprocess.PIPE):
        eventually(lambda: not (folder / "unused").exists())
        assert (folder / "lock").exists()
    eventually(lambda: not folder.exists())
    assert scene.exists()


@pytest.mark.not_in_wine("it does not know the programs of connections")
def test_a_connection_of_this_user_is_recognised() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_connection(server.getsockname()) as client,
        server.accept()[0],
    ):
        ends = client.getsockname(), server.getsockname()
        assert (ends[0][1], ends[1][1]) in set(_own_connections())
        assert not is_of_another_user(*ends)
