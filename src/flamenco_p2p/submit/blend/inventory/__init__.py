"""Read the inventory of a .blend, a summary for comparing its versions, without Blender.

`rules/changes/README.md` explains how two inventories prove that a frame is unchanged.
"""

import hashlib
import struct
from compression.zstd import ZstdError
from pathlib import Path
from typing import Final

from flamenco_p2p.common.jobs.stored_variants import TEXT_NAME
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices import changes as codes
from flamenco_p2p.rules.changes import inventories
from flamenco_p2p.rules.changes.inventories import Block, Curve, Inventory, Scene
from flamenco_p2p.submit.blend.inventory import limits, pieces
from flamenco_p2p.submit.blend.inventory.animation import Channel, Player, curve_of
from flamenco_p2p.submit.blend.inventory.cycles import blocks_in_cycles
from flamenco_p2p.submit.blend.inventory.digests import digest_of, orphans
from flamenco_p2p.submit.blend.inventory.ignored_parts import drop_ignored_parts
from flamenco_p2p.submit.blend.inventory.pieces import DataBlock, File

_MOTION_BLUR, _VECTOR_PASS, _SINGLE_LAYER = 1 << 14, 1 << 9, 1 << 9
_ACTIVE_TEXTURE: Final = 1 << 14 | 1 << 19
_DAMAGED: Final = (
    ValueError, LookupError, ArithmeticError, TypeError, RuntimeError, StopIteration, MemoryError,
    EOFError, struct.error, ZstdError,
)  # fmt: skip
_OF_SOUND: Final = ("sequence_editor.", "audio_")


def read_inventory(path: Path) -> Inventory:
    """Read the inventory of a .blend. Raises `OSError`. Blocks.

    A damaged file gets an inventory that proves no frame unchanged, unless the file stays exactly
    the same.
    """
    with path.open("rb") as file:
        try:
            return _Reader(pieces.read(file)).inventory()
        except _DAMAGED:
            file.seek(0)
            content = hashlib.file_digest(file, "sha256").digest()
            return Inventory(inventories.FORMAT, content, limit=Notice(codes.UNREADABLE))


class _Reader:
    def __init__(self, file: File) -> None:
        self._file = file
        self._keys = _keys_of(file)
        self._scenes: dict[str, Scene] = {}
        self._actions: list[dict[str, Curve]] = []
        # Many data-blocks may play the same action, which is stored only once. This maps each
        # action to its index in `_actions`.
        self._indexes: dict[tuple[str, int, int], int] = {}
        self._players = {
            address: [
                Player(file, one, each)
                for each in (one.head, one.name[:2] != "SC" and one.head.follow("nodetree"))
                if each
            ]
            for address, one in file.blocks.items()
        }
        self._values = {
            address: {k: v for player in players for k, v in player.take_values().items()}
            for address, players in self._players.items()
        }
        drivers = {k: [one for each in v for one in each.drivers] for k, v in self._players.items()}
        self._in_cycles = {*blocks_in_cycles(file, drivers)}

    def inventory(self) -> Inventory:
        file, settings = self._file, self._file.settings
        is_too_new = file.blender > inventories.LAST_BLENDER
        return Inventory(
            inventories.FORMAT,
            file.content,
            file.blender,
            settings.take("colorspace_scene_linear_to_xyz"),
            self._keys.get(settings["curscene"], ""),
            {self._keys[address]: self._block(one) for address, one in file.blocks.items()},
            self._scenes,
            self._actions,
            Notice(codes.NEW_BLENDER) if is_too_new else limits.of_file(file),
            f"TX{TEXT_NAME}",
        )

    def _block(self, block: DataBlock) -> Block:
        if block.is_linked:
            return Block(block.name, is_linked=True)
        players = self._players[block.address]
        played = [one for player in players for one in player.plain or ()]
        found = limits.of_block(self._file, block, played)
        if block.address in self._in_cycles:
            what = f"a dependency cycle with the {codes.label(block.name)}"
            found += (Notice(codes.READS_ALL, {"what": what}),)
        roots = [block.address, *orphans(block.pieces, block.address)]
        actions, of_sound = [], []
        for player in players:
            if player.plain is None:
                roots.append(0)
                continue
            roots.append(player.data["drivers.first"] if player.data else 0)
            player.owner.take("adt")
            if player.data and player.plain:
                prefix = "" if player.owner is block.head else "node_tree."
                key = prefix, player.data["action"], player.data["slot_handle"]
                if block.name[:2] == "SC" and limits.has_only_sound(block.head):
                    of_sound += [one for one in player.plain if one.path.startswith(_OF_SOUND)]
                if key not in self._indexes:
                    self._indexes[key] = len(self._actions)
                    shown = [one for one in player.plain if one not in of_sound]
                    self._actions.append(self._curves(shown, prefix))
                actions.append(self._indexes[key])
        if block.name[:2] == "SC":
            self._scenes[self._keys[block.address]] = self._take_scene(block, of_sound)
            if block.head["r.scemode"] & _SINGLE_LAYER:
                roots.append(self._file.settings["cur_view_layer"])
        # A library override treats the shape keys as part of their mesh.
        keys = self._players.get(block.head["key"], ())
        replaced = {f"shape_keys.{path}" for one in keys for path in one.replaced}
        drop_ignored_parts(self._file, block, players[0].replaced | replaced)
        digest, uses = digest_of(block.pieces, roots, self._keys)
        overwritten, nodes = b"".join(one.overwritten for one in players), block.of_type["bNode"]
        active = tuple(one["identifier"] for one in nodes if one["flag"] & _ACTIVE_TEXTURE)
        return Block(
            block.name, digest, uses, self._values[block.address], tuple(actions), found,
            overwritten, active, is_override=bool(block.head["id.override_library"]),
        )  # fmt: skip

    def _curves(self, channels: list[Channel], prefix: str = "") -> dict[str, Curve]:
        curves = {
            f"{prefix}{one.path}[{one.index_}]": curve_of(one, self._keys) for one in channels
        }
        if len(curves) < len(channels):
            raise ValueError("Two F-curves have one property")
        return curves

    def _take_scene(self, block: DataBlock, of_sound: list[Channel]) -> Scene:
        """Move the range, current frame, output and sound out of a scene's digest into a `Scene`.

        A change of these settings leaves the pictures as they are.
        """
        head, editor = block.head, block.head.follow("ed")
        strips, sounds = digest_of(
            block.pieces, [editor["seqbase.first"] if editor else 0], self._keys
        )
        muted = [one["flag"] for one in editor.items("channels")] if editor and sounds else []
        sound = repr((strips, muted, head.take("audio"), self._curves(of_sound))).encode()
        if limits.has_only_sound(head):
            head.take("ed")
        has_vectors = any(
            one["passflag"] & _VECTOR_PASS for one in head.items("view_layers")
        ) or any(
            one["data.val"] and one.text("name").startswith("denoising_store_")
            for one in block.of_type["IDProperty"]
        )
        shutter = abs(head["r.blurfac"])
        scene = Scene(
            (head["r.sfra"], head["r.efra"], head["r.frame_step"]),
            head["r.cfra"],
            shutter,
            max(shutter * bool(head["r.mode"] & _MOTION_BLUR), float(has_vectors)),
            pieces.digest(head.text("r.pic").encode() + head.take("r.ffcodecdata")),
            Block("", pieces.digest(sound), sounds),
            may_be_workbench=head.text("r.engine") == "BLENDER_WORKBENCH" or bool(head["ed"]),
        )
        for name in ("r.sfra", "r.efra", "r.frame_step", "r.cfra", "r.pic"):
            head.take(name)
        return scene


def _keys_of(file: File) -> dict[int, str]:
    """Return a unique key for each data-block: its name, and the path of its library."""
    keys: dict[str, int] = {}
    for address, block in file.blocks.items():
        library = file.blocks.get(block.head["lib" if block.is_linked else "id.lib"])
        key = f"{block.name}\n{library.head.text('name')}" if library else block.name
        while keys.setdefault(key, address) != address:  # A library may be packed several times.
            key += "\n"
    return {address: key for key, address in keys.items()}
