"""Find all files that a .blend needs, through all libraries that it links.

`rules/files/checkout_layout` decides where the files go, and `scan_child` rewrites the paths in
.blend files. The search runs in a child process, as it reads most of each .blend in plain Python.
"""

import os
import re
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from itertools import islice, product
from pathlib import Path
from typing import Final, NamedTuple

from blender_asset_tracer.blendfile.exceptions import BlendFileError, NoDNA1Block

from flamenco_p2p.common.formats.path_templates import PathTemplates
from flamenco_p2p.common.formats.texture_cache import CACHE_FOLDER, CACHED_ENDING, image_of
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.common.text import join_names
from flamenco_p2p.common.units import size_text
from flamenco_p2p.farm.devices import FILE_FEATURES, NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.files.blend_file import missing_content
from flamenco_p2p.rules.files.awaited_results import AwaitedJob
from flamenco_p2p.rules.files.file_names import TILE_MARKS
from flamenco_p2p.rules.graphs import reachable
from flamenco_p2p.rules.jobs.blender_needs import join_device_needs
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend import cached_textures, file_finder, paths, scene_checks
from flamenco_p2p.submit.blend.awaited_paths import AwaitedPaths, same_frame_paths
from flamenco_p2p.submit.blend.data_blocks import (
    Blend,
    DataBlock,
    FileReference,
    Finding,
    ReferenceKind,
    SceneWarning,
)
from flamenco_p2p.submit.blend.file_finder import LARGE_BYTES, MAX_IN_FOLDER
from flamenco_p2p.submit.blend.file_references import file_references
from flamenco_p2p.submit.blend.linked_files import Link, links_in
from flamenco_p2p.submit.blend.render_visibility import viewed_frames, visible_in_render
from flamenco_p2p.submit.blend.scan_messages import NeededFile, Picture, Search
from flamenco_p2p.submit.blend.script_paths import guessed_files
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.wire.submissions import Problem

_WITH_OWN_NAMES: Final = (ReferenceKind.FOLDER, ReferenceKind.BESIDE, ReferenceKind.BUILT)
# Only data-blocks of these kinds are reported if a library lacks them. Blender converts or creates
# other kinds when it opens an old library.
_STABLE: Final = (b"GR", b"OB", b"MA", b"WO", b"ME", b"NT", b"IM", b"LA", b"CA")
_TEXT_RUNS_ON_OPEN: Final = 16


class ResolvedReference(NamedTuple):
    named: FileReference
    target: str  # This local path is absolute. For a path that the scene builds, it is the folder.
    relative_to: str  # A relative path starts from this .blend, usually the file that contains it.


def _colour_space(image: DataBlock) -> bytes:
    return bytes(image.head.get((b"colorspace_settings", b"name"), b""))


class DependencyTracer:
    """Finds the files that a .blend needs. All paths are absolute, with forward slashes.

    `scene` names the scene to render; "" is the active scene, and None means that nothing is
    rendered. `whole_folders` are copied with everything in them. `awaited` are the jobs whose
    results the scene may read. `texture_cache` is that of `BlenderProfile`.

    After `run`, `files` has the needed files, and `used_by` says what refers to each of them.
    `references` has, for each .blend, its paths that lead to files. `links` has the absolute paths
    within other files, such as USD scenes. `found_by_name` is for `CheckoutLayout`. `scene_name`
    and `device` give the rendered scene and the devices that it needs. `builds_paths` is true if
    scripts or nodes may look for further files. `chosen_cache` is a folder, other than the usual
    one, from which Cycles takes cached textures; `files` has them under their usual paths.
    """

    def __init__(
        self,
        blendfile: str,
        scene: str | None = "",
        whole_folders: Iterable[str] = (),
        awaited: Sequence[AwaitedJob] = (),
        texture_cache: str = "",
    ) -> None:
        self.awaited = AwaitedPaths(awaited)
        self.blendfile = blendfile
        # This is called with each path before the disk is asked about it.
        self.on_path: Callable[[str], None] = lambda _: None
        self.whole_folders = tuple(whole_folders)
        # A file's path in the checkout, and the edits for its copy, are filled in after tracing.
        self.files: dict[str, NeededFile] = {}
        self.used_by: dict[str, str] = {}
        # These values of `used_by` mean that a script needs the file. "job" is among them, because
        # people add folders to a job for its scripts.
        self.scripts = {"job"}
        self.references: dict[str, list[ResolvedReference]] = defaultdict(list)
        self.links: dict[str, list[tuple[Link, str]]] = {}
        self.found_by_name: list[tuple[str, str]] = []
        self.node_folders: set[str] = set()
        self.problems: list[Problem] = []
        self.builds_paths = False
        self.device = NO_DEVICE_NEED
        self.scene_name = ""
        self.picture: Picture | None = None
        # The key True has the paths that sounds use, and False has the paths of all other users.
        self._uses: dict[bool, set[str]] = {False: set(), True: set()}
        self._scene = scene
        self._finder = file_finder.FileFinder(self.whole_folders, self.problems)
        self.searches = self._finder.searches
        self._traced_data_blocks: dict[str, dict[bytes, bool]] = defaultdict(dict)
        self._pending: set[str] = set()
        self._modules: list[str] = []  # These Python files have yet to be searched for paths.
        self._not_in_library: dict[str, list[str]] = {}
        self._packed: dict[str, Path] = {}  # Each packed library's path maps to a temporary copy.
        self._missing = file_finder.MissingFiles(self.used_by, blendfile.rpartition("/")[0])
        self._unreadable: set[str] = set()
        self._without_content: dict[str, str] = {}
        self._linked_scene = b""
        self._reads_texture_cache = False
        self._texture_cache = texture_cache
        self.chosen_cache = ""
        self._images: set[str] = set()
        self._colour_spaces: set[bytes] = set()
        self._warnings: set[tuple[str, bytes, SceneWarning]] = set()

    def run(self, overridden: Iterable[tuple[str, bool]] = (), shown: Sequence[str] = ()) -> None:
        """Trace all dependencies. Raises `OSError`, or any exception if the .blend is damaged.

        `overridden` has the paths that overrides name, each with whether it surely is a path.
        `shown` has the names of data-blocks that overrides bring into the picture.
        """
        self._add_file(self.blendfile, "job")
        for path in paths.project_settings_files(
            paths.project_of(self.blendfile, paths.MARKERS[:1])
        ):
            self.add(path, "project")
        for folder in self.whole_folders:
            self._add_folder(folder, paths.files_below(folder))
            self.searches.add(Search.of("below", folder))
        with Blend(Path(self.blendfile)) as blend:
            self.templates = PathTemplates(divmod(blend.version, 100), self.blendfile)
            scenes = self._rendered(blend)
            if self._scene is not None and len(scenes) == 1:
                self.scene_name = os.fsdecode(blend.data_blocks[scenes[0]].name[2:])
            for scene in () if self._scene is None else scenes:
                self._check_scene(blend, scene)
            blocks = blend.data_blocks
            named = [address for address, one in blocks.items() if shown and one.title in shown]
            added = reachable(named, lambda one: blend.dependencies_of(blocks[one]))
            viewed = viewed_frames(blend)
            traced = [address for address in blocks if address not in viewed]
            self._trace(blend, traced, visible_in_render(blend, scenes).union(added))
        while self._pending:
            path = self._pending.pop()
            try:
                with Blend(self._packed.get(path, Path(path)), Path(path)) as blend:
                    self._trace_library(blend, self._traced_data_blocks[path])
            except Exception as error:  # A damaged file can raise anything.
                problem = problems.problem(
                    warnings.UNREADABLE, path, self.used_by[path], why=blend_error_text(error)
                )
                self.problems.append(problem)
        for path, is_sure in overridden:
            self._add_overridden(path, is_sure=is_sure)
        self._trace_modules()
        self.problems += self._missing.problems.values()
        self.problems += (
            problems.problem(warnings.NOT_IN_LIBRARY, path, labels[0], names=join_names(labels, 3))
            for path, labels in sorted(self._not_in_library.items())
        )
        if self._reads_texture_cache:
            self._add_texture_cache()

    def _add_texture_cache(self) -> None:
        """Add the cached files of all images, outdated ones too, so that changes are noticed."""
        chosen, listed = self._texture_cache, cache(cached_textures.names_by_image)
        if is_absolute := Path(chosen).anchor or chosen.startswith("//"):
            chosen = paths.absolute(chosen, self.blendfile)
        images: dict[str, set[str]] = defaultdict(set)
        for image, place in product([*self.files], filter(None, (CACHE_FOLDER, chosen))):
            folder, _, name = image.rpartition("/")
            source = os.path.normpath(Path(f"{folder}/", place)).replace(os.sep, "/")
            if image not in self._images and name not in listed(source):
                continue
            images[source].add(name)
            for cached in listed(source).get(name, ()):
                path, portable = f"{source}/{cached}", cached
                if is_absolute and place == chosen:
                    portable = cached_textures.portable_name(path, image, self._colour_spaces)
                if portable:
                    self._add_cached(path, f"{folder}/{CACHE_FOLDER}/{portable}", image)
        taken = {os.fsdecode(one.path) for one in self.files.values()}
        for source, names in images.items():
            present = (one for name in names for one in listed(source).get(name, ()))
            left = sorted(re.escape(one) for one in present if f"{source}/{one}" not in taken)
            pattern = f"(?:{'|'.join(sorted(map(re.escape, names)))}){CACHED_ENDING}"
            pattern = f"(?!{'|'.join(left)}){pattern}" if left else pattern
            self.searches.add(Search.of("names", source, pattern))

    def _add_cached(self, path: str, usual: str, image: str) -> None:
        """Add a cached file under its usual path, unless a valid one is there."""
        if path == usual:
            self._add_file(path, self.used_by[image])
        elif usual not in self.files or self.is_outdated_cache(usual):
            self.on_path(path)
            if os.access(path, os.R_OK) and Path(path).is_file():
                self.files[usual] = NeededFile.of(path, "")
                self.used_by[usual] = self.used_by[image]
                if not self.is_outdated_cache(usual):
                    self.chosen_cache = path.rpartition("/")[0]
        if usual in self.files:
            folder = image.rpartition("/")[0]
            self.found_by_name += [(folder, image), (folder, usual)]

    def is_outdated_cache(self, path: str) -> bool:
        image = self.files.get(image_of(path))
        return image is not None and image.mtime_ns // 10**9 != self.files[path].mtime_ns // 10**9

    @property
    def libraries(self) -> list[str]:
        return [path for path, names in self._traced_data_blocks.items() if names]

    @property
    def sounds(self) -> set[str]:
        return set() if self.builds_paths else self._uses[True] - self._uses[False]

    def _trace_library(self, blend: Blend, names: Mapping[bytes, bool]) -> None:
        """Trace what is linked from a library. `names` tells which blocks affect the picture."""
        blocks = blend.data_blocks
        wanted = [address for address, one in blocks.items() if one.name in names]
        visible = [address for address in wanted if names[blocks[address].name]]
        lacking = {name for name, is_visible in names.items() if is_visible}
        lacking -= {blocks[address].name for address in wanted}
        if labels := sorted(DataBlock(name, []).label for name in lacking if name[:2] in _STABLE):
            self._not_in_library[blend.path.as_posix()] = labels
        for address in visible:
            if blocks[address].name == self._linked_scene:
                self._check_scene(blend, address)
        used = set(reachable(wanted, lambda one: blend.dependencies_of(blocks[one])))
        self._trace(blend, used, visible_in_render(blend, visible))

    def _add_overridden(self, path: str, *, is_sure: bool) -> None:
        """Add the files that an override names.

        If the scene uses any sequence, the override may replace it, so the path counts as one.
        """
        kinds = {one.named.kind for some in self.references.values() for one in some}
        kind = ReferenceKind.FRAMES if ReferenceKind.FRAMES in kinds else ReferenceKind.FILE
        if any(mark in path for mark in TILE_MARKS):
            kind = ReferenceKind.TILES
        elif is_sure and os.path.isdir(path):  # noqa: PTH112
            kind = ReferenceKind.FOLDER
        reference = ResolvedReference(FileReference(path, kind, sure=is_sure), path, self.blendfile)
        self._resolve(self.blendfile, reference, "override", shown=True)

    def _check_scene(self, blend: Blend, address: int) -> None:
        """Check a scene that is rendered, or remember to do so in the library that contains it."""
        scene = blend.data_blocks[address]
        self._linked_scene = scene.name if scene.is_linked else b""
        self.picture = scene_checks.picture(scene)
        self._reads_texture_cache |= scene_checks.only_reads_texture_cache(blend, scene)
        self.problems += scene_checks.scene_problems(blend, address)
        for folder, *names in scene_checks.node_paths(blend, scene):
            self.node_folders.add(self.templates.resolve(folder))
            for path in (folder, *names):
                self._check_template(path, "File Output node", of_render=True)
        self._check_template(scene_checks.video_name(scene), "video", of_render=True)
        self.device = join_device_needs(self.device, scene_checks.device_need(blend, address))

    def _check_template(self, path: str, used_by: str, *, of_render: bool) -> None:
        why = self.templates.mistake(path, of_render=of_render)
        problem = problems.problem(warnings.BAD_TEMPLATE, path, used_by, why=why)
        if why and problem not in self.problems:
            self.problems.append(problem)

    def _resolved(
        self, named: FileReference, relative_to: str, used_by: str, *, shown: bool
    ) -> ResolvedReference:
        text = self._plain_text(named, relative_to, used_by, shown=shown)
        return ResolvedReference(named, paths.absolute(text, relative_to), relative_to)

    def _plain_text(self, found: FileReference, owner: str, used_by: str, *, shown: bool) -> str:
        """Return a path without the parts that are filled in at run time, such as placeholders.

        `owner` is the .blend that contains the path.
        """
        if found.kind is ReferenceKind.BUILT:
            return paths.split_built_path(found.text)[0]
        if not found.is_template:
            return found.text
        if shown and found.needed:
            self._check_template(found.text, f"bake of the {used_by}", of_render=False)
        return "".join(self.templates.split(self.templates.resolve(found.text, owner)))

    def _rendered(self, blend: Blend) -> list[int]:
        """Return the address of the scene to render, or those of all scenes if that is unknown."""
        scenes = {a: one for a, one in blend.data_blocks.items() if one.kind == b"SC"}
        name = os.fsencode(self._scene or "")
        chosen = [a for a, data_block in scenes.items() if data_block.name[2:] == name]
        # The open scene is preferred, because a linked scene may have the same name as another.
        if blend.open_scene in (chosen or scenes):
            return [blend.open_scene]
        return chosen or list(scenes)

    def _trace(self, blend: Blend, addresses: Iterable[int], visible: set[int]) -> None:
        """Add the files of the data-blocks at `addresses`. `visible` blocks affect the picture."""
        blendfile = blend.path.as_posix()
        linked: dict[bytes, dict[bytes, bool]] = defaultdict(dict)
        same_frames = cache(partial(same_frame_paths, blend, visible))
        for address in addresses:
            data_block = blend.data_blocks[address]
            library = blend.library_of(data_block)
            shown = address in visible
            if data_block.is_linked:
                if library is not None:
                    linked[library.name][data_block.name] = shown
                continue
            if data_block.kind == b"LI":
                continue
            # A text block counts as a script, although it may only hold notes or variants that
            # look like paths.
            is_text = data_block.kind == b"TX"
            self.scripts.update([data_block.label] * is_text)
            self.builds_paths |= is_text and bool(data_block.head[b"flags"] & _TEXT_RUNS_ON_OPEN)
            relative_to = blendfile if library is None else self._library_path(blend, library)
            for found in self._read(blend, data_block):
                if isinstance(found, FileReference):
                    reference = self._resolved(found, relative_to, data_block.label, shown=shown)
                    self.builds_paths |= found.kind is ReferenceKind.BUILT and not is_text
                    if shown:
                        self.device = join_device_needs(self.device, _need_of_file(found.text))
                        self.awaited.check_frames(found, reference.target, same_frames)
                    files = self._resolve(blendfile, reference, data_block.label, shown=shown)
                    self._uses[data_block.kind == b"SO"].update(files, [reference.target])
                    if data_block.kind == b"IM":
                        self._images.update(files)
                        self._colour_spaces.add(_colour_space(data_block))
                elif (
                    shown and (warning := (blendfile, data_block.name, found)) not in self._warnings
                ):
                    self._warnings.add(warning)
                    self.problems.append(problems.problem(found.value, "", data_block.label))
        self._missing.name_users(blend, visible)
        self._queue_libraries(blend, linked)

    def _read(self, blend: Blend, data_block: DataBlock) -> Iterator[Finding]:
        path = blend.path.as_posix()
        for found in file_references(blend, data_block):
            if not isinstance(found, FileReference):
                yield found
                continue
            # Paths in a packed library cannot be changed.
            yield found._replace(slot=None) if path in self._packed else found
            # Older Blenders look for the strips of linked scenes beside the file that they open.
            if path != self.blendfile and data_block.kind == b"SC":
                beside = paths.absolute(found.text, self.blendfile)
                if beside != paths.absolute(found.text, path):
                    yield found._replace(text=beside, slot=None, sure=False)

    def _queue_libraries(self, blend: Blend, linked: Mapping[bytes, Mapping[bytes, bool]]) -> None:
        blendfile = blend.path.as_posix()
        for library in blend.data_blocks.values():
            names = linked.get(library.name, {})
            for found in self._read(blend, library) if library.kind == b"LI" else ():
                assert isinstance(found, FileReference)  # noqa: S101 -- of a library
                path = paths.absolute(found.text, blendfile)
                if found.kind is ReferenceKind.NO_FILE or names:
                    reference = ResolvedReference(found, path, blendfile)
                    self._resolve(blendfile, reference, library.label, shown=any(names.values()))
                if names and (content := blend.packed_file(library.head)):
                    self._unpack(path, content)
                elif path not in self.files or path in self._without_content:
                    continue
                reached = self._traced_data_blocks[path]
                new = {name for name, visible in names.items() if reached.get(name, -1) < visible}
                if new:
                    reached.update((name, names[name]) for name in new)
                    self._pending.add(path)

    def _unpack(self, path: str, content: bytes) -> None:
        """Copy a packed library into a temporary file, so that it can be read."""
        if path not in self._packed:
            with tempfile.NamedTemporaryFile(suffix=".blend", delete=False) as copy:
                copy.write(content)
            self._packed[path] = Path(copy.name)

    def _library_path(self, blend: Blend, library: DataBlock) -> str:
        named = (one for one in file_references(blend, library) if isinstance(one, FileReference))
        blendfile = blend.path.as_posix()
        return next((paths.absolute(one.text, blendfile) for one in named), blendfile)

    def _resolve(
        self, blendfile: str, reference: ResolvedReference, used_by: str, *, shown: bool
    ) -> list[str]:
        """Add the files that a reference names, and return them."""
        named, target, _ = reference
        self.on_path(target)
        found = named.kind is ReferenceKind.NO_FILE
        without_content = ""
        matching = [*self._finder.matching_files(named, target, used_by, shown=shown)]
        for path in matching:
            if not self._add_file(path, used_by):
                continue
            found = True
            if (start := _start_of_search(reference)) is not None:
                self.found_by_name.append((start, path))
            elif not without_content and path in self._without_content:
                without_content = path
            self._follow_links(path, shown=shown)
        if without_content and shown and (named.seen or named.needed):
            why = self._without_content[without_content]
            self._missing.add_without_content(without_content, why, used_by, needed=named.needed)
        if self.awaited.add(named, target, used_by, shown=shown):
            # A file that an awaited job has yet to make is not reported as missing.
            found, named = True, named._replace(sure=False)
        if found:
            self.references[blendfile].append(reference)
        if named.sure:
            self._missing.check(named, target, used_by, shown=shown, found=found)
            self._missing.name_library(target, "" if blendfile == self.blendfile else blendfile)
            if shown and named.seen and named.kind is ReferenceKind.FRAMES:
                self._missing.check_sequence(matching, used_by)
        return matching

    def _follow_links(self, path: str, *, shown: bool) -> None:
        """Add the files that a file such as a USD scene or a module refers to, recursively."""
        pending = [path]
        while pending:
            path = pending.pop()
            if path in self.links or path not in self.files:
                continue
            folder, _, name = path.rpartition("/")
            used_by = f"file “{name}”"
            found = self.links[path] = []
            self._modules += [path] if name.lower().endswith(".py") else []
            try:
                links = list(links_in(path))
            except OSError:  # The error is reported when the file is copied.
                continue
            for link in links:
                if (target := paths.linked_path(link.text, folder)) is None:
                    continue
                candidates = self._finder.linked_files(target)
                files = [one for one in candidates if self._add_file(one, used_by)]
                if files and paths.is_absolute(link.text):
                    found.append((link, target))
                elif files:
                    self.found_by_name += [(folder, one) for one in files]
                elif link.sure and shown:
                    self._missing.add_linked(target, used_by)
                pending += files

    def _add_file(self, path: str, used_by: str) -> bool:
        """Add a file; return whether it exists."""
        if path in self.files:
            return True
        self.on_path(path)
        try:
            status = os.stat(path)  # noqa: PTH116 -- for speed
        except OSError, ValueError:
            self.searches.add(Search.of("file", *os.path.split(path)))
            return False
        if not os.path.isfile(path):  # noqa: PTH113
            return False
        self.used_by.setdefault(path, used_by)
        if not os.access(path, os.R_OK):
            why = "you do not have permission to read it"
            if path not in self._unreadable:
                self._unreadable.add(path)
                self.searches.add(Search.of("file", *os.path.split(path)))
                self.problems.append(problems.problem(warnings.UNREADABLE, path, used_by, why=why))
            return True
        self.files[path] = NeededFile.of(path, "", status)
        if why := missing_content(path, status):
            self._without_content[path] = why
        if status.st_size >= LARGE_BYTES:
            self.problems.append(
                problems.problem(warnings.LARGE, path, used_by, size=size_text(status.st_size))
            )
        return True

    def add_setting(self, path: str) -> bool:
        """Add the path in a job's setting; return whether it exists, or an awaited job makes it."""
        is_awaited = self.awaited.add_setting(path)
        exists = self.add(path)
        if path.lower().endswith(".py"):
            self._follow_links(path, shown=True)
            self._trace_modules()
        return exists or is_awaited

    def _trace_modules(self) -> None:
        """Add the files that Python files mention, relative to each module and to the .blend."""
        while self._modules:
            module, guessed = self._modules.pop(), []
            with suppress(OSError):  # The error is reported when the file is copied.
                guessed = [*dict.fromkeys(guessed_files(Path(module).read_bytes()))]
            self.scripts.add(user := f"script “{Path(module).name}”")
            for named, start in product(guessed, (self.blendfile, module)):
                reference = self._resolved(named, start, user, shown=True)
                self._resolve(self.blendfile, reference, user, shown=True)

    def add(self, path: str, used_by: str = "job") -> bool:
        """Add a file or folder; return whether it was added."""
        self.on_path(f"{path}/")
        if not os.path.isdir(path):  # noqa: PTH112
            return self._add_file(path, used_by)
        files = list(islice(paths.files_below(path), MAX_IN_FOLDER + 1))
        self._add_folder(path, files[:MAX_IN_FOLDER], used_by)
        if len(files) > MAX_IN_FOLDER:
            self.problems.append(problems.problem(warnings.TOO_MANY, path, most=MAX_IN_FOLDER))
            return False
        self.searches.add(Search.of("below", path))
        return True

    def _add_folder(self, folder: str, files: Iterable[str], used_by: str = "job") -> None:
        """Add files of a folder, in which scripts and nodes may look for them by name."""
        for path in files:
            self._add_file(path, used_by)
            self.found_by_name.append((folder, path))


def _start_of_search(reference: ResolvedReference) -> str | None:
    """Return the folder from which a reference's files are looked up by their names.

    Such files must keep their names in the checkout. Returns None if the path in the .blend can be
    rewritten to reach renamed files.
    """
    named, target, relative_to = reference
    if named.slot is None and named.kind is not ReferenceKind.BESIDE:
        return relative_to.rpartition("/")[0]
    return target if named.kind in _WITH_OWN_NAMES else None


def _need_of_file(path: str) -> DeviceNeed:
    feature = FILE_FEATURES.get(os.path.splitext(path)[1].lower())  # noqa: PTH122 -- for speed
    return NO_DEVICE_NEED if feature is None else DeviceNeed(features=(feature,))


def blend_error_text(error: Exception) -> str:
    """Return why a .blend cannot be read, as the end of a sentence."""
    match error:
        case OSError():
            return file_error_text(error)
        case NoDNA1Block():
            return "its end is missing"
        case BlendFileError():
            return "it is not a Blender file"
        case _:
            return "it is damaged"
