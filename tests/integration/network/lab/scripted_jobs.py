"""Jobs with files that real workers render in no time, by a shell script for each frame."""

from pathlib import Path
from uuid import uuid4

from tests.integration.network.lab.machine import Machine

P2P = "/api/p2p/v1"
SCRIPTED = """
const JOB_TYPE = {
  label: "Scripted",
  settings: [{ key: "script", type: "string", required: true },
             { key: "count", type: "int32", required: true },
             { key: "then", type: "string" }],
};

function compileJob(job) {
  const last = author.Task("last", "misc");
  for (let frame = 1; frame <= job.settings.count; frame++) {
    const task = author.Task(`frame ${frame}`, "misc");
    const args = ["-c", job.settings.script, "sh", String(frame)];
    task.addCommand(author.Command("exec", { exe: "sh", args }));
    job.addTask(task);
    last.addDependency(task);
  }
  if (!job.settings.then) return;
  last.addCommand(author.Command("exec", { exe: "sh", args: ["-c", job.settings.then] }));
  job.addTask(last);
}
"""


def start(*machines: Machine, worker: bool) -> None:
    """Start machines with the job type `scripted`."""
    for machine in machines:
        (machine.folder / "job-types").mkdir(parents=True, exist_ok=True)
        (machine.folder / "job-types/scripted.js").write_text(SCRIPTED)
        machine.start(worker=worker)


def stand_in_for_blender(machine: Machine, folder: Path) -> None:
    """Let the farm's Blender be a program in `folder` that only waits.

    A worker starts one for each job that is submitted at its machine; scripts never use it.
    """
    program = folder / "waiting-blender"
    program.write_text("#!/bin/sh\nexec cat >/dev/null\n")
    program.chmod(0o755)
    variable = {"values": [{"platform": "all", "value": str(program)}]}
    answer = machine.ask("PATCH", f"{P2P}/settings", {"variables.blender": variable})
    assert answer.status == 204, answer.body


def submit(
    machine: Machine, scene: Path, output: Path, script: str, frames: int, then: str = ""
) -> str:
    """Submit a scene from the artist's machine; return the job's id.

    `script`: for `sh`, with the number of the frame as `$1`. `then`: runs after all frames.
    """
    settings = {"script": script, "count": frames} | ({"then": then} if then else {})
    job = {"name": "frames", "type": "scripted", "settings": settings}
    body = {
        "blendfile": str(scene), "way": "peer", "output": str(output),
        "job": job | {"submitter_platform": "linux"},
    }  # fmt: skip
    token = (machine.folder / "token").read_text().strip()
    known = {"Authorization": f"Bearer {token}"}
    key = str(uuid4())
    begun = machine.ask("POST", f"{P2P}/submissions", body, known | {"Idempotency-Key": key})
    assert begun.status == 202, begun.body
    while True:
        headers = known | ({} if machine.time_lapse else {"Prefer": "wait=1"})
        submission = machine.ask("GET", f"{P2P}/submissions/{key}", headers=headers).json()
        if submission["state"] in ("done", "failed"):
            break
        if machine.time_lapse:
            machine.time_lapse.sleep(0.25)
    assert submission["state"] == "done", submission
    return str(submission["job_id"])
