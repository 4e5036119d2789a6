"""A farm of three renders one job while everything happens to it that a lock brings."""

import json
from pathlib import Path

from tests.integration.network.__main__ import print_now
from tests.integration.network.lab import scripted_jobs
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.namespaces import run
from tests.integration.network.lab.studio import LONG_S, Studio

FRAMES = 400
ACCESS = "/api/p2p/v1/access"
SCRIPT = 'test -e "{hurry}" || sleep 2; mkdir -p "{{outputs}}"; echo $1 > "{{outputs}}/$1.txt"'
NO_WAY_IN = """table inet router { chain in { type filter hook input priority 0;
    iifname "eth0" tcp flags & (syn | ack) == syn drop; }; }"""


def play(folder: Path) -> None:
    """Fail if a frame is lost, or somebody is locked out or in."""
    with Studio(folder, 5) as studio:
        anna, bert, carl, dora, emil = studio.machines
        scripted_jobs.start(anna, bert, carl, worker=True)
        studio.wait_one_farm([anna, bert, carl])
        scene, output, hurry = (folder / name for name in ("scene.blend", "frames", "hurry"))
        scene.write_bytes((Path(__file__).parents[3] / "examples/orrery.blend").read_bytes())
        job = scripted_jobs.submit(anna, scene, output, SCRIPT.format(hurry=hurry), FRAMES)
        studio.wait(lambda: [*output.rglob("*.txt")], "the first frame is delivered")

        before = anna.cluster()
        say(bert, "lock", "--yes")
        studio.wait_one_farm([anna, bert, carl])
        print_now(f"Terms before and after the lock: {before.term}, {anna.cluster().term}")
        link = say(anna, "links", "add", "Emil", "--role", "submit").split()[0]
        say(emil, "jobs", "--manager", link)

        scripted_jobs.start(dora, worker=True)
        studio.wait(lambda: carl.get(ACCESS)["requests"], "dora asks to join")
        say(carl, "access")
        say(carl, "admit", "dora", "--yes")
        studio.wait_one_farm([anna, bert, carl, dora])

        removed = studio.manager([anna, bert, carl, dora])
        removed = bert if removed is anna else removed
        say(anna, "remove", removed.name, "--yes")
        second, third = (one for one in (bert, carl, dora) if one is not removed)
        inside = [anna, second, third]
        studio.wait_one_farm(inside)
        studio.wait(lambda: "was removed" in removed.run("nodes"), "it knows that it is out")

        studio.lan.isolate(third.number)
        studio.wait_one_farm([third])
        say(third, "links", "revoke", "Emil")
        studio.lan.heal()
        studio.wait_one_farm(inside)
        assert anna.get(ACCESS)["links"] == []

        join_from_outside(studio, emil, through=second)
        studio.stop()
        for machine in (*inside, removed):
            machine.start(worker=True)
        emil.start("--no-discovery", worker=True)
        studio.wait_one_farm([*inside, emil])
        assert emil.name not in anna.cluster().voters

        hurry.touch()
        studio.wait(lambda: len([*output.rglob("*.txt")]) == FRAMES, "all are delivered", LONG_S)
        assert all(path.read_text().strip() == path.stem for path in output.rglob("*.txt"))
        studio.wait(lambda: anna.get(f"/api/v3/jobs/{job}")["status"] == "completed", "it is done")
        tasks = anna.get(f"/api/v3/jobs/{job}/tasks")["tasks"]
        by_emil = sum((task.get("worker") or {}).get("name") == "emil" for task in tasks)
        print_now(f"All {FRAMES} frames are delivered; {by_emil} came from outside.")

        say(removed, "join", json.loads(anna.run("invite", "--json"))["code"])
        studio.wait_one_farm()
        say(anna, "journal")
        for machine in studio.others(anna):
            machine.kill()
        studio.wait_one_farm([anna])
        say(anna, "unlock", "--yes")
        for machine in studio.machines:
            assert "Traceback" not in machine.log.read_text(), machine.log_tail(200)


def join_from_outside(studio: Studio, machine: Machine, through: Machine) -> None:
    """Let a machine join that reaches only one other, and accepts no connections."""
    for other in studio.others(machine, through):
        studio.lan.cut(machine.number, other.number)
    namespace = studio.lan.namespaces[machine.number]
    run("ip", "netns", "exec", namespace, "nft", "-f", "-", stdin=NO_WAY_IN)
    machine.start("--no-discovery", worker=True)
    studio.wait_one_farm([machine])
    code = say(through, "invite", "--outside").split()[2]
    say(machine, "join", code, f"{through.address}:{PORT}")


def say(machine: Machine, *words: str) -> str:
    """Run a command, and print it with its output."""
    print_now(f"{machine.name}$ flamenco-p2p {' '.join(words)}")
    print_now(output := machine.run(*words))
    return output
