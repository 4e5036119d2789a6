"""Records about raw passes: what an engine has rendered for a frame, kept on its machine.

A later version that only has another look finishes the frame again from them.
"""

from typing import Annotated, Final

from msgspec import Meta, Struct

MOST_PASS_SOURCES: Final = 50  # they are part of a job's row

PassName = Annotated[str, Meta(pattern=r"\A[0-9a-f]{40}\Z")]  # the digest of their file


class PassSource(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Frames of a job, such as "1-48", for which an earlier job has rendered the same passes.

    `shift`: a frame's number minus the one that it had there. `until_ms`: results that have ended
    later were not compared.
    """

    job_id: str
    frames: str
    until_ms: int
    shift: int = 0


class PassReport(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The frames of a task whose raw passes its machine has, with the names of these.

    `finished_again`: how many of them were made from the passes, instead of being rendered.
    """

    names: tuple[tuple[int, PassName], ...] = ()
    finished_again: Annotated[int, Meta(ge=0, le=1 << 31)] = 0

    def __bool__(self) -> bool:
        return bool(self.names)
