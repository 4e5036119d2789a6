"""Render the frames that other Blenders save, where only a real render leaves what a frame needs.

These *rehearsed* frames are thrown away. So every machine gives the picture of `blender -a`, also
after a crash, and the plan sees from their cost whether more machines help.
"""

from __future__ import annotations

import tempfile
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from shutil import copyfile
from typing import Any

import bpy

from ...common.protocol.keys import NeedsEarlierFrames
from ..console import silence
from ..handlers import handling
from ..outputs.paths import unescape_braces
from ..outputs.staged_paths import real_property
from ..scene.feedback import Feedback, picture_path
from ..scene.saved_files import node_files, path_property
from ..temporary_changes import changed
from .earlier_frames import link_or_copy, print_progress

_PROGRESS_EVERY_S = 1.0


def kept_by_cycles(scene: Any) -> str:
    """Name what the artist's Persistent Data carries from frame to frame; "" if nothing."""
    if scene.render.engine != "CYCLES" or not scene.render.use_persistent_data:
        return ""
    from ..keys.persistent_data import check_persistent_data  # other scenes should not wait for it
    from ..keys.survey import Survey, subdivides_adaptively

    survey = Survey(scene)
    try:
        check_persistent_data(scene, survey)
    except NeedsEarlierFrames as obstacle:
        return str(obstacle)
    modifiers = ((obj, modifier) for obj in survey.objects for modifier in obj.modifiers)
    is_adaptive = any(subdivides_adaptively(*one) for one in modifiers)
    return "adaptive subdivision with Persistent Data" if is_adaptive else ""


@contextmanager
def rehearsing(scene: Any, *, needs_pictures: bool) -> Iterator[None]:
    """Let the renders in this context print only that they go on, and be as quick as they may."""
    next_s = 0.0

    def show_progress(*_: Any) -> None:
        nonlocal next_s
        if time.monotonic() >= next_s:
            next_s = time.monotonic() + _PROGRESS_EVERY_S
            print_progress(scene.frame_current)

    with ExitStack() as changes, silence(), handling(bpy.app.handlers.render_stats, show_progress):
        if not needs_pictures and scene.render.engine == "CYCLES":
            changes.enter_context(changed(scene.cycles, samples=1, use_denoising=False))
        elif not needs_pictures:
            changes.enter_context(changed(scene.eevee, taa_render_samples=1))
        yield


class OwnResults:
    """Lets the compositor read this Blender's earlier frames, wherever a task has saved them.

    Each sequence gets a temporary folder, which begins with the files that the artist has.
    """

    def __init__(self, feedback: list[Feedback]) -> None:
        self._feedback = feedback
        self._folder = tempfile.TemporaryDirectory(dir=bpy.app.tempdir, ignore_cleanup_errors=True)
        self._places: dict[Any, Path] = {}
        for number, image in enumerate({one.image for one in feedback}):
            named = Path(bpy.path.abspath(image.filepath))
            (folder := Path(self._folder.name, str(number))).mkdir()
            start = named.stem.rstrip("0123456789")
            for file in named.parent.glob(f"*{named.suffix}"):
                if file.name.startswith(start):
                    link_or_copy(str(file), str(folder / file.name))
            image.filepath, self._places[image] = str(folder / named.name), folder

    def keeping(self) -> AbstractContextManager[None]:
        """Return a context in which each frame's files are copied, before staging moves them."""
        return handling(bpy.app.handlers.render_post, lambda one, *_: self._keep(one), first=True)

    def _keep(self, scene: Any) -> None:
        frame = scene.frame_current
        for image, node, number in self._feedback:
            # A script may lead the image back into the artist's folder, where nothing may change.
            target = self._places[image] / Path(picture_path(image, frame)).name
            if node is None:
                saved = Path(real_property(scene.render, "frame_path")(frame=frame))
            else:
                stem = node_files(node, real_property(node, path_property(node)))[number].stem
                saved = Path(unescape_braces(bpy.path.abspath(f"{stem}#"))).with_name(target.name)
            if saved.suffix == target.suffix and saved.is_file():
                target.unlink(missing_ok=True)  # it may be a link to the artist's file
                copyfile(saved, target)
