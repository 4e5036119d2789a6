"""A studio that people use day after day, with all that happens to machines over the months.

Each day some machines are switched on, somebody submits a job, and in the evening the machines are
switched off in any order, whether they are at work or not. Now and then a disk is full, the disk
for the frames is unplugged, a folder of frames is renamed, a clock is wrong, a job is deleted, or a
machine is set up anew. All this happens in a time lapse: each morning is a day later for the nodes.
"""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from flamenco_p2p.bundled_files import bundled_folder
from tests.integration.network.lab.growth import History
from tests.integration.network.lab.lapsed_clock import SECOND_NS
from tests.integration.network.lab.machine import Machine, NoAnswer
from tests.integration.network.lab.scripted_jobs import stand_in_for_blender, start, submit
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.lab.time_lapse import DAY_S

SCENE = bundled_folder("examples") / "orrery.blend"
RENDER = 'sleep {seconds}; printf "%s" "{name} $1" > "{{outputs}}/$1.frame"'
NEW_MACHINE = "new machine"
FULL_MACHINE = "full machine"
TROUBLE = (
    "new system",
    "renamed folder",
    FULL_MACHINE,
    "full disk",
    NEW_MACHINE,
    "clock",
    "disk",
    "nothing",
)
DISK_BYTES = 16 * 2**30  # as long as it is empty, it needs no memory
WRONG_CLOCKS_S = (-7200, 7200, -3 * DAY_S, 30 * DAY_S)
HOLIDAYS = 35
LONG_DAY_S = 630.0  # nodes clean up after ten minutes
LONG_DAY_EVERY = 60


class Job(NamedTuple):
    """A job that the farm has accepted. `reported`: the frames that it has ever called done."""

    id: str
    name: str
    frames: int
    folder: Path
    reported: set[int]


class Disk:
    """A disk that can be unplugged, with everything on it, and filled up."""

    def __init__(self, place: Path) -> None:
        self.place = place
        self._device = place.with_name(f"{place.name}.device")
        for folder in (self.place, self._device):
            folder.mkdir()
        _run("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", self._device)
        self.is_plugged_in = False

    @contextmanager
    def full(self) -> Iterator[None]:
        """Leave no space on it."""
        for tries_left in reversed(range(10)):
            disk = os.statvfs(self._device)
            used = max(1, disk.f_blocks - disk.f_bfree) * disk.f_frsize  # 0 means no limit
            try:
                _run("mount", "-o", f"remount,size={used}", self._device)
                break
            except subprocess.CalledProcessError:  # a node has just written more
                assert tries_left
        yield
        _run("mount", "-o", f"remount,size={DISK_BYTES}", self._device)

    def plug_in(self) -> None:
        """Mount it."""
        if not self.is_plugged_in:
            _run("mount", "--bind", self._device, self.place)
            self.is_plugged_in = True

    def unplug(self) -> None:
        """Unmount it. Programs that run already keep it."""
        if self.is_plugged_in:
            _run("umount", "--lazy", self.place)
            self.is_plugged_in = False

    def close(self) -> None:
        """Remove it."""
        self.unplug()
        _run("umount", "--lazy", self._device)


class Months:
    """Lets the days pass. `say` gets a line for each event.

    `real_blenders`: whether those that workers start in vain are real; they leave files behind.
    """

    def __init__(
        self, studio: Studio, folder: Path, random: Random, say: Callable[[str], None],
        *, real_blenders: bool = True,
    ) -> None:  # fmt: skip
        self._time = studio.begin_time_lapse()
        self._morning_s = self._time.monotonic()
        self._studio = studio
        self._random = random
        self._say = say
        self._real_blenders = real_blenders
        self._disk = Disk(folder / "frames")
        self._disks = {each.name: Disk(folder / f"{each.name}.disk") for each in studio.machines}
        for machine in studio.machines:
            self._disks[machine.name].plug_in()
            machine.folder = self._disks[machine.name].place / "data"
            temporary = self._disks[machine.name].place / "tmp"
            temporary.mkdir()
            machine.environ |= {"TMPDIR": str(temporary)}
        self._scene = folder / "shot.blend"
        shutil.copy(SCENE, self._scene)
        self.jobs: list[Job] = []
        self.deleted: set[str] = set()
        self._days, self._nodes = 0, len(studio.machines)
        self._ahead = [*TROUBLE]  # the last one comes first

    def close(self) -> None:
        """Remove the disks."""
        for disk in (self._disk, *self._disks.values()):
            disk.close()

    def live(self, days: int) -> None:
        """Let some days pass."""
        for day in range(1, days + 1):
            self._say(f"day {day}")
            self._spend_a_day(is_long=day % LONG_DAY_EVERY == 0)
            self._spend_nights(1)

    def _spend_nights(self, count: int) -> None:
        self._days += 1
        self._morning_s += count * DAY_S
        self._time.skip(int((self._morning_s - self._time.monotonic()) * SECOND_NS))

    # --- a day

    def _spend_a_day(self, *, is_long: bool) -> None:
        if not self._ahead:  # all kinds, in another order each time
            self._ahead = self._random.sample(TROUBLE, len(TROUBLE))
        trouble = self._ahead.pop()
        machines = self._studio.machines
        needs_all = trouble in (NEW_MACHINE, FULL_MACHINE)
        count = len(machines) if needs_all else self._random.randint(2, len(machines))
        present = self._random.sample(machines, count)
        # The first one submits: not a new one, which may not have found the farm yet.
        present.sort(key=lambda each: not (each.folder / "farm.db").exists())
        with self._trouble(trouble, present), ExitStack() as evening:
            for machine in present:
                start(machine, worker=True)
                self._time.sleep(self._random.choice((0, 0, 0.5)))
            artist = present[0]
            self._studio.wait(lambda: artist.cluster().manager, "the farm has a manager", LONG_S)
            # After a short first day it may still be a farm of its own; a job would keep it so.
            self._studio.wait(
                lambda: any(
                    other.cluster().farm_id == artist.cluster().farm_id for other in present[1:]
                ),
                "the artist's machine has met another one",
                LONG_S,
            )
            if self._disk.is_plugged_in:
                self._submit(artist)
            evening.enter_context(self._trouble_at_work(trouble))
            if self.jobs and self._random.random() < 0.3:
                self._delete(artist)
            if is_long:
                self._time.sleep(LONG_DAY_S)
            if trouble == NEW_MACHINE:
                self._finish()
            elif self._random.random() < 0.5:
                self._time.sleep(self._random.uniform(0, 2))
            else:
                self._wait_for_jobs(artist, 10)
            self._note_reports(self._random.choice(present))
            self._random.shuffle(present)
            for machine in present:
                if self._random.random() < 0.3:
                    machine.kill()
                else:
                    machine.stop()
                self._time.sleep(self._random.choice((0, 0, 0.5)))

    @contextmanager
    def _trouble(self, kind: str, present: list[Machine]) -> Iterator[None]:
        """Let something go wrong for a day."""
        victim = self._random.choice(present)
        if kind == "disk":
            self._say("  the disk of the frames is unplugged")
            self._disk.unplug()
        else:
            self._disk.plug_in()
        if kind == "clock":
            wrong = self._random.choice(WRONG_CLOCKS_S)
            self._say(f"  {victim.name}'s clock is wrong: {wrong / 3600:+} h")
            self._time.set_wrong(victim.name, wrong)
        with ExitStack() as full:
            if kind == FULL_MACHINE:
                self._say(f"  the disk of {present[1].name} is full")
                full.enter_context(self._disks[present[1].name].full())
            yield
        self._time.set_wrong(victim.name, 0)
        self._nodes += kind in (NEW_MACHINE, "new system")
        if kind == NEW_MACHINE:
            self._say(f"  {victim.name} is set up anew")
            shutil.rmtree(victim.folder)
        elif kind == "new system":
            self._say(f"  {victim.name} gets a new system, and keeps its data folder")
            victim.system += 1

    @contextmanager
    def _trouble_at_work(self, kind: str) -> Iterator[None]:
        """Let something go wrong once a job is being rendered."""
        with ExitStack() as full:
            if kind == "renamed folder":
                self._rename_folder()
            elif kind == "full disk":
                self._say("  the disk of the frames is full")
                full.enter_context(self._disk.full())
            yield

    def kept(self) -> list[Job]:
        """Return the jobs that nobody has deleted."""
        return [job for job in self.jobs if job.id not in self.deleted]

    def _submit(self, artist: Machine) -> None:
        if not self.jobs and not self._real_blenders:
            stand_in_for_blender(artist, self._scene.parent)
        name, count = f"shot{len(self.jobs) + 1:03}", self._random.randint(1, 4)
        script = RENDER.format(name=name, seconds=round(self._random.uniform(0, 0.05), 2))
        folder = self._disk.place / name
        job = submit(artist, self._scene, folder, script, count)
        self._say(f"  {artist.name} submits {name}, {count} frames")
        self.jobs.append(Job(job, name, count, folder, set()))

    def _rename_folder(self) -> None:
        """Rename the folder of the newest job while it is rendered."""
        job = self.jobs[-1]
        self._time.sleep(self._random.uniform(0, 2))
        with suppress(FileNotFoundError):  # it has no frames yet
            job.folder.rename(_renamed(job.folder))
            self._say(f"  the folder of {job.name} is renamed")

    def _delete(self, person: Machine) -> None:
        job = self._random.choice(self.jobs)
        self._note_reports(person)
        if person.ask("DELETE", f"/api/v3/jobs/{job.id}").status == 204:
            self._say(f"  {person.name} deletes {job.name}")
            self.deleted.add(job.id)

    def _note_reports(self, machine: Machine) -> None:
        """Remember which frames a machine calls done."""
        for job in self.kept():
            if len(job.reported) < job.frames:
                with suppress(NoAnswer):
                    tasks = machine.get(f"/api/v3/jobs/{job.id}/tasks")["tasks"]
                    done = (task["name"] for task in tasks if task["status"] == "completed")
                    job.reported.update(int(name.split()[1]) for name in done)

    def _wait_for_jobs(self, machine: Machine, within_s: float) -> None:
        with suppress(AssertionError):
            self._studio.wait(lambda: not self._unfinished(machine), "all jobs end", within_s)

    def _unfinished(self, machine: Machine) -> list[Any]:
        jobs = machine.get("/api/v3/jobs")["jobs"]
        return [job for job in jobs if job["status"] not in ("completed", "failed", "canceled")]

    # --- the end

    def settle(self) -> None:
        """Switch everything on the next morning, and wait until all work is done."""
        self._disk.plug_in()
        start(*self._studio.machines, worker=True)
        self._finish()

    def _finish(self) -> None:
        """Wait until all work is done, and no machine has the only copy of anything."""
        self._studio.wait_one_farm(within_s=LONG_S)
        first = self._studio.machines[0]
        self._studio.wait(lambda: not self._unfinished(first), "all jobs end", LONG_S)
        self._note_reports(first)
        with suppress(AssertionError):
            self._studio.wait(lambda: not self.missing(), "all frames are delivered", LONG_S)
        assert not self.missing(), f"missing: {self.missing()}\n{self._studio.state_report()}"

    def missing(self) -> dict[str, list[int]]:
        """Return the frames that were called done but are not there, also of deleted jobs."""
        return {job.name: frames for job in self.jobs if (frames := missing_frames(job))}

    def clear_out(self) -> None:
        """Delete all jobs and frames, wait until nothing can need them, and switch all off."""
        first = self._studio.machines[0]
        for job in self.kept():
            assert first.ask("DELETE", f"/api/v3/jobs/{job.id}").status == 204
        self._studio.wait_one_farm()
        assert not self.missing(), "frames outlast their jobs"
        for folder in self._disk.place.iterdir():
            shutil.rmtree(folder)
        for _ in range(2):  # until the bin is emptied, then until its files are deleted
            self._studio.stop()
            self._spend_nights(HOLIDAYS)
            start(*self._studio.machines, worker=True)
            self._time.sleep(LONG_DAY_S)
        self._studio.stop()

    def history(self) -> History:
        """Return how much has happened."""
        return History(self._days, len(self.jobs), len(self._studio.machines), self._nodes)

    def statuses(self) -> dict[str, str]:
        """Return the status of each job that was not deleted."""
        jobs = self._studio.machines[0].get("/api/v3/jobs")["jobs"]
        known = {job["id"]: job["status"] for job in jobs}
        return {job.name: known.get(job.id, "lost") for job in self.kept()}


def missing_frames(job: Job) -> list[int]:
    """Return the reported frames that do not lie in the job's folder as they were rendered.

    Those from before it was renamed lie where it is now.
    """

    def is_there(frame: int) -> bool:
        for folder in (job.folder, _renamed(job.folder)):
            with suppress(OSError):
                return (folder / f"{frame}.frame").read_text() == f"{job.name} {frame}"
        return False

    return [frame for frame in sorted(job.reported) if not is_there(frame)]


def _renamed(folder: Path) -> Path:
    return folder.with_name(f"{folder.name} (old)")


def _run(*argv: object) -> None:
    subprocess.run([*map(str, argv)], check=True)
