"""Scripts write into the copy of a project, whose files are links to the cache."""

import subprocess

import pytest

from tests.support.embedded import EMBEDDED_BLENDER

WRITING = """
import sys
from flamenco_p2p_loaded.in_blender.scripts.script_files import watched_files
files = watched_files()
files.checkout, files.is_on = sys.argv[-2], True
with open(files.checkout + "/log.txt", sys.argv[-1]) as log:
    log.write("new")
assert [one.name for one in files.take()] == ["log.txt"] and not files.removed
"""


@pytest.mark.parametrize(("mode", "expected"), [("a", "oldnew"), ("w", "new")])
def test_a_script_writes_an_input_and_the_cache_stays(tmp_path, mode, expected):
    blob, log = tmp_path / "blob", tmp_path / "checkout/log.txt"
    log.parent.mkdir()
    blob.write_text("old")
    log.hardlink_to(blob)
    blob.chmod(0o444)
    argv = [*EMBEDDED_BLENDER, "-b", "--python-expr", WRITING, "--", log.parent, mode]
    subprocess.run(argv, check=True)
    assert (blob.read_text(), log.read_text()) == ("old", expected)
