"""Turn notices about a job's files and scenes into the `Problem` records of the API."""

from collections.abc import Iterable, Sequence
from typing import Final

from flamenco_p2p.common.jobs.scene_warnings import is_solved
from flamenco_p2p.common.notices import Notice, Value, words
from flamenco_p2p.common.notices.warnings import KINDS, Weight
from flamenco_p2p.wire.submissions import Problem

MISSING_FILES: Final = frozenset({"missing", "unreadable", "unsaved"})
"""The kinds of problems about absent files. Blender renders a scene despite them."""


def problem(
    code: str, path: str = "", used_by: str = "job", *, blocks: bool = False, **values: Value
) -> Problem:
    """Return the problem with this notice code.

    With `blocks`, the problem needs the artist's consent even if its code normally does not.
    """
    given = {"path": path, "used_by": used_by, "uses": f"{used_by} uses", **values}
    return problem_of(Notice(code, given), blocks=blocks)


def problem_of(notice: Notice, *, blocks: bool = False) -> Problem:
    texts = {name: one for name, one in notice.values.items() if isinstance(one, str)}
    texts = {name: one.encode(errors="replace").decode() for name, one in texts.items()}
    notice, (kind, weight) = notice.with_values(**texts), KINDS[notice.code]
    shown, library = words(notice), texts.get("library", "")
    return Problem(
        kind=kind,
        blocks=blocks or weight is Weight.BLOCKS,
        path=texts.get("path", ""),
        used_by=texts.get("used_by", ""),
        sentence=shown.details,
        remedy=shown.remedy,
        # A path within a library gets no `found_at`, or the add-on would try to fix it in the open
        # file instead of the library.
        found_at="" if library else texts.get("there", ""),
        library=library,
        notice=notice,
    )


def changed(one: Problem, code: str = "", **values: Value) -> Problem:
    notice = Notice(code or one.notice.code, one.notice.values | values)
    return problem_of(notice, blocks=one.blocks)


def with_users(one: Problem, users: Sequence[str]) -> Problem:
    """Reword a problem of an image, so that it names the materials that use the image."""
    first, *others = users
    if len(others) > 1:
        return changed(one, uses=f"{first} and {len(others)} others use")
    return changed(one, uses=f"{first} and the {others[0]} use" if others else f"{first} uses")


def is_lasting(one: Problem) -> bool:
    """Return whether a problem may make frames wrong if the job is submitted despite it."""
    return one.blocks or KINDS[one.notice.code][1] >= Weight.LASTS


def for_job_type(found: Iterable[Problem], job_type: object) -> list[Problem]:
    return [one for one in found if not is_solved(one.kind, job_type=job_type)]
