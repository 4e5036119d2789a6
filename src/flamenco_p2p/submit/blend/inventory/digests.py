"""Digest the data of a .blend along its pointers, without memory addresses and ignored parts."""

from collections.abc import Iterable, Mapping
from itertools import chain

from flamenco_p2p.submit.blend.inventory.pieces import Piece, digest


def digest_of(
    pieces: Mapping[int, Piece], roots: Iterable[int], keys: Mapping[int, str]
) -> tuple[bytes, tuple[str, ...]]:
    """Return a digest of all pieces that `roots` lead to, and the data-blocks that they use.

    `keys` maps the address of every data-block in the file to its unique name.
    """
    tokens: dict[int, bytes] = {0: b"0"}
    waiting: list[Piece] = []
    uses: list[str] = []

    def token(address: int) -> bytes:
        if (piece := pieces.get(address)) is None:
            if address not in keys:
                return b"0"  # Blender reads a dangling pointer as null.
            uses.append(keys[address])
            found = b"K%b\0" % keys[address].encode()
        # A piece without pointers counts by its content, and not by its identity, as Blender may
        # store equal arrays once or twice.
        elif not piece.layout.has_pointers:
            found = _counting(piece)
        else:
            waiting.append(piece)
            found = b"P%d," % len(waiting)
        tokens[address] = found
        return found

    parts = [token(one) for one in roots]
    for piece in waiting:  # `token` appends to this list.
        parts.append(_counting(piece))
        addresses = chain.from_iterable(piece.layout.pointers.iter_unpack(piece.data))
        parts += [tokens.get(one) or token(one) for one in addresses]
    return digest(b"".join(parts)), tuple(uses)


def _counting(piece: Piece) -> bytes:
    layout, data = piece.layout, piece.data
    if layout.is_masked:
        count = len(data) // layout.size
        mask = layout.mask_number if count == 1 else int.from_bytes(layout.mask * count)
        data = (int.from_bytes(data) & mask).to_bytes(len(data))
    return b"D%b%d,%b" % (layout.tag, len(data), data)


def orphans(pieces: Mapping[int, Piece], head: int) -> list[int]:
    """Return the pieces to which no known pointer leads.

    They must still go into the digest, because a pointer to them may be hidden in plain bytes.
    """
    known = {head}
    for piece in pieces.values():
        if piece.layout.has_pointers:
            known.update(*piece.layout.onward_pointers.iter_unpack(piece.data))
    return [address for address in pieces if address not in known]
