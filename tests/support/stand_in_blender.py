"""A program that answers as `in_blender/rendering/frame_server` does, and renders nothing.

For tests of what the worker does with a Blender. Its file is JSON: the seconds of each frame. Each
finished frame adds its number to the file `rendered` beside it.

With the key `card`, it draws on a graphics card on which only `fits` Blenders have room. Each adds
its process id to the file `drawing`. One without room does as `full` says: it ends at once
(`crash`), prints that text and saves a wrong frame, or compiles shaders forever (`hang`).
"""

import functools
import json
import os
import queue
import sys
import threading
import time
from pathlib import Path


def say(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


@functools.cache
def has_room(folder: Path, fits: int) -> bool:
    """Take a place on the card, which the system frees when this process ends."""
    import fcntl  # Windows lacks it

    with (folder / "drawing").open("a") as drawing:
        drawing.write(f"{os.getpid()}\n")
    for place in range(fits):
        try:
            lock = os.open(folder / f"place{place}", os.O_CREAT | os.O_RDWR)
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            continue
        return True
    return False


def render(message: dict) -> None:
    request = message["render"]
    file = Path(request["file"])
    seconds, began_s, count = json.loads(file.read_text()), time.perf_counter(), 0
    card = seconds.get("card")
    is_wrong = card is not None and not has_room(file.parent, card["fits"])
    if is_wrong:
        if card["full"] == "crash":
            os._exit(139)
        if card["full"] == "hang":
            threading.Event().wait()
        say(card["full"])
    for frame in request["frames"]:
        time.sleep(seconds[str(frame)])
        path = Path(request["output"].replace("####", f"{frame:04}.frame"))
        path.write_text("pink" if is_wrong else f"{frame}")
        with file.with_name("rendered").open("a") as rendered:
            rendered.write(f"{frame}\n")
        say(f"Saved: '{path}'\n Time: 00:00.01 (Saving: 00:00.00)")
        count += 1
        if (limit_s := request["batch_limit_s"]) is not None:
            say(f"This frame of the batch is finished: {json.dumps([path.name])}")
            if time.perf_counter() - began_s > limit_s:
                break
    draws = card is not None
    answer = [count, time.perf_counter() - began_s, 0, int(draws), False, draws]
    say(f"{message['mark']} {json.dumps(answer)}")


def read(requests: queue.SimpleQueue) -> None:
    last = {}
    for line in sys.stdin:
        if line.startswith("{"):
            requests.put(last := json.loads(line))
        else:
            last["render"]["batch_limit_s"] = 0
    requests.put(None)


if __name__ == "__main__":
    say("The file is open.")
    waiting = queue.SimpleQueue()
    threading.Thread(target=read, args=(waiting,), daemon=True).start()
    for one in iter(waiting.get, None):
        render(one)
