"""Compare the files that jobs have recorded with the disk.

The shots of a project share most of their files, and each question to a network drive takes long.
"""

from functools import cache

from flamenco_p2p.store.local.digests import FileVersion
from flamenco_p2p.submit.file_upload import changed_ms, is_settled, present_version
from flamenco_p2p.submit.job_sources import JobSource, JobSources


class PresentFiles:
    """Looks at each file only once, however many jobs use it."""

    def __init__(self, sources: JobSources) -> None:
        self._state, self._digest = cache(_state), cache(sources.digest)

    def change(self, source: JobSource, file: FileVersion, sha: str) -> str:
        """Return how a file of a job has changed; "" if it has not. Blocks."""
        if (state := self._state(file.path)) is None:
            return "is gone"
        now, touched_ms = state
        is_untouched = touched_ms <= source.scanned_ms and is_settled(file, source.scanned_ms)
        if now == file and (not sha or is_untouched):
            return ""
        return "" if sha and now.size == file.size and self._digest(now) == sha else "changed"


def _state(path: bytes) -> tuple[FileVersion, int] | None:
    try:
        return (now := present_version(path)), changed_ms(now)
    except OSError:
        return None
