"""Jobs that share a file are compared with one look at it."""

from pathlib import Path

from msgspec import Raw

from flamenco_p2p.submit.file_upload import present_version
from flamenco_p2p.submit.job_sources import JobSource, JobSources
from flamenco_p2p.submit.present_files import PresentFiles
from flamenco_p2p.wire.submissions import SubmissionWanted


def test_a_file_is_looked_at_once_for_all_jobs(tmp_path: Path) -> None:
    (texture := tmp_path / "wood.png").write_bytes(b"old")
    old = present_version(bytes(texture))
    texture.write_bytes(b"newer")
    new = present_version(bytes(texture))
    source = JobSource.of_request(SubmissionWanted(blendfile="shot.blend", job=Raw(b"{}")))
    sources = JobSources(tmp_path, digests=None)  # the versions differ in size
    files = PresentFiles(sources)
    assert files.change(source, old, "") == "changed"
    texture.unlink()
    assert files.change(source, new, "") == ""
    assert PresentFiles(sources).change(source, new, "") == "is gone"
