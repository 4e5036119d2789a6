"""What people were told about frames is the same after a crash, and with another manager."""

import hashlib

from tests.integration.network.lab.load import PretendedWorker
from tests.integration.network.lab.scripted_jobs import P2P, SCRIPTED, submit
from tests.integration.network.lab.studio import LONG_S
from tests.integration.network.test_artists_away import SCENE
from tests.unit.rules.frames.looks import GOOD, black, garbage, thumbnail

FRAMES = 14


def render(worker, machine, task):
    """Frame 5 is meant to be odd, and frame 11 is black."""
    frame = int(task["name"].split()[1])
    picture = thumbnail({5: garbage(5), 11: black(11)}.get(frame, GOOD))
    content = f"frame {frame}".encode()
    file = {"sha": hashlib.sha256(content).hexdigest(), "size": len(content)}
    assert machine.ask("POST", f"{P2P}/files/{file['sha']}/{file['size']}", content).status == 204
    worker.send_thumbnail(machine, task, frame, picture)
    assert worker.complete(machine, task, files=[{"path": f"{frame:04}.png", **file}])


def test_verdicts_and_other_names_outlast_a_crash_and_their_manager(make_studio, tmp_path):
    studio = make_studio(2)
    anna, bert = studio.machines
    for machine in studio.machines:
        (machine.folder / "job-types").mkdir(parents=True)
        script = SCRIPTED.replace('${frame}`, "misc"', '${frame}`, "blender"')
        (machine.folder / "job-types/scripted.js").write_text(script)
    studio.start()
    studio.wait_voters(2)
    (tmp_path / "frames").mkdir()
    (tmp_path / "frames/0002.png").write_text("painted")
    (events := tmp_path / "events").touch()
    hook = "--event", "task-completed", "--event", "frame-ready"
    anna.run("hooks", "add", "frames", *hook, "--", "sh", "-c", f"cat >> '{events}'")
    job = f"{P2P}/jobs/{submit(anna, SCENE, tmp_path / 'frames', 'true', FRAMES)}"
    node = anna.get(f"{job}/files")["home"]["id"]
    first, second = (PretendedWorker("blender", node=node, can_fetch=True) for _ in range(2))

    def suspicious(machine):
        answer = machine.ask("GET", f"{job}/doubtful-frames")
        return answer.status == 200 and [one["frame"] for one in answer.json()["frames"]]

    def is_renamed():
        outputs = anna.get(f"{job}/outputs")["outputs"]
        names = [one["saved_as"] for one in outputs if "saved_as" in one]
        told = anna.get(f"{job}/files").get("trouble", "")
        return names == ["0002 (farm).png"] and "0002 (farm).png" in told

    first.arrive(anna)
    for _ in range(FRAMES):
        render(first, anna, studio.wait(lambda: first.next_task(anna), "there is a frame"))
    assert suspicious(anna) == [5, 11]
    second.arrive(anna)
    render(second, anna, studio.wait(lambda: second.next_task(anna), "frame 5 is given again"))
    assert suspicious(anna) == [11]
    studio.wait(lambda: anna.get(f"{job}/files")["outputs"]["delivered"] == FRAMES, "delivered")
    studio.wait(is_renamed, "anna tells of the other name")
    studio.wait(lambda: "0003.png" in events.read_text(), "the hook has run")
    assert "0002 (farm).png" in events.read_text()

    manager = studio.manager()
    (other,) = studio.others(manager)
    studio.wait(lambda: thumbnail_bytes(other) == thumbnail_bytes(manager), "they are copied")
    manager.kill()
    assert studio.wait(lambda: studio.manager([other]), "it takes over", LONG_S) is other
    assert suspicious(other) == [11]

    other.kill()
    studio.start()
    studio.wait_one_farm(within_s=LONG_S)
    assert suspicious(anna) == suspicious(bert) == [11]
    studio.wait(is_renamed, "anna still tells of the other name")


def thumbnail_bytes(machine):
    return sum(path.stat().st_size for path in machine.folder.rglob("*.pack"))
