"""Render frames on request, so that Blender starts once for many frames.

`protocol/frames` declares the requests and their answers. When stdin ends, Blender ends.
For a request with other arguments, such as other overrides, the file is opened anew.
"""

from __future__ import annotations

import itertools
import json
import os
import queue
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import bpy

from ...common.protocol import lines
from ...common.protocol.frames import (
    END_BATCH,
    FAILED,
    NO_REQUESTS_STATUS,
    Message,
    QuestionMessage,
    RenderAnswer,
)
from ..console import end_answer, print_lines, silence
from ..devices.device_choice import count_cards, is_assisted_by_card, is_drawn
from ..giving_up import report_to_node
from . import open_animation
from .render_session import RenderSession

_FIRST_REQUEST_S = 0.005  # this is enough to read a request that was sent while Blender started


def serve_without_file() -> None:
    """Open the file of the first request, then render as `serve`."""
    requests = _read_requests()
    # A question comes first: its submission waits, and then needs some time to make the job.
    try:
        first = requests.get(timeout=_FIRST_REQUEST_S)
    except queue.Empty:
        first = None
    if first is not None and "question" in first:
        _answer_question(first)
        first = None
    with suppress(Exception):  # this only saves time
        _load_colour_transforms()
    waiting = [first] if first else []
    messages = itertools.chain(waiting, iter(requests.get, None))
    open_animation.run(_serve(messages, file_is_open=False))


def _load_colour_transforms() -> None:
    """Save a picture of one pixel: for the first one, Blender reads large tables."""
    image = bpy.data.images.new("", 1, 1, float_buffer=True)
    with tempfile.TemporaryDirectory() as folder:
        image.save_render(str(Path(folder, "pixel.png")))
    bpy.data.images.remove(image)


def serve() -> None:
    """Render the requested frames until stdin ends."""
    requests = _read_requests()
    first = requests.get()
    print_lines(lines.FILE_IS_OPEN)
    messages = itertools.chain([first], iter(requests.get, None))
    open_animation.run(_serve(messages, file_is_open=True))


def _answer_question(message: QuestionMessage) -> None:
    """Answer a submission's question about a scene, and print only the message's mark."""
    # An error leaves the caller without a result; its own Blender then tells the reason.
    with silence(), silence(2), suppress(Exception):
        from ..submission.scene_questions import answer_and_forget  # few Blenders need it

        answer_and_forget(message["question"], message["folder"], message["answer_path"])
    end_answer(message["mark"])


async def _serve(messages: Iterator[Message], *, file_is_open: bool) -> None:
    """Answer each message in turn. A request with other arguments begins a new session."""
    report_to_node()
    session = RenderSession(file_is_open=file_is_open)
    arguments = None
    for message in messages:
        if "question" in message:
            await session.end_animation()
            _answer_question(message)
            continue
        request = message["render"]
        began_s = time.perf_counter()
        processor_began_s = time.process_time()
        try:
            if arguments not in (None, request["arguments"]):
                await session.close()
                session = RenderSession(file_is_open=False)
            arguments = request["arguments"]
            rendered = await session.render(request)
            cards = count_cards(bpy.context.scene)
            seconds = time.perf_counter() - began_s
            processor_s = time.process_time() - processor_began_s
            draws = is_drawn(bpy.context.scene)
            answer = RenderAnswer(
                rendered, seconds, processor_s, cards, session.leaves_nothing, draws,
                session.needs_all_frames, is_assisted_by_card(bpy.context.scene),
                session.costs.frame_s, session.costs.facts(), session.keeps_scene,
                session.is_steady, session.costs.waiting_share,
            )  # fmt: skip
            result = json.dumps(answer)
        except BaseException as error:
            result = FAILED
            if not isinstance(error, (RuntimeError, SystemExit)):  # else the reason is printed
                traceback.print_exc()
                sys.stderr.write("Error: script failed, file: 'frame_server'\n")
        end_answer(f"{message['mark']} {result}")


def _read_requests() -> queue.SimpleQueue[Message]:
    """Return the requests as they arrive. Scripts in the file find an empty stdin, as always."""
    source = os.fdopen(os.dup(0), encoding="utf-8")
    null_device = os.open(os.devnull, os.O_RDONLY)
    os.dup2(null_device, 0)
    os.close(null_device)
    requests: queue.SimpleQueue[Message] = queue.SimpleQueue()

    def read() -> None:
        last: Message | None = None
        for line in source:
            if line.strip() != END_BATCH:
                message: Message = json.loads(line)
                last = message
                requests.put(message)
            elif last is not None and "render" in last:
                last["render"]["batch_limit_s"] = 0
        # Blender ends even while it renders, as nobody waits for the frame any more. Without any
        # request, it was started by a program that keeps stdin for itself.
        os._exit(0 if last else NO_REQUESTS_STATUS)

    threading.Thread(target=read, daemon=True).start()
    return requests
