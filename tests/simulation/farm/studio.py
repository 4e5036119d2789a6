"""Carries out the steps of `artist_scenario`, and lets laws 5 and 6 watch them."""

import random
from contextlib import contextmanager, suppress
from functools import partial
from unittest.mock import patch

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.results import writer
from flamenco_p2p.common.results.ledger import MARKS
from flamenco_p2p.common.results.marks import set_output_mark
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.statuses import JobStatus
from tests.simulation.farm import laws, people, sixth_law, submitting
from tests.simulation.farm.artist import Artist, FileTimes, visible_files
from tests.simulation.farm.artist_scenario import FILE_CHANGES, KILL, PROJECT_CHANGES, RIVAL
from tests.simulation.farm.fifth_law import PeoplesFiles
from tests.simulation.farm.moments import Moments
from tests.simulation.farm.shared_folder import save_staged, save_video
from tests.simulation.farm.virtual_time import CURRENT

RESTART_S = 2.0


class Studio:
    """All machines see its folders, so that any of them can submit the project."""

    def __init__(self, world):
        self._world, self._record, self._drive = world, world.record, world.scenario.drive
        self._root = world.folder / "projects"
        self._times = FileTimes(is_coarse=self._drive.is_coarse)
        self._artist = Artist(self._root, self._times)
        self._files = PeoplesFiles(self._root, self._record)
        self._moments = Moments(
            self._root, self._on_change, has_hard_links=self._drive.has_hard_links
        )
        self.numbers = sixth_law.Numbers(self._record)
        self._is_touched = False
        if self._drive.is_shared:
            (self._root / MARKS).mkdir()

    @contextmanager
    def watching(self):
        last_check = self._moments.as_one_call(writer._require_unchanged)
        with (
            patch.object(writer, "_require_unchanged", last_check),
            self._moments.watching(),
            submitting.without_http(),
            patch.object(writer, "set_output_mark", self._set_mark),
        ):
            yield

    def take(self, step):
        """Take a step that needs no machine, now or at its moment."""
        if step.kind == "wait":
            return
        if step.value.at_call:
            self._moments.after_calls(step.value.at_call, partial(self._act, step))
            return
        with self._moments.paused():
            self._act(step, self._some_file(random.Random(step.value.choice)))

    async def carry_out(self, step, node):
        """Make a request on a node, and wait for the answer."""
        if step.kind not in ("submit", "revert"):
            await people.carry_out(step, node, self._record)
            return
        try:
            await (self._submit if step.kind == "submit" else self._revert)(step, node)
        except (FarmError, OSError) as error:
            self._record.say(node.name, f"  refused: {type(error).__name__}")

    def end_steps(self):
        """Let no more machines be killed, as the farm has to come to rest."""
        self._moments.forget_waiting()

    async def check_at_rest(self, nodes):
        jobs = await laws.check_jobs_at_rest(nodes, self._record)
        self.numbers.check_titles(nodes)
        with self._moments.paused():
            is_touched = self._is_touched or self._artist.project.name != "shot"
            for node, job, stored in jobs:
                if not stored.is_deleted:
                    await sixth_law.check_folder(node, job, self._record, is_touched=is_touched)
            self._files.check()
            if not self._is_touched:
                self._files.check_no_backups()
                self._record.counts["runs in which nobody changes a file"] += 1

    async def _submit(self, step, node):
        await submitting.submit(
            step.target, step.value, self._artist.project, node, self._record,
            is_shared=self._drive.is_shared,
        )  # fmt: skip

    async def _revert(self, step, node):
        job = self._record.jobs.get(step.target)
        stored = job and await node.reads.job(job.id)
        if stored and stored.status is JobStatus.COMPLETED and not stored.is_deleted:
            self._record.has_gone_back = True
            done = await node.transfers.reverts.revert(job.id)
            self._record.counts["reverts that bring files back"] += bool(done.returned)
            self._record.counts["reverts that set files aside"] += bool(done.moved_aside)

    def _some_file(self, rng):
        """Return the place of a frame of the newest job, or any file of the project."""
        files = visible_files(self._artist.project)
        if files and rng.random() < 0.3:
            return rng.choice(files)
        folders = ["out", *(one.plan.folder for one in self._record.jobs.values())]
        return self._artist.project / folders[-1] / "camera" / f"{rng.randint(1, 3):06}.png"

    def _act(self, step, path):
        if step.kind == KILL:
            self._kill(CURRENT.get().node.machine)
        elif step.kind == RIVAL:
            self._save_as_rival(path)
        else:
            with self._files.consenting(), suppress(FileNotFoundError):
                self._change(step, path)

    def _change(self, step, path):
        if step.kind in PROJECT_CHANGES:
            self._artist.change_project(step.kind)
            self._record.say("anna", f"{step.kind}: now {self._artist.project.name}")
            self._record.counts["projects that were moved or copied"] += 1
            return
        assert step.kind in FILE_CHANGES
        self._is_touched, rng = True, random.Random(step.value.choice)
        if step.value.at_call and rng.random() < 0.25:
            path = rng.choice(visible_files(path.parent) or [path])
        done = self._artist.change_file(step.kind, path, rng)
        self._record.say("anna", f"{step.kind} {path.relative_to(self._root)} {done}")
        self._record.counts["changes between two calls of a node"] += bool(step.value.at_call)

    def _kill(self, machine):
        def restart():
            self._world.network.change(lambda: machine.node or machine.start())

        self._record.say("*", f"{machine.name} is killed between two calls")
        self._record.counts["kills between two calls of a node"] += 1
        self._world.network.change(machine.crash)
        self._world.process.later(RESTART_S, restart)

    def _save_as_rival(self, path):
        """Another machine saves the same file, as in a split farm or for another job."""
        if not writer.is_backup(path.name):
            job = [*self._record.jobs.values()][-1]
            frame = int(path.stem) if path.stem.isdecimal() else None
            picture, content = self._record.new_picture(job, frame, None, RIVAL)
            self._record.say(RIVAL, f"saves {picture} as {path.relative_to(self._root)}")
            self._record.counts["files that two machines save at once"] += 1
            if frame is None:
                save_video(job, picture, content, path)
            else:
                save_staged(path, content, RIVAL, format_id(job.id))
            self._files.check()

    def _on_change(self, call, *paths):
        names = ("a temporary file" if ".part" in str(one) else one.name for one in paths)
        self._record.say(CURRENT.get().node.name, f"  {call} {' to '.join(names)}", is_detail=True)
        self._record.counts["files set aside"] += writer.is_backup(paths[-1].name)
        self._files.check()

    def _set_mark(self, path, place=""):
        """A disk with coarse times keeps no mark."""
        with self._moments.paused(), suppress(FileNotFoundError):
            self._times.stamp(path)
        if not self._drive.is_coarse:
            set_output_mark(path, place)
