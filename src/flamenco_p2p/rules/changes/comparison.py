"""Find the frames whose pictures differ between two versions of a shot, and name the changes."""

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Final, NamedTuple

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices import changes as codes
from flamenco_p2p.common.text import join_names
from flamenco_p2p.rules.changes import inventories
from flamenco_p2p.rules.changes.curves import ALWAYS, Span, constant, differing_spans
from flamenco_p2p.rules.changes.inventories import Block, Curve, Inventory
from flamenco_p2p.rules.frames.frame_ranges import format_frames

# A `Version` of a shot has the inventories of its .blend files, each under a key. This is the key
# of the main .blend. A linked library has the same key in both compared versions.
MAIN: Final = ""
Version = Mapping[str, Inventory]
_Place = tuple[str, str]  # A place is the key of a file and the key of a data-block in that file.
_DATA: Final = ("AR", "CA", "CU", "CV", "GP", "KE", "LA", "LT", "MB", "ME", "PT", "SK", "VO")
_ENGINES: Final = ("cycles", "eevee", "workbench")


class Changes(NamedTuple):
    """The result of comparing two versions of a shot.

    `frames` lists the frames that are not proved to be the same. If a feature of the scene that
    cannot be analysed makes all frames count as changed, `obstacle` names that feature.

    `named` lists the differences that matter for pictures. `besides` lists the differences that
    change no picture, but do change other results of the job, such as its video. `hears` is true
    if the pictures may depend on sound files.
    """

    frames: list[int]
    named: list[Notice]
    besides: list[Notice]
    obstacle: Notice | None = None
    hears: bool = True


def compare(
    old: Version,
    new: Version,
    frames: Sequence[int],
    *,
    scene: str = "",
    overrides: Mapping[str, object] | None = None,
    addons: Sequence[str] = (),
) -> Changes:
    """Return which of `frames` may look different in the new version, and what has changed.

    An empty `scene` means the scene with which each version opens. Both jobs must have the same
    `overrides`, and the same `addons`, which are given by their titles.
    """
    frames = sorted(frames)
    before, after = (_Shot(one, scene, overrides or {}) for one in (old, new))
    limits = {one.code: one for one in (*before.limits(), *after.limits())}
    if addons:
        limits[codes.READS_ALL] = Notice(codes.READS_ALL, {"what": f"the add-on “{addons[0]}”"})
    blind = next((limits[code] for code in codes.BLIND if code in limits), None)
    hears = bool(blind) or any(one.name[:2] == "SO" for one in after.blocks.values())
    differing = [key for key in {*old, *new} if _content(old, key) != _content(new, key)]
    if not differing:
        return Changes([], [], [], hears=hears)
    if obstacle := _incomparable(old, new, differing) or limits.get(codes.UNREADABLE):
        return Changes(frames, [Notice(codes.FILE)], [], obstacle)

    named, spans = _differences(before, after, frames)
    besides = [
        Notice(code) for code, value in after.besides.items() if before.besides[code] != value
    ]

    is_other_range = Notice(codes.RANGE) in besides
    is_other_state = is_other_range or before.current_frame != after.current_frame
    applies = {
        codes.STAMP: True,
        codes.READS_RANGE: is_other_range,
        codes.SIMULATION: is_other_state or bool(spans),
        codes.UNJUDGED: is_other_state or bool(spans),
    }
    obstacle = blind or next((one for code, one in limits.items() if applies[code]), None)
    if not named and (blind or spans or (obstacle and is_other_range)):
        named.append(Notice(codes.FILE))
    changed = frames if obstacle else _within(frames, spans, after.reach)
    return Changes(changed, [*dict.fromkeys(named)], besides, obstacle, hears)


def _differences(
    before: _Shot, after: _Shot, frames: Sequence[int]
) -> tuple[list[Notice], list[Span]]:
    named, spans = [], []
    for place in after.blocks | before.blocks:
        one, other = before.blocks.get(place), after.blocks.get(place)
        shot = after if other else before
        if not (one and other) or after.is_edited(place, one, other):
            spans.append(ALWAYS)
            # Other added or removed data-blocks are not named: the block that uses them is.
            if (one and other) or place[1].startswith("OB"):
                named.append(Notice(codes.DATA_BLOCK, {"what": shot.label(place)}))
        elif moved := _moved(one, other, before.version[place[0]], after.version[place[0]]):
            spans += moved
            named.append(_animation(shot.title(place), _within(frames, moved, after.reach)))
    if before.setup != after.setup:
        spans.append(ALWAYS)
        named.append(Notice(codes.DATA_BLOCK, {"what": after.label((MAIN, after.scene))}))
    return named, spans


def _content(version: Version, key: str) -> bytes | None:
    return version[key].content if key in version else None


def _incomparable(old: Version, new: Version, differing: Iterable[str]) -> Notice | None:
    for key in differing:
        blenders = {one[key].blender for one in (old, new) if key in one} - {0}
        if len(blenders) > 1:
            return Notice(codes.OTHER_BLENDER)
        if any(one < inventories.FIRST_BLENDER for one in blenders):
            return Notice(codes.OLD_BLENDER)
    return None


def _moved(one: Block, other: Block, old: Inventory, new: Inventory) -> list[Span]:
    """Return the times at which the animated values of a block may differ."""
    before = {k: v for index in one.actions for k, v in old.actions[index].items()}
    after = {k: v for index in other.actions for k, v in new.actions[index].items()}

    def curve(path: str, curves: Mapping[str, Curve], block: Block) -> Curve | None:
        return curves.get(path) or (constant(block.values[path]) if path in block.values else None)

    return [
        span
        for path in before | after
        for span in differing_spans(curve(path, before, one), curve(path, after, other))
    ]


def _within(frames: Sequence[int], spans: Iterable[Span], reach: float) -> list[int]:
    """Return the frames that lie within `reach` frames of any span. `frames` must be sorted."""
    steps = [0] * (len(frames) + 1)
    for start, end in spans:
        steps[bisect_right(frames, start - reach)] += 1
        steps[bisect_left(frames, end + reach)] -= 1
    return [frame for frame, depth in zip(frames, accumulate(steps), strict=False) if depth]


def _animation(name: str, frames: Sequence[int]) -> Notice:
    if not frames:
        return Notice(codes.ANIMATION_ELSEWHERE, {"name": name})
    ranges = join_names(format_frames(frames).replace("-", "\u2013").split(","), 3)
    text = f"frame{'s' * (len(frames) > 1)} {ranges}"
    return Notice(codes.ANIMATION, {"name": name, "frames": text})


class _Shot:
    """The part of one version that a job renders.

    `blocks` holds every data-block on which the pictures may depend.
    """

    def __init__(self, version: Version, scene: str, overrides: Mapping[str, object]) -> None:
        self.version, self._overrides = version, overrides
        self._users: dict[_Place, _Place] = {}
        self._linkable: dict[str, list[_Place]] = defaultdict(list)
        for file in version.keys() - {MAIN}:
            for key, block in version[file].blocks.items():
                # Linked data-blocks are found in libraries by their name alone. A wrong match is
                # harmless, as it can only make more frames count as changed.
                if not block.is_linked:
                    self._linkable[block.name].append((file, key))
        main = version[MAIN]
        self.scene = f"SC{scene}" if scene else main.open_scene
        self._own = own = main.scenes.get(self.scene)
        text = repr(overrides).replace("\\", "")
        assigned = [key for key, one in main.blocks.items() if _is_named(one, text)]
        self.blocks = self._used([self.scene, *assigned] if own else [], silent=True)
        scenes = {
            (file, key): found
            for file, key in self.blocks
            if (found := version[file].scenes.get(key))
        }
        self.reach = max((one.reach for one in scenes.values()), default=0.0)
        for name, value in overrides.items():
            if inventories.REACHING.search(name) and value is not False:
                shutter = value if isinstance(value, (int, float)) else math.inf
                self.reach = max(self.reach, 1, shutter, *(s.shutter for s in scenes.values()))
        # Drivers read other scenes in their saved state, so the frame range and the current frame
        # of those scenes are compared, too.
        others = {
            place: (one.frames, one.current_frame, self.blocks[place].overwritten)
            for place, one in scenes.items()
            if one is not own
        }
        self.setup = self.scene, {key: version[key].colours for key, _ in self.blocks}, others
        self._may_be_workbench = any(one.may_be_workbench for one in scenes.values())
        self._may_be_workbench |= "workbench" in text.lower()
        self._has_overrides = any(one.is_override for one in self.blocks.values())
        self.current_frame = own and own.current_frame
        heard = self._used([self.scene, *own.sound.uses] if own else [], silent=False)
        sounds = {place: (one.digest, self._played(place)) for place, one in heard.items()}
        self.besides = {
            codes.RANGE: own and own.frames,
            codes.OUTPUT: own and own.output,
            codes.VARIANTS: main.blocks.get(main.variants),
            codes.SOUND: (
                own and own.sound.digest,
                {place: one for place, one in sounds.items() if place[1][:2] in ("SK", "SO")},
            ),
        }

    def _played(self, place: _Place) -> list[dict[str, Curve]]:
        file = self.version[place[0]]
        return [file.actions[index] for index in file.blocks[place[1]].actions]

    def _used(self, keys: Iterable[str], *, silent: bool) -> dict[_Place, Block]:
        found: dict[_Place, Block] = {}
        waiting = [(MAIN, key) for key in keys]
        for place in waiting:  # The loop appends to this list.
            block = self.version[place[0]].blocks[place[1]]
            is_only_heard = place[1].startswith("SK") and not (block.limits or block.is_linked)
            if place not in found and not (silent and is_only_heard):
                found[place] = block
                used = [(place[0], key) for key in block.uses]
                for one in self._linkable[block.name] if block.is_linked else used:
                    self._users.setdefault(one, place)
                    waiting.append(one)
        return found

    def limits(self) -> Iterator[Notice]:
        for file in self.version.values():
            if file.format != inventories.FORMAT or not self._own:
                yield Notice(codes.UNREADABLE)
            if file.limit:
                yield file.limit
        for (key, _), block in self.blocks.items():
            # Linked objects are always in Object Mode.
            yield from (one for one in block.limits if key == MAIN or one.code != codes.EDIT_MODE)
            if block.is_linked and not self._linkable[block.name]:
                yield Notice(codes.UNJUDGED, {"what": f"the missing {codes.label(block.name)}"})
        for name, value in self._overrides.items():
            is_foreign = name.endswith("engine") and not any(
                e in str(value).lower() for e in _ENGINES
            )
            if is_foreign or inventories.RELIED_ON.search(inventories.without_names(name)):
                yield Notice(codes.READS_ALL, {"what": f"the override {name}"})

    def is_edited(self, place: _Place, old: Block, new: Block) -> bool:
        # A library override starts from the library's stored values, and may play other animation.
        # So those values count even where the library's own keyframes replace them.
        is_copied = place[0] != MAIN and self._has_overrides
        return (
            old.digest != new.digest
            or any(old.values[path] != new.values[path] for path in old.values.keys() & new.values)
            or (is_copied and old.overwritten != new.overwritten)
            or (self._may_be_workbench and old.active_textures != new.active_textures)
        )

    def title(self, place: _Place) -> str:
        """Return a data-block's name for people, who know a light or mesh by its object's name."""
        user = self._users.get(place)
        is_data = place[1][:2] in _DATA and user and user[1][:2] in ("OB", "ME", "CU", "LT")
        return self.title(user) if user and is_data else self.blocks[place].name[2:]

    def label(self, place: _Place) -> str:
        return f"the {codes.label(place[1][:2] + self.title(place))}"


def _is_named(block: Block, overrides: str) -> bool:
    name = block.name[2:].replace("\\", "")
    return any(f"{quote}{name}{quote}" in overrides for quote in "'\"")
