"""Law 5: no byte that a person wrote disappears without their consent to that file.

Only a person's own change of a file is consent; "Replace" is not. What a person wrote may get
another name, but stays in its folder. That includes links, and the farm's copies of retouches.
"""

from contextlib import contextmanager

from flamenco_p2p.common.results.writer import is_backup
from tests.simulation.farm.artist import PAINTED, visible_files
from tests.simulation.farm.record import Broken


class PeoplesFiles:
    """Follows what people have in the folders below `root`."""

    def __init__(self, root, record):
        self._root, self._record = root, record
        self._owed = {}  # the last path of each content, by its folder and the content

    def check(self):
        """Fail the run if something has gone since the last look."""
        found = self._look()
        for folder, content in sorted(self._owed.keys() - found.keys()):
            path = self._owed[folder, content].relative_to(self._root)
            law = "5, a link is lost" if content.startswith("link") else "5, a painting is lost"
            self._record.fail(Broken(law, f"{content}, which was {path}"))
        self._owed = found

    @contextmanager
    def consenting(self):
        """Let a person change files: what goes meanwhile is no loss."""
        self.check()
        try:
            yield
        finally:
            self._owed = self._look()

    def check_no_backups(self):
        """The opposite, if nobody has changed a file: the farm replaces its own frames."""
        for path in (one for one in visible_files(self._root) if is_backup(one.name)):
            picture = self._record.pictures.get(path.read_bytes())
            if not (picture and self._may_be_last_copy(picture)):
                details = f"{path.relative_to(self._root)} is {picture}"
                raise Broken("5, a frame of the farm is set aside", details)

    def _may_be_last_copy(self, picture):
        """Going back keeps a frame that no job could bring again."""
        requests = (one.kind for job in self._record.owners(picture) for one in job.requests)
        return self._record.has_gone_back and not {"delete", "purge"}.isdisjoint(requests)

    def _look(self):
        found = {}
        for path in visible_files(self._root):
            if path.is_symlink():
                found[path.parent, f"link to {path.readlink().name}"] = path
            elif (content := path.read_bytes()).startswith(PAINTED):
                found[path.parent, content.decode().rstrip()] = path
        return found
