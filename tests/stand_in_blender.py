"""A program that answers as `in_blender/rendering/frame_server` does, and renders nothing.

For tests of what the worker does with a Blender. Its file is JSON: the seconds of each frame. Each
finished frame adds its number to the file `rendered` beside it.
"""

import json
import queue
import sys
import threading
import time
from pathlib import Path


def say(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def render(message: dict) -> None:
    request = message["render"]
    file = Path(request["file"])
    seconds, began_s, count = json.loads(file.read_text()), time.perf_counter(), 0
    for frame in request["frames"]:
        time.sleep(seconds[str(frame)])
        path = Path(request["output"].replace("####", f"{frame:04}.frame"))
        path.write_text(f"{frame}")
        with file.with_name("rendered").open("a") as rendered:
            rendered.write(f"{frame}\n")
        say(f"Saved: '{path}'\n Time: 00:00.01 (Saving: 00:00.00)")
        count += 1
        if (limit_s := request["batch_limit_s"]) is not None:
            say(f"This frame of the batch is finished: {json.dumps([path.name])}")
            if time.perf_counter() - began_s > limit_s:
                break
    say(f"{message['mark']} {json.dumps([count, time.perf_counter() - began_s, 0, 0, False])}")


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
