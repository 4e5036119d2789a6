"""`running`, `why`, `attempts` and `errors`: show what the farm knows about problems with jobs."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import click

from flamenco_p2p.cli.farm_requests import (
    AnyJson,
    NoMatch,
    call_farm,
    complete_job,
    farm_options,
    find_job,
    find_task,
    label,
)
from flamenco_p2p.cli.output import ago, duration, print_json, print_line, short_id
from flamenco_p2p.cli.summary import print_if_disconnected, reason_text, state_phrase
from flamenco_p2p.cli.tables import coloured, print_table
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.text import is_or_has
from flamenco_p2p.rules.files.placement import delivery_trouble

_LACKS_PROGRAM: Final = ("no-type", "no-blender", "no-device")


@click.command()
@click.argument("what", metavar="JOB|TASK", shell_complete=complete_job)
@farm_options
def why(*, what: str, as_json: bool) -> None:
    """Explain why a job waits, with a reason for each machine.

    TASK is JOB/NUMBER, JOB/NAME, or an id or its beginning.
    """

    async def request(farm: FarmClient) -> tuple[str, AnyJson, str]:
        try:
            job = await find_job(farm, what)
        except NoMatch:
            task, job = await find_task(farm, what)
            answer = await farm.why_task(task["id"])
            return f"{task['name']} of {label(job)} {is_or_has(answer['status'])}.", answer, ""
        is_done = job["status"] == "completed"
        trouble = delivery_trouble(await farm.job_files(job["id"])) if is_done else ""
        answer = await farm.why_job(job["id"])
        if any(one["code"] in _LACKS_PROGRAM for one in answer["reasons"]):
            with suppress(FarmError):  # an older node
                machines = (await farm.farm_update())["machines"]
                said = " ".join(w["sentence"] for one in answer["reasons"] for w in one["workers"])
                notes = (note for one in machines for note in one["notes"] if note not in said)
                trouble = "\n".join(notes)
        return f"{label(job)} {is_or_has(state_phrase(job))}.", answer, trouble

    first_line, answer, trouble = call_farm(request)
    if as_json:
        print_json(answer)
        return
    print_if_disconnected(call_farm(FarmClient.cluster))
    print_line(first_line)
    first_reason = answer["reasons"][0]["sentence"]
    listed = set()
    for reason in answer["reasons"]:
        print_line(reason_text(reason))
        for worker in reason["workers"]:
            # Several reasons name the machines that work on the job, each in its own words.
            fact = (worker["id"], "" if worker["code"] == "running" else worker["sentence"])
            if fact in listed:
                continue
            listed.add(fact)
            if worker["name"] + worker["sentence"].removeprefix("It") not in first_reason:
                print_line(f"  {worker['name']}: {worker['sentence']}")
    for line in trouble.splitlines():
        print_line(line)


@click.command()
@farm_options
def running(*, as_json: bool) -> None:
    """List what each machine works on, what seems stuck first.

    `flamenco-p2p requeue --elsewhere --task TASK` gives a task to another machine.
    """
    tasks = call_farm(FarmClient.running)
    if as_json:
        print_json({"tasks": tasks})
        return
    rows = [
        (
            one["worker_name"],
            f"{one['job_name']}/{one['name']}",
            duration(one["ran_s"]),
            duration(one["usual_s"]) if "usual_s" in one else "",
            duration(one["silent_s"]),
            one.get("stuck", ""),
        )
        for one in tasks
    ]
    columns = ("machine", "works on", "time", "usual", "silent", "")
    print_table(columns, rows, "Nothing is running.")


@click.command()
@click.argument("task", shell_complete=complete_job)
@farm_options
def attempts(*, task: str, as_json: bool) -> None:
    """List all attempts at TASK, with machine, time and outcome.

    `flamenco-p2p log TASK --attempt N` shows the log of one attempt.
    """
    task_data, _ = call_farm(find_task, task)
    tries = call_farm(FarmClient.task_attempts, task_data["id"])
    if as_json:
        print_json({"task_id": task_data["id"], "attempts": tries})
        return
    print_line(f"{task_data['name']}, {task_data['status']}.")
    rows = [
        (
            str(number),
            one["worker"]["name"],
            coloured(one["outcome"]),
            duration(one["seconds"]),
            ago(one["started"]),
            one["message"],
        )
        for number, one in enumerate(tries, start=1)
    ]
    columns = ("no", "machine", "outcome", "took", "started", "message")
    print_table(columns, rows, "There are no attempts yet.")


@click.command()
@click.argument("job", shell_complete=complete_job)
@farm_options
def errors(*, job: str, as_json: bool) -> None:
    """List the errors of JOB, causes first."""
    job_data = call_farm(find_job, job)
    answer = call_farm(FarmClient.job_errors, job_data["id"])
    if as_json:
        print_json(answer)
        return
    if not answer["errors"]:
        remarks = call_farm(FarmClient.job_details, job_data["id"]).get("remarks", ())
        but = ", but remarks:" if remarks else "."
        print_line(f"There are no errors in {label(job_data)}{but}")
        for remark in remarks:
            print_line(f"  {remark}")
    for error in answer["errors"]:
        workers = ", ".join(f"{one['name']} ({one['count']})" for one in error["workers"])
        times = "Once" if error["count"] == 1 else f"{error['count']} times"
        text = error.get("failure") or error.get("text") or error["example"]["message"]
        print_line(text or "No message.")
        print_line(f"  {times} on {workers}; last {ago(error['last'])}")
        if repair := error.get("repair"):
            print_line(f"  {repair['label']}: flamenco-p2p repair {short_id(job_data['id'])}")
        elif "remedy" in error:
            print_line(f"  {error['remedy']}")
        print_line(f"  flamenco-p2p attempts {error['example']['task_id']}")


# --- `flamenco-p2p journal`: shows who did what in the farm, and when.


@click.command()
@click.argument("job", required=False, shell_complete=complete_job)
@click.option(
    "--who", metavar="TEXT", help="Show only users and machines with this text in their name."
)
@click.option(
    "--topic", type=click.Choice(("jobs", "machines", "settings")), help="Show only this topic."
)
@click.option("--search", metavar="TEXT", help="Show only entries with this text.")
@click.option(
    "--since", metavar="TIME", help="Show only entries since TIME, such as 2026-02-03T16:40."
)
@click.option("--until", metavar="TIME", help="Show only entries until TIME.")
@click.option("--limit", type=click.IntRange(1, 10_000), default=50, show_default=True)
@farm_options
def journal(*, job: str | None, as_json: bool, **filters: str | int | None) -> None:
    """Show who did what in the farm, newest first; or only in JOB."""
    query = {name: value for name, value in filters.items() if value is not None}
    if job is not None:
        query["about"] = call_farm(find_job, job)["id"]
    entries = call_farm(FarmClient.journal, query)
    if as_json:
        print_json({"lines": entries})
        return
    rows = [(ago(line["time"]), line["who"], line["what"]) for line in entries]
    print_table(("when", "who", "what"), rows, "There are no entries.")
