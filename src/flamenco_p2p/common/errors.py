"""Errors that may reach people, each with a remedy.

There are three branches: `Refused` (the caller must change the request), `TemporarilyUnavailable`
(the same request may succeed later) and `InternalError` (our fault; see `unexpected`).
"""

from __future__ import annotations

from typing import Final

NODE_LOG: Final = "logs/node.log in the node's data folder"
_MAX_ERROR_TEXT: Final = 500


class FarmError(Exception):
    """A problem and its remedy, both in words that an artist understands.

    `status`: the HTTP status with which the API answers. `problem` and `remedy` are sentences.
    `is_for_other_machine` says that the remedy's commands must be run on another machine.
    """

    status: int = 500

    def __init__(
        self, problem: str, remedy: str = "", *, is_for_other_machine: bool = False
    ) -> None:
        super().__init__(f"{problem} {remedy}".strip())
        self.problem = problem
        self.remedy = remedy
        self.is_for_other_machine = is_for_other_machine

    def __reduce__(self) -> tuple[object, ...]:
        """Let it cross processes without `__init__`, whose arguments differ between subclasses."""
        return _without_init, (type(self), *self.args), vars(self)


def _without_init(kind: type[FarmError], *args: object) -> FarmError:
    return kind.__new__(kind, *args)


class Refused(FarmError):
    """The request is invalid, or not possible now."""

    status = 400


class NotAllowed(Refused):
    """The caller has no permission, or comes from a network that is not allowed."""

    status = 403


class Locked(NotAllowed):
    """The farm is locked, and the caller has shown no valid link or key."""

    status = 401


class Unknown(Refused):
    status = 404


class Conflict(Refused):
    """The farm's state has changed since the caller last saw it."""

    status = 409


class Gone(Refused):
    """The thing was removed for good."""

    status = 410


class Outdated(Refused):
    """The caller used an older description of a job type (its etag differs)."""

    status = 412


class TooLarge(Refused):
    status = 413


class WrongNode(Refused):
    """The request is for another node, which is not here."""

    status = 421


class Unfitting(Refused):
    """The request is valid, but this thing does not support the change."""

    status = 422


class OtherVersion(Refused):
    """The caller and the node have different versions of this program; see `handshake`."""

    status = 426


class TemporarilyUnavailable(FarmError):
    status = 503


class NotManager(TemporarilyUnavailable):
    """This node is not the farm's manager any more; the API forwards the request to the new one."""

    def __init__(self) -> None:
        super().__init__(
            "Another machine has become the farm's manager.", remedy="Try again in a moment."
        )


class NodeRestarting(TemporarilyUnavailable):
    """The node stops, and restarts at once with a new identity."""


class InternalError(FarmError):
    status = 500


class ProgramTooOld(InternalError):
    """A newer version of this program wrote the data that this version is to read."""

    def __init__(self, problem: str) -> None:
        super().__init__(problem, remedy="Update flamenco-p2p on this machine.")


def unexpected(what: str, error: BaseException, details: str = NODE_LOG) -> InternalError:
    """Return the message for an error that no code expects: its name, and how to report it.

    `what`: a sentence without its full stop. `details`: the file with the traceback.
    """
    return InternalError(f"{what} ({name_error(error)}).", remedy=how_to_report(details))


def how_to_report(details: str = NODE_LOG) -> str:
    return (
        f"Please report this, with {details} and the file that “Report a problem” or "
        "`flamenco-p2p selftest` writes."
    )


def name_error(error: BaseException) -> str:
    """Return the type and text of an error, or of all in a group, in one line of valid Unicode."""
    if members := getattr(error, "exceptions", ()):  # Python 3.10 has no class for groups
        names = (name for one in members for name in name_error(one).split("; "))
        text = "; ".join(dict.fromkeys(names))
    else:
        text = " ".join(f"{type(error).__name__}: {error}".split()).removesuffix(":")
    text = text.encode(errors="replace").decode()
    return text if len(text) <= _MAX_ERROR_TEXT else f"{text[:_MAX_ERROR_TEXT]}…"
