"""What the farm says about frames on which both of its parts have worked."""

import re
from collections.abc import Callable
from functools import partial
from pathlib import Path

from PIL import Image

from tests.integration.network.lab.scripted_jobs import stand_in_for_blender, start, submit
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.test_artists_away import SCENE

RENDER = """touch "$GATES/begun $1"
while ! [ -e "$GATES/end $1" ]; do sleep 0.05; done
echo "$GATES $1" | tee "{outputs}/$1.frame"
"""


def split_during_two_frames(
    make_studio: Callable[..., Studio], tmp_path: Path, script: str = RENDER, then: str = ""
) -> tuple[Studio, str, Path, Path]:
    """Return the studio, the job, and the folders in which anna and bert are told to end frames."""
    studio = make_studio(2)
    anna, bert = studio.machines
    hers, his = tmp_path / "hers", tmp_path / "his"
    for machine, gates in ((anna, hers), (bert, his)):
        gates.mkdir()
        machine.environ = {"GATES": str(gates)}
    start(anna, worker=True)
    studio.wait_one_farm([anna])
    stand_in_for_blender(anna, tmp_path)
    anna.run("settings", "worker_timeout", "15s")
    job = submit(anna, SCENE, tmp_path / "frames", script, 2, then)
    studio.wait((hers / "begun 1").exists, "anna renders", LONG_S)
    start(bert, worker=True)
    studio.wait((his / "begun 2").exists, "bert renders", LONG_S)
    studio.wait_voters(2)

    studio.lan.isolate(bert.number)
    return studio, job, hers, his


def let_bert_finish(studio: Studio, job: str, his: Path) -> None:
    bert = studio.machines[1]
    for frame in (1, 2):
        (his / f"end {frame}").touch()
    path = f"/api/v3/jobs/{job}"
    studio.wait(lambda: bert.get(path)["status"] == "completed", "bert has done all", LONG_S)


def test_after_a_split_nothing_is_running_replaced_or_credited_wrongly(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio, job, hers, his = split_during_two_frames(make_studio, tmp_path)
    anna = studio.machines[0]
    let_bert_finish(studio, job, his)
    (hers / "end 1").touch()
    studio.wait((tmp_path / "frames/1.frame").exists, "anna's frame is delivered", LONG_S)
    studio.wait((hers / "begun 2").exists, "anna repeats bert's frame", LONG_S)
    studio.lan.heal()
    studio.wait((tmp_path / "frames/2.frame").exists, "bert's frame is delivered", LONG_S)

    assert "replaced" not in anna.run("files", job)
    assert "another attempt" not in anna.run("files", job)
    assert re.search(r"frame 1 .* anna", anna.run("tasks", job)), "hers is in the folder"
    assert re.search(r"frame 2 .* bert", anna.run("tasks", job))
    assert "repeated" in anna.get(f"/api/p2p/v1/jobs/{job}/machine-time")["uses"]
    studio.wait(lambda: "running" not in anna.run("attempts", f"{job}/2"), "her attempt has ended")
    log = partial(anna.run, "log", f"{job}/2", "--attempt")
    studio.wait(lambda: f"{his} 2" in log("1"), "his lines are those of his attempt")
    assert f"{his} 2" not in log("2")


def test_a_use_that_was_set_during_a_split_is_known_afterwards(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio, *_ = split_during_two_frames(make_studio, tmp_path)
    for machine in studio.machines:
        studio.wait(lambda one=machine: "not responding" in one.run("workers"), "split", LONG_S)
        machine.run("use", machine.name, "never")
    studio.lan.heal()
    studio.wait_voters(2)
    workers = partial(studio.machines[0].run, "workers")
    studio.wait(lambda: workers().count("set to never render") == 2, "both are known")


def test_frames_that_outlast_a_split_go_on(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    script = 'echo $1 >> "$GATES/runs"\n' + RENDER
    studio, job, hers, his = split_during_two_frames(make_studio, tmp_path, script)
    anna, bert = studio.machines
    studio.wait(lambda: "handed-back" in anna.run("attempts", f"{job}/2"), "he is given up", LONG_S)
    studio.wait(lambda: "handed-back" in bert.run("attempts", f"{job}/1"), "she, too", LONG_S)
    studio.lan.heal()
    studio.wait_voters(2)
    for frame in (1, 2):
        studio.wait(lambda no=frame: "running" in anna.run("attempts", f"{job}/{no}"), "it runs")

    (hers / "end 1").touch()
    (his / "end 2").touch()
    path = f"/api/v3/jobs/{job}"
    studio.wait(lambda: anna.get(path)["status"] == "completed", "both frames are done", LONG_S)
    assert [(one / "runs").read_text() for one in (hers, his)] == ["1\n", "2\n"]
    assert "handed-back" not in anna.run("attempts", f"{job}/1") + anna.run("attempts", f"{job}/2")


def test_a_frame_that_was_rendered_twice_needs_only_one_of_its_machines(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    script = RENDER + 'cd "{outputs}"; cp "$GATES/own.png" $1.png; echo "$GATES" > $1.mp4'
    then = 'cp "{outputs}/1.png" "$GATES"'
    studio, job, hers, his = split_during_two_frames(make_studio, tmp_path, script, then)
    anna, bert = studio.machines
    for gates, colour in ((hers, "red"), (his, "blue")):
        Image.new("RGB", (4, 4), colour).save(gates / "own.png")
    let_bert_finish(studio, job, his)
    for frame in (1, 2):
        (hers / f"end {frame}").touch()
    path = f"/api/v3/jobs/{job}"
    studio.wait(lambda: anna.get(path)["status"] == "completed", "anna has done all", LONG_S)
    studio.wait((tmp_path / "frames/2.png").exists, "her frames are delivered", LONG_S)
    studio.lan.heal()
    attempts = partial(anna.run, "attempts", f"{job}/1")
    studio.wait(lambda: re.search(r"bert +completed", attempts()), "merged", LONG_S)
    assert re.search(r"anna +completed", attempts())
    studio.wait_voters(2)
    own = (hers / "own.png").read_bytes()
    bert.run("fetch", job, str(tmp_path / "his copy"))
    assert (tmp_path / "his copy/1.png").read_bytes() == own, "he has a picture of his own, too"
    for listed in bert.get(f"{path}/tasks")["tasks"][:2]:
        details = bert.get(f"/api/v3/tasks/{listed['id']}")
        assert listed["worker"]["name"] == details["worker"]["name"] == "anna"
    bert.stop()

    anna.run("fetch", job, str(tmp_path / "fetched"))
    assert (tmp_path / "fetched/1.png").read_bytes() == own
    task = anna.get(f"/api/p2p/v1/jobs/{job}/outputs")["outputs"][0]["task_id"]
    (picture,) = anna.get(f"/api/p2p/v1/tasks/{task}/pictures")["pictures"]
    assert anna.ask("GET", picture["url"]).body.decode() == f"{hers}\n"
    (hers / "1.png").unlink()
    anna.run("requeue", "--task", f"{job}/last")
    studio.wait((hers / "1.png").exists, "the last task has her frame")


def test_a_machine_whose_own_picture_has_lost_is_not_listed_with_a_copy(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio, job, hers, his = split_during_two_frames(make_studio, tmp_path)
    anna = studio.machines[0]
    (hers / "end 1").touch()
    studio.wait((tmp_path / "frames/1.frame").exists, "anna's frame is delivered", LONG_S)
    let_bert_finish(studio, job, his)
    studio.lan.heal()
    studio.wait((tmp_path / "frames/2.frame").exists, "bert's frame is delivered", LONG_S)

    def frames_on_bert() -> list[str]:
        return re.findall(r"(?m)^(\d)\.frame .*bert", anna.run("files", job))

    studio.wait(lambda: frames_on_bert() == ["2"], "bert has only frame 2", LONG_S)
    assert re.search(r"frame 1 .* anna", anna.run("tasks", job))


def test_frames_that_lack_the_overrides_of_the_other_part_are_rendered_again(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio, job, hers, his = split_during_two_frames(make_studio, tmp_path)
    anna, path = studio.machines[0], f"/api/v3/jobs/{job}"
    studio.wait(lambda: "not responding" in anna.run("workers"), "bert is missed")
    assert "Not responding: bert." in anna.run("override", job, "samples=8")
    let_bert_finish(studio, job, his)
    for frame in (1, 2):
        (his / f"end {frame}").unlink()
        (hers / f"end {frame}").touch()
    studio.wait(lambda: anna.get(path)["status"] == "completed", "anna has done all", LONG_S)
    for frame in (1, 2):
        (hers / f"end {frame}").unlink()
    studio.lan.heal()
    studio.wait(lambda: "lacked the latest changes" in anna.run("jobs", job), "requeued")
    assert anna.get(path)["status"] != "completed"

    for frame in (1, 2):
        (hers / f"end {frame}").touch()
        (his / f"end {frame}").touch()

    def delivered() -> list[str]:
        return re.findall(r"(?m)^(\d)\.frame .* delivered +(?:anna|bert)", anna.run("files", job))

    studio.wait(lambda: delivered() == ["1", "2"], "the folder has the frames that count", LONG_S)


def test_a_job_that_was_canceled_in_one_part_withholds_the_frames_of_the_other(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio, job, _, his = split_during_two_frames(make_studio, tmp_path)
    anna, good = studio.machines[0], tmp_path / "frames/2.frame"
    studio.wait(lambda: "not responding" in anna.run("workers"), "bert is missed")
    anna.run("cancel", job)
    good.parent.mkdir(exist_ok=True)
    good.write_text("good")
    let_bert_finish(studio, job, his)
    studio.lan.heal()
    studio.wait(lambda: re.search(r"2\.frame .* withheld", anna.run("files", job)), "kept", LONG_S)
    assert (anna.get(f"/api/v3/jobs/{job}")["status"], good.read_text()) == ("canceled", "good")
    assert "not all of its results" not in anna.run("fetch", job, str(tmp_path / "fetched"))

    anna.run("requeue", job)
    studio.wait((tmp_path / "frames/2 (farm).frame").exists, "it is delivered", LONG_S)


def test_a_frame_that_was_rendered_twice_keeps_its_other_name(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio, job, hers, his = split_during_two_frames(make_studio, tmp_path)
    anna = studio.machines[0]
    (tmp_path / "frames").mkdir(exist_ok=True)
    (tmp_path / "frames/1.frame").write_text("painted")
    let_bert_finish(studio, job, his)
    (hers / "end 1").touch()
    studio.wait((tmp_path / "frames/1 (farm).frame").exists, "anna's frame is delivered", LONG_S)
    studio.lan.heal()
    studio.wait((tmp_path / "frames/2.frame").exists, "bert's frame is delivered", LONG_S)

    assert re.search(r"(?m)^1 \(farm\)\.frame .* delivered", anna.run("files", job))
