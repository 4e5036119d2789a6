"""Renders each .blend that is put into a folder, and again whenever it is saved.

    python watch_folder.py /studio/to-render

The frames arrive in `render` beside the file; on a machine without a node, once the job has ended.
Which versions it has submitted is noted with the jobs, so it can be stopped and started again.
"""

import logging
import sys
import time
from pathlib import Path

from flamenco_p2p import Farm, FarmError, Job

INTERVAL_S = 2.0  # a file that is the same after this time has been copied completely
VERSION_KEY = "watched.file"


def versions(folder: Path) -> dict[str, Path]:
    """Return the scenes in a folder, by a text that changes when one is saved."""
    found = {}
    for path in folder.glob("[!.]*.blend"):
        try:
            status = path.stat()
        except OSError:
            continue  # it was just removed
        found[f"{path} {status.st_size} {status.st_mtime_ns}"] = path
    return found


def report_finished(running: list[Job]) -> None:
    """Say how jobs have ended, and remove them from the list."""
    for job in [one for one in running if one.refresh().is_finished]:
        job.wait()  # for its last frames
        print(f"{job.name} is {job.status}: {job.failure or job.folder}", flush=True)
        running.remove(job)


def watch(farm: Farm, folder: Path) -> None:
    """Submit new versions of scenes, without an end."""
    submitted = {job.metadata.get(VERSION_KEY) for job in farm.jobs(search=str(folder))}
    running: list[Job] = []
    before: dict[str, Path] = {}
    print(f"Watching {folder}", flush=True)
    while True:
        now = versions(folder)
        for version in sorted((now.keys() & before.keys()) - submitted):
            try:
                running.append(farm.submit(now[version], metadata={VERSION_KEY: version}))
                print(f"{now[version].name} is submitted.", flush=True)
            except FarmError as error:
                print(f"{now[version].name} cannot be rendered: {error}", flush=True)
            submitted.add(version)
        report_finished(running)
        before = now
        time.sleep(INTERVAL_S)


def main() -> None:
    """Watch the folder that is given."""
    logging.basicConfig(format="%(message)s")  # missing textures, for example
    if len(sys.argv) != 2 or not Path(sys.argv[1]).is_dir():
        sys.exit("Name a folder: python watch_folder.py FOLDER")
    try:
        watch(Farm(patience=float("inf")), Path(sys.argv[1]).absolute())
    except FarmError as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        pass


if __name__ == "__main__":
    main()
