"""Measures the farm's page in a browser, on a large farm with many events.

It measures the time to open the page, to react to clicks and keys, and to show a change, and the
memory of the page over time. Completed jobs are requeued, so that the load stays the same.
"""

import argparse
import asyncio
import shutil
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import Any, Final

from playwright.async_api import CDPSession, Page, async_playwright
from rich.console import Console

from tests.bench.callers import PretendedWorker, Submitter
from tests.bench.figures import Figure, from_times, show
from tests.bench.own_node import OwnNode

WIDTH: Final = 130
FLAGS: Final = ("--no-sandbox", "--disable-dev-shm-usage", "--disable-gpu")
PATIENCE_MS: Final = 180_000
SEEN: Final = 20  # jobs that are submitted while the page is open
LOOKED_AT: Final = 90  # priority of the job that the page shows, so that its tasks run first

# When the frame after the next begins, the next one has been shown.
_UNTIL_SHOWN = """act => new Promise(done => {
    const begin = performance.now();
    act();
    requestAnimationFrame(() => requestAnimationFrame(() => done(performance.now() - begin)));
})"""
_SEEN = """name => new Promise(done => {
    const look = () => [...document.querySelectorAll('list-box strong')].some(
        row => row.textContent === name) ? done(Date.now()) : requestAnimationFrame(look);
    look();
})"""
_ACTIONS: Final = {
    **{f"tab {tab}": f"document.querySelector('.tabs a:nth-child({nth})').click()"
       for tab, nth in (("Tasks", 2), ("Times", 4), ("Frames", 1))},
    "a frame": "document.querySelector('frame-strip canvas').dispatchEvent("
    "new KeyboardEvent('keydown', {key: 'ArrowRight', bubbles: true}))",
    "the next job": "document.querySelector('list-box').dispatchEvent("
    "new KeyboardEvent('keydown', {key: 'ArrowDown'}))",
    "back": "document.querySelector('list-box').dispatchEvent("
    "new KeyboardEvent('keydown', {key: 'ArrowUp'}))",
    "a search": "(s => { s.value = s.value ? '' : 'bench'; s.dispatchEvent(new Event('input')); })"
    "(document.querySelector('input[type=search]'))",
    "farm, machines": "document.body.dispatchEvent(new KeyboardEvent('keydown', "
    "{key: location.pathname == '/' ? 'm' : 'f', bubbles: true}))",
}  # fmt: skip


_TABLE_ACTIONS: Final = {
    "sort by the next column": "(all => all[window.at = ((window.at ?? 0) + 1) % all.length]"
    ".click())([...document.querySelectorAll('job-table-head .table-row button')])",
    "search": _ACTIONS["a search"],
    "scroll by a screen": "document.querySelector('list-box').scrollTop += 700",
}


async def fill(submitter: Submitter, jobs: int, tasks: int) -> str:
    """Submit a large job with 60 % of the tasks, and others; return the id of the large one."""
    large = await submitter.frames(tasks * 6 // 10, priority=LOOKED_AT)
    for _ in range(jobs - 1):
        await submitter.frames(tasks * 4 // 10 // (jobs - 1))
    return large


async def work(worker: PretendedWorker, every_s: float, done: Counter[str]) -> None:
    """Complete a task every `every_s` seconds until cancelled, and count them."""
    due = time.perf_counter()
    while True:
        try:
            task = await worker.wait_for_task()
            due = max(due + every_s, time.perf_counter())
            await asyncio.sleep(due - time.perf_counter())
            await worker.complete(task)
            done["tasks"] += 1
        except ConnectionError:  # without a manager for a moment; the task is assigned again
            await asyncio.sleep(1)


async def keep_requeueing(submitter: Submitter, job: str) -> None:
    """Requeue a job whenever it is completed, until cancelled."""
    while True:
        if (await submitter.get(f"/api/v3/jobs/{job}"))["status"] == "completed":
            await submitter.requeue(job)
        await asyncio.sleep(5)


async def changes(page: Page, submitter: Submitter, url: str) -> Figure:
    """Measure the time from a job's acknowledgement until the page lists it."""
    await page.goto(f"{url}/jobs?q=seen")
    settings = {"message": "bench", "sleep_duration_seconds": 0, "sleep_repeats": 1}
    delays = []
    for number in range(SEEN):
        name = f"seen {number}"
        async with asyncio.TaskGroup() as group:
            listed = group.create_task(page.evaluate(_SEEN, name))
            await submitter.submit("echo-sleep-test", settings, name=name, priority=1)
            there_s = time.time()  # the same clock as the browser's
        delays.append(max(0.0, listed.result() / 1000 - there_s))
    return from_times("a new job is seen", delays, goal="200 ms")


async def look(page: Page, url: str, frames: int, setting: str) -> list[Figure]:
    """Measure opening the page at a job with `frames` frames, and using it."""
    loads, wholes = [], []
    for _ in range(5):
        began = time.perf_counter()
        await page.goto(url)
        await page.locator("frame-strip canvas").wait_for()
        await page.locator("list-box .line").first.wait_for()
        loads.append(time.perf_counter() - began)
        await page.locator(f"frame-strip canvas[aria-valuemax='{frames}']").wait_for()
        wholes.append(time.perf_counter() - began)
    results = [
        from_times("open the page at a job", loads, setting=setting, goal="1 s"),
        from_times(f"· until all its {frames:,} frames are there", wholes),
    ]
    for what, action in _ACTIONS.items():
        times = [await page.evaluate(f"({_UNTIL_SHOWN})(() => {{ {action} }})") for _ in range(9)]
        results.append(from_times(f"· {what}", [ms / 1000 for ms in times], goal="100 ms"))
    return results


async def use_table(page: Page, url: str, jobs: int) -> list[Figure]:
    """Measure the table of all jobs: opening, sorting, searching and scrolling it."""
    opened = []
    for _ in range(5):
        began = time.perf_counter()
        await page.goto(f"{url}/jobs")
        await page.locator(f"list-box .line[aria-setsize='{jobs}']").first.wait_for()
        opened.append(time.perf_counter() - began)
    results = [from_times(f"open the table with {jobs:,} jobs", opened)]
    for what, action in _TABLE_ACTIONS.items():
        times = [await page.evaluate(f"({_UNTIL_SHOWN})(() => {{ {action} }})") for _ in range(15)]
        results.append(from_times(f"· {what}", [ms / 1000 for ms in times], goal="100 ms"))
    return results


async def stay(page: Page, url: str, minutes: int, console: Console) -> list[Figure]:
    """Measure the memory of the open page every minute."""
    devtools = await page.context.new_cdp_session(page)
    await devtools.send("Performance.enable", {"timeDomain": "threadTicks"})
    results = []
    await page.goto(url)
    begin, spent = time.perf_counter(), await _metric(devtools, "TaskDuration")
    for minute in range(minutes + 1):
        await devtools.send("HeapProfiler.collectGarbage")
        size = await _metric(devtools, "JSHeapUsedSize") / 2**20
        nodes = await _metric(devtools, "Nodes")
        results.append(Figure(what=f"· memory after {minute} min", unit="MiB", value=size))
        results.append(Figure(what="· nodes of the document", unit="", value=nodes))
        console.print(f"{minute} min: {size:.1f} MiB, {nodes:,.0f} nodes")
        if minute < minutes:
            await asyncio.sleep(60)
    busy = (await _metric(devtools, "TaskDuration") - spent) / (time.perf_counter() - begin)
    return [
        *results,
        Figure(what="· processor, while nobody does anything", unit="%", value=100 * busy),
    ]


async def _metric(devtools: CDPSession, name: str) -> float:
    metrics: list[dict[str, Any]] = (await devtools.send("Performance.getMetrics"))["metrics"]
    return float(next(each["value"] for each in metrics if each["name"] == name))


async def measure(chosen: argparse.Namespace, console: Console) -> list[Figure]:
    """Create the farm, start its workers, and measure the page."""
    setting = f"{chosen.jobs:,} jobs, {chosen.tasks:,} tasks, {chosen.workers} workers"
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-page-") as folder:
        node = OwnNode(Path(folder))
        await node.start()
        submitter, requeuer = Submitter(node.url), Submitter(node.url)
        workers = [PretendedWorker(node.url, f"machine {n}") for n in range(chosen.workers)]
        try:
            console.print(f"Creating {setting} …")
            job = await fill(submitter, chosen.jobs, chosen.tasks)
            for worker in workers:
                await worker.arrive()
            every_s = 2 * chosen.workers / chosen.events  # each task is given out, and ends
            console.print(f"{chosen.events:g} events a second, for {chosen.minutes} min …")
            done, began = Counter[str](), time.perf_counter()
            async with asyncio.TaskGroup() as group, async_playwright() as playwright:
                tasks = [group.create_task(work(worker, every_s, done)) for worker in workers]
                tasks.append(group.create_task(keep_requeueing(requeuer, job)))
                program = shutil.which("chromium-headless-shell")
                browser = await playwright.chromium.launch(executable_path=program, args=FLAGS)
                page = await browser.new_page(viewport={"width": 1440, "height": 900})
                page.set_default_timeout(PATIENCE_MS)
                page.on("pageerror", lambda error: console.print(f"The page has an error: {error}"))
                url = f"{node.url}/jobs/{job}"
                results = [await changes(page, submitter, node.url)]
                results += await look(page, url, chosen.tasks * 6 // 10, setting)
                results += await use_table(page, node.url, chosen.jobs + SEEN)
                show(results, console)
                results = await stay(page, url, chosen.minutes, console)
                rate = 2 * done["tasks"] / (time.perf_counter() - began)
                await browser.close()
                for hand in tasks:
                    hand.cancel()
            return [*results, Figure(what="· events of tasks", unit="/s", value=rate)]
        finally:
            submitter.close()
            requeuer.close()
            for worker in workers:
                worker.close()
            await node.stop()


def main() -> None:
    """Read the arguments, measure, and print the results."""
    parser = argparse.ArgumentParser(prog="python -m tests.bench.page", description=__doc__)
    parser.add_argument("--jobs", type=int, default=200)
    parser.add_argument("--tasks", type=int, default=100_000)
    parser.add_argument("--workers", type=int, default=100)
    parser.add_argument("--events", type=float, default=500, help="events per second")
    parser.add_argument("--minutes", type=int, default=2)
    chosen = parser.parse_args()
    console = Console(width=WIDTH)
    show(asyncio.run(measure(chosen, console)), console)


if __name__ == "__main__":
    main()
