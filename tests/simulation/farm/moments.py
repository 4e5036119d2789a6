"""Lets things happen between the system calls that nodes make in people's folders.

Something may happen before each call and after each change, except just before a file is replaced
or deleted: no program can guard the instant between its last look and that call.
"""

import errno
import os
from collections import deque
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from unittest.mock import patch

from tests.simulation.farm.virtual_time import CURRENT

LOOKS = ("stat", "lstat", "open", "utime")
CHANGES = ("link", "replace", "unlink")
UNGUARDED = ("replace", "unlink")
RESULTS = (".png", ".mp4")


class Killed(Exception):
    """Ends each call of a killed process, so that it cannot clean up."""


class Moments:
    """`on_change` gets the name and the paths of each call that has changed a folder."""

    def __init__(self, root, on_change, *, has_hard_links):
        self._root, self._on_change, self._has_hard_links = f"{root}/", on_change, has_hard_links
        self._waiting, self._calls = deque(), 0
        self._is_paused = False
        self._result = None  # the last one for which a call was made

    def after_calls(self, count, action):
        """Call `action` with the result that the program works on; earlier ones come first."""
        self._waiting.append((count, action))

    def forget_waiting(self):
        self._waiting.clear()

    @contextmanager
    def watching(self):
        with ExitStack() as stack:
            for name in (*LOOKS, *CHANGES):
                watched = partial(self._call, name, getattr(os, name))
                stack.enter_context(patch.object(os, name, watched))
            yield

    @contextmanager
    def paused(self):
        """The calls meanwhile are not the program's."""
        before, self._is_paused = self._is_paused, True
        try:
            yield
        finally:
            self._is_paused = before

    def as_one_call(self, check):
        """Return a last check of several files that lets nothing happen between its looks."""

        def at_once(versions):
            if not self._is_paused:
                self._pass_moment([*versions][-1])
            with self.paused():
                check(versions)

        return at_once

    def _call(self, name, real, /, *arguments, **more):
        if self._is_paused or not str(arguments[0]).startswith(self._root):
            return real(*arguments, **more)
        paths = [Path(one) for one in arguments if isinstance(one, str | Path)]
        self._require_life()
        if name not in UNGUARDED:
            self._pass_moment(paths[-1])
        if name == "link" and not self._has_hard_links:
            raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))
        result = real(*arguments, **more)
        if name in CHANGES:
            with self.paused():
                self._on_change(name, *paths)
            self._pass_moment(paths[-1])
        return result

    def _pass_moment(self, path):
        is_temporary = ".part" in str(path)
        is_result = not is_temporary and any(one in path.name for one in RESULTS)
        if is_result:
            self._result = path
        if not (self._waiting and self._result and (is_result or is_temporary)):
            return
        self._calls += 1
        if self._calls >= self._waiting[0][0]:
            self._calls = 0
            with self.paused():
                self._waiting.popleft()[1](self._result)
            self._require_life()

    def _require_life(self):
        if not CURRENT.get().is_alive:
            raise Killed
