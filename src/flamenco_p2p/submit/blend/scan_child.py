"""The child process that scans a .blend: `python -m flamenco_p2p.submit.blend.scan_child`.

It reads a request from stdin and writes messages to stdout, one per line. The node kills it if the
submission is cancelled.
"""

import gc
import logging
import os
import signal
import struct
import sys
from collections.abc import Iterator, Sequence
from functools import lru_cache
from pathlib import Path

import msgspec
from msgspec import structs

from flamenco_p2p.common.notices import warnings
from flamenco_p2p.rules.files.checkout_layout import (
    CheckoutLayout,
    blender_relative_path,
    resolve_blender_path,
)
from flamenco_p2p.rules.files.transfer_mode import is_inside
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend import scan_messages as messages
from flamenco_p2p.submit.blend.data_blocks import FileReference, ReferenceKind, TextSlot
from flamenco_p2p.submit.blend.dependencies import (
    DependencyTracer,
    ResolvedReference,
    blend_error_text,
)
from flamenco_p2p.submit.blend.linked_files import edits_for_tokens
from flamenco_p2p.submit.blend.paths import project_of, split_built_path
from flamenco_p2p.submit.blend.scan_messages import ByteEdit
from flamenco_p2p.wire.submissions import Problem

MAX_PROBLEMS = 200
TRANSFER_PROBLEMS = frozenset({"large", "deep", "built", "folder", "fixed"})

_FOLDERS = (ReferenceKind.FOLDER, ReferenceKind.LISTED, ReferenceKind.BUILT)


def scan(request: messages.ScanRequest) -> Iterator[messages.ScanMessage]:
    tracer = DependencyTracer(
        _text(request.blendfile), request.scene, map(_text, request.whole_folders), request.awaited,
        request.texture_cache,
    )  # fmt: skip
    tracer.on_path = lambda path: _announce(path.rpartition("/")[0])
    try:
        tracer.run([(_text(path), is_sure) for path, is_sure in request.overridden], request.shown)
    except Exception as error:  # A damaged file can raise anything.
        yield messages.UnreadableBlend(why=blend_error_text(error))
        return
    more = [path for path in request.more if tracer.add_setting(_text(path))]
    rewriting = PathRewriting(tracer)
    place = rewriting.layout.file_path
    for path, file in tracer.files.items():
        # Cached textures get their images' times in a checkout, so outdated ones must be hidden.
        ending = ".old" if tracer.is_outdated_cache(path) else ""
        yield structs.replace(file, place=place(path) + ending, edits=rewriting.edits(path))
    yield messages.CheckoutPlace(path=request.blendfile, place=place(tracer.blendfile))
    for raw, is_sure in request.overridden:
        if is_sure or _text(raw) in tracer.files:
            yield messages.CheckoutPlace(path=raw, place=place(_text(raw)))
    for raw in more:
        path = _text(raw)
        is_file = path in tracer.files or path in rewriting.awaited
        yield messages.CheckoutPlace(
            path=raw, place=place(path) if is_file else rewriting.layout.folder_path(path)
        )
    if request.shared is None:
        outside = folder_problems(tracer, [rewriting.root], warnings.OUTSIDE)
        found_problems = [*tracer.problems, *outside]
    else:
        found_problems = [one for one in tracer.problems if one.kind not in TRANSFER_PROBLEMS]
        if shared := [_text(folder) for folder in request.shared]:
            found_problems += folder_problems(tracer, shared, warnings.NOT_SHARED)
        found_problems += [
            problems.problem(warnings.UNSHARED_PASSES, path, "compositor")
            for path in sorted(tracer.node_folders)
            if path and not path.startswith(("//", "{"))
            if not any(is_inside(path, folder) for folder in shared or [rewriting.root])
        ]
    lacks_files = any(one.kind == "missing" and one.blocks for one in found_problems)
    found_problems += tracer.awaited.notes(lacks_files=lacks_files)
    found_problems.sort(key=lambda problem: not problem.blocks)
    if len(found_problems) > MAX_PROBLEMS:
        rest = len(found_problems) - MAX_PROBLEMS
        found_problems[MAX_PROBLEMS:] = [problems.problem(warnings.MORE, used_by="", count=rest)]
    yield messages.ScanResult(
        problems=found_problems,
        device=tracer.device,
        scene=tracer.scene_name,
        builds_paths=tracer.builds_paths,
        saves_passes=bool(tracer.node_folders),
        awaited=tuple(tracer.awaited.files(rewriting.layout)),
        other_frames=frozenset(tracer.awaited.other_frames),
        libraries=tuple(os.fsencode(one).decode(errors="replace") for one in tracer.libraries),
        searches=frozenset(tracer.searches),
        picture=tracer.picture,
        sounds=tuple(map(os.fsencode, tracer.sounds)),
        chosen_cache=os.fsencode(tracer.chosen_cache),
    )


def folder_problems(
    tracer: DependencyTracer, inside: Sequence[str], code: str
) -> Iterator[Problem]:
    """Yield a problem for each folder that has needed files, but is in no folder of `inside`."""
    paths_by_folder: dict[str, list[str]] = {}
    for path in sorted(tracer.files, key=lambda path: path.split("/")[:-1]):
        if not any(is_inside(path, each) for each in inside):
            last = next(reversed(paths_by_folder), "")
            folder = path.rpartition("/")[0] or "/"
            paths_by_folder.setdefault(last if is_inside(folder, last) else folder, []).append(path)
    for folder, paths in paths_by_folder.items():
        user = tracer.used_by[paths[0]]
        files = f"{len(paths)} files are" if paths[1:] else "A file is"
        # Paths in scripts are not rewritten, so the files of scripts get a different warning.
        is_of_script = code == warnings.OUTSIDE and user in tracer.scripts
        own = warnings.OUTSIDE_FOR_SCRIPT if is_of_script else code
        yield problems.problem(own, folder, user, files=files)


@lru_cache(maxsize=1)
def _announce(folder: str) -> None:
    sys.stdout.buffer.write(msgspec.json.encode(messages.Reaching(os.fsencode(folder))) + b"\n")
    sys.stdout.flush()


def _text(path: bytes) -> str:
    return os.fsdecode(path).replace(os.sep, "/")


class PathRewriting:
    """Determines the checkout paths of all traced files, and the edits that .blend files need."""

    def __init__(self, tracer: DependencyTracer) -> None:
        self._tracer = tracer
        self.root = project_of(tracer.blendfile)
        self.awaited = {path for _, path in tracer.awaited.found_by_name}
        self.layout = CheckoutLayout(
            [*tracer.files, *self.awaited], [*tracer.found_by_name, *tracer.awaited.found_by_name]
        )

    def edits(self, blendfile: str) -> tuple[ByteEdit, ...]:
        """Return the edits for the copy of a file, sorted by position."""
        references = self._tracer.references.get(blendfile, ())
        edits = [edit for one in references for edit in self._edits_for(one)]
        edits += self._edits_for_links(blendfile)
        return tuple(sorted(set(edits), key=lambda edit: edit.start))

    def _edits_for(self, found: ResolvedReference) -> Iterator[ByteEdit]:
        reference, target = found.named, found.target
        relative_to = self.layout.file_path(found.relative_to)
        if reference.slot is None:
            return
        if reference.kind is ReferenceKind.LISTED:
            yield from self._edits_for_names(reference, target)
        is_folder = reference.kind in _FOLDERS
        place = self.layout.folder_path(target) if is_folder else self.layout.file_path(target)
        text, rest = reference.text, ""
        if reference.kind is ReferenceKind.BUILT:
            text, rest = split_built_path(text)
        if resolve_blender_path(text, relative_to) != place:
            relative = blender_relative_path(place, relative_to)
            if reference.kind is ReferenceKind.BUILT:
                relative += "/" + rest
            if reference.is_template:
                relative = self._tracer.templates.escape(relative)
            yield from self._edits_for_text(reference.slot, relative, target)

    def _edits_for_links(self, path: str) -> Iterator[ByteEdit]:
        """Yield the edits that make absolute paths relative, in a file such as a USD scene."""
        tokens: dict[bytes, bytes] = {}
        for link, target in self._tracer.links.get(path, ()):
            relative = blender_relative_path(*map(self.layout.file_path, (target, path)))[2:]
            relative = relative if relative.startswith(".") else f"./{relative}"
            if link.start < 0:
                tokens[link.text.encode(errors="surrogateescape")] = relative.encode()
            else:
                yield ByteEdit(link.start, link.size, relative.encode())
        if tokens:
            yield from edits_for_tokens(path, tokens)

    def _edits_for_names(self, reference: FileReference, folder: str) -> Iterator[ByteEdit]:
        for name, slot in reference.names:
            if (new := self.layout.file_path(f"{folder}/{name}").rpartition("/")[2]) != name:
                yield from self._edits_for_text(slot, new, f"{folder}/{name}")

    def _edits_for_text(self, slot: TextSlot, text: str, path: str) -> Iterator[ByteEdit]:
        content = text.encode() + b"\0"
        if len(content) > slot.room and slot.size_at:
            content += bytes(-len(content) % 4)  # Blender pads its data to multiples of four bytes.
            size = struct.pack(slot.size_format, len(content))
            yield ByteEdit(slot.size_at, len(size), size)
        elif len(content) > slot.room:
            problem = problems.problem(
                warnings.TOO_DEEP, path, self._tracer.used_by.get(path, "scene")
            )
            self._tracer.problems.append(problem)
            return
        else:
            content += bytes(slot.room - len(content))
        yield ByteEdit(slot.start, slot.room, content)


def main() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # On Ctrl-C, the node kills this process itself.
    # Collect garbage rarely: the many objects of a .blend stay in use until it is closed.
    gc.set_threshold(50_000, 2)
    logging.disable()  # Blender Asset Tracer would log what the scan reports as problems anyway.
    Path(os.environ["TMPDIR"]).mkdir(exist_ok=True)
    request = msgspec.json.decode(sys.stdin.buffer.read(), type=messages.ScanRequest)
    for message in scan(request):
        sys.stdout.buffer.write(msgspec.json.encode(message) + b"\n")
    sys.stdout.flush()


if __name__ == "__main__":
    main()
