"""Deletes temporary copies of pictures from shared folders.

The copies are made to check the frames that a job takes over from an earlier version of its shot.
"""

import logging
from dataclasses import dataclass, field
from pathlib import Path

from msgspec import json

from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.events import JobChanged
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.files.check_copies import copies_folder
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.system import drives

log = logging.getLogger(__name__)


@dataclass(eq=False)
class CheckCopies(ManagerPart):
    """Deletes the copied pictures with which a job's reused frames were checked.

    That happens once the job is completed or permanently deleted. Every node tries it, since the
    manager may not see the shared folder.
    """

    _unneeded: set[Path] = field(default_factory=set)

    def on_event(self, event: JobChanged) -> None:
        """Note the folder of copies that a finished job no longer needs.

        A canceled job keeps its copied pictures, as its reused frames are still checked against
        them if somebody requeues the job.
        """
        job = event.job
        is_over = job.status is JobStatus.COMPLETED or job.delete_requested_ms
        if is_over and job.spec.keeps and job.spec.checkout is None:
            blendfile = str(json.decode(job.spec.settings).get("blendfile", ""))
            here = self._settings.variables.translate_path(os_name(), blendfile)
            self._unneeded.add(copies_folder(here, format_id(job.id)))

    async def delete_unneeded(self, _now_ms: int) -> None:
        while self._unneeded:
            folder = self._unneeded.pop()
            try:
                await drives.run(folder, _delete, folder)
            except drives.NotAnswering as error:
                log.info("cannot delete %s: %s", folder, error)


def _delete(folder: Path) -> None:
    """Delete a folder of copies, even if it lacks the mark of the program's own folders.

    Folders of old jobs have no such mark. The job's id in the path shows that it is the
    farm's.
    """
    delete_tree(folder, ignore_errors=True, has_other_record=True)
