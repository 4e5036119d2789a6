"""Measures how long the add-on blocks the main thread; runs inside a Blender with a window.

It times all calls from Blender, and the creation of a job type's settings, and prints the results
when Blender quits. Time that Blender needs for saving or opening windows, and Python's garbage
collection, is excluded. On a busy machine any call may take long; therefore it also prints the
processor time, and the longest call that the system did not interrupt, which shows waits for locks
or disks.
"""

import atexit
import functools
import gc
import resource
import sys
import threading
import time

import bpy
from flamenco_p2p_addon.ui import (
    checks,
    job_settings,
    saved_file,
    shown_frames,
    submitting,
    timer,
    widgets,
)

CALLED = ("draw", "poll", "invoke", "execute", "modal", "description")
BLENDERS_OWN = ("submitting.save", "shown_frames._show_image")

times: dict[str, list[tuple[float, float, bool]]] = {}
running: list[list[float]] = []  # for each running call, the excluded time


def times_put_off():
    """Return how often the system has interrupted this thread."""
    return resource.getrusage(resource.RUSAGE_THREAD).ru_nivcsw


def timed(name, function):
    """Return the function with a timer."""

    @functools.wraps(function)
    def call(*arguments, **named):
        running.append([0.0, 0.0])
        put_off = times_put_off()
        began, busy = time.perf_counter(), time.thread_time()
        try:
            return function(*arguments, **named)
        finally:
            took = time.perf_counter() - began, time.thread_time() - busy
            inner = running.pop()
            if name in BLENDERS_OWN:
                if running:
                    running[-1] = [a + b for a, b in zip(running[-1], took, strict=True)]
            else:
                own = took[0] - inner[0], took[1] - inner[1], times_put_off() > put_off
                times.setdefault(name, []).append(own)
                if running:
                    running[-1] = [a + b for a, b in zip(running[-1], inner, strict=True)]

    return call


def method(name, function):
    """Return a method with a timer; Blender checks the number of parameters."""
    call = timed(name, function)
    return {
        1: lambda one: call(one),
        2: lambda one, two: call(one, two),
        3: lambda one, two, three: call(one, two, three),
    }[function.__code__.co_argcount]


def time_everything():
    """Add timers to all functions."""
    for name in dir(bpy.types):
        if "FLAMENCO_P2P" in name:
            one = getattr(bpy.types, name)
            for called in CALLED:
                found = vars(one).get(called)
                if isinstance(found, classmethod):
                    setattr(one, called, classmethod(method(f"{name}.{called}", found.__func__)))
                elif found is not None:
                    setattr(one, called, method(f"{name}.{called}", found))
    for module, name in (
        (timer, "_update"),
        (job_settings, "apply_job_type"),
        (submitting, "save"),
        (shown_frames, "_show_image"),
        (widgets, "set_picture"),
        (job_settings, "update_shown"),
        (checks.checks, "run_slice"),
        (saved_file.saved_file, "update"),
        (timer, "show_message"),
        (timer, "_redraw"),
    ):
        called = f"{getattr(module, '__name__', type(module).__name__).split('.')[-1]}.{name}"
        setattr(module, name, timed(called, getattr(module, name)))


def exclude_garbage_collection(phase, _):
    """Exclude Python's garbage collection, which may run at any time."""
    if threading.current_thread() is not threading.main_thread() or not running:
        return
    now = time.perf_counter(), time.thread_time()
    sign = -1 if phase == "start" else 1
    running[-1] = [a + sign * b for a, b in zip(running[-1], now, strict=True)]


def print_times():
    """Print the longest calls in milliseconds."""
    lines = [
        f"{'called':>8} {'longest':>8} {'let run':>8} {'busy':>8} {'usually':>8}"
        "  ms on Blender's main thread"
    ]
    for name, taken in sorted(times.items(), key=lambda one: -max(busy for _, busy, _ in one[1])):
        walls = sorted(1000 * wall for wall, _, _ in taken)
        let_run = max((1000 * wall for wall, _, put_off in taken if not put_off), default=0.0)
        busy = max(1000 * busy for _, busy, _ in taken)
        usually = walls[len(walls) // 2]
        lines.append(
            f"{len(taken):8} {walls[-1]:8.2f} {let_run:8.2f} {busy:8.2f} {usually:8.2f}  {name}"
        )
    sys.stdout.write("\n".join((*lines, "")))


time_everything()
gc.callbacks.append(exclude_garbage_collection)
atexit.register(print_times)
