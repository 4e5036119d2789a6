"""Join MP4 files without encoding them again. Most machines have no FFmpeg, and Blender cannot.

The format is ISO/IEC 14496-12: a file is a tree of *boxes*, each with a size and a kind of four
letters. The box `mdat` has the data, and the tables in `moov` say where each *sample*, here a
picture, lies and when it is shown. Everything here blocks.
"""

import math
import struct
from collections.abc import Iterable, Iterator, Mapping, Sequence
from fractions import Fraction
from itertools import accumulate, chain, repeat
from pathlib import Path
from typing import Final, NamedTuple

_TABLES: Final = "mdia/minf/stbl"
_FILE_TYPE: Final = b"isom\0\0\2\0isomiso2avc1mp41"
_FLAGS: Final = bytes(4)  # Most boxes begin with a version and flags, which are 0 here.
_DATA_AT: Final = 8 + len(_FILE_TYPE) + 16  # The data of a joined file begins at this byte.
_PICTURE_FIELDS_BYTES: Final = 78  # In a description of pictures, boxes follow these fields.
_MIN_TIMESCALE: Final = 10_000  # Players get at least as many ticks a second as from FFmpeg.
_MAX_32_BITS: Final = (1 << 32) - 1

# These are the places of numbers in the headers of the movie, a track and its media.
_TIMESCALE_AT: Final = 12
_DURATION_AT: Final = 16
_TRACK_ID_AT: Final = 12
_TRACK_DURATION_AT: Final = 20
_NEXT_TRACK_ID_AT: Final = 96


class CannotJoin(Exception):
    """A file is damaged, or does not fit to the others."""


class _Box(NamedTuple):
    kind: str
    content: bytes
    at: int  # The content begins at this byte of its parent.


class Clip:
    """An MP4 file with a track of pictures, which lie in one piece. Raises `CannotJoin`."""

    def __init__(self, file: bytes) -> None:
        self.movie = _find(file, "moov")
        self.track = _track(self.movie, b"vide")
        tables = _find(self.track, _TABLES)
        self.description = _without_bit_rate(_find(tables, "stsd"))
        self.sizes = _sample_sizes(_find(tables, "stsz"))
        self.data = _find(file, "mdat")
        if sum(self.sizes) != len(self.data):
            raise CannotJoin("a video has other data than its pictures")
        optional = {box.kind: box.content for box in _boxes(tables)}
        every = [(number,) for number in range(1, len(self.sizes) + 1)]
        keyframes = _rows(optional["stss"], "I") if "stss" in optional else every
        self.keyframes = [number for (number,) in keyframes]
        self.places = _places(_find(tables, "stts"), optional.get("ctts"))
        if len(self.places) != len(self.sizes) or 1 not in self.keyframes:
            raise CannotJoin("a video's tables are incomplete")


def join(parts: Iterable[Path], rate: Fraction, target: Path, sound: Path | None = None) -> None:
    """Write a video of all parts' pictures, with the sound track of the MP4 file `sound`.

    Raises `CannotJoin` and `OSError`.
    """
    pictures = _Pictures()
    sound_file = b"" if sound is None else sound.read_bytes()
    with target.open("wb") as file:
        file.seek(_DATA_AT)
        if sound_file:
            file.write(_find(sound_file, "mdat"))
        for part in parts:
            clip = Clip(part.read_bytes())
            pictures.add(clip, file.tell())
            file.write(clip.data)
        data_bytes = file.tell() - _DATA_AT
        file.write(_movie(pictures, rate, sound_file))
        file.seek(0)
        file.write(_box("ftyp", _FILE_TYPE) + struct.pack(">I4sQ", 1, b"mdat", 16 + data_bytes))


class _Pictures:
    """Collects the tables of clips for their joined track. Each clip becomes one chunk of data."""

    first: Clip

    def __init__(self) -> None:
        self.sizes: list[int] = []
        self._keyframes: list[int] = []
        self._delays: list[int] = []  # A picture is shown so many frames after it is decoded.
        self._chunks: list[tuple[int, int]] = []  # Each is an offset and a number of pictures.

    def add(self, clip: Clip, offset: int) -> None:
        if not self._chunks:
            self.first = clip
        elif clip.description != self.first.description:
            raise CannotJoin("the frames differ in size or colour space")
        self._keyframes += [len(self.sizes) + number for number in clip.keyframes]
        self._delays += [shown - decoded for decoded, shown in enumerate(clip.places)]
        self._chunks.append((offset, len(clip.sizes)))
        self.sizes += clip.sizes

    def track(self, rate: Fraction, duration: int) -> bytes:
        """Return the joined track. `duration` is in the movie's timescale."""
        count, finer = len(self.sizes), math.ceil(_MIN_TIMESCALE / rate.numerator)
        step = rate.denominator * finer
        # No picture may be shown before it is decoded, so all are delayed, and an edit skips that.
        lead = -min(self._delays)
        chunks = [(number, size, 1) for number, (_, size) in enumerate(self._chunks, start=1)]
        tables = [
            _box("stsd", self.first.description),
            _table("stts", "II", [(count, step)]),
            _table("stss", "I", zip(self._keyframes)),
            _table("ctts", "II", [(1, (delay + lead) * step) for delay in self._delays]),
            _table("stsc", "III", chunks),
            _box("stsz", _FLAGS + struct.pack(f">II{count}I", 0, count, *self.sizes)),
            _offsets([offset for offset, _ in self._chunks]),
        ]
        own = self.first.track
        header = _header(own, "tkhd", {_TRACK_ID_AT: 1, _TRACK_DURATION_AT: duration})
        times = {_TIMESCALE_AT: rate.numerator * finer, _DURATION_AT: count * step}
        media = _replaced(_find(own, "mdia"), "minf/stbl", b"".join(tables))
        media = _replaced(media, "mdhd", _header(media, "mdhd", times))
        edits = _table("elst", "IIHH", [(duration, lead * step, 1, 0)])
        return _box("trak", _box("tkhd", header) + _box("edts", edits) + _box("mdia", media))


def _movie(pictures: _Pictures, rate: Fraction, sound_file: bytes) -> bytes:
    # The times of a sound track stay valid only with the header of its own movie.
    movie = _find(sound_file, "moov") if sound_file else pictures.first.movie
    (timescale,) = _unpack("I", _find(movie, "mvhd"), _TIMESCALE_AT)
    duration = math.ceil(len(pictures.sizes) * timescale / rate)
    header = _header(movie, "mvhd", {_DURATION_AT: duration, _NEXT_TRACK_ID_AT: 3})
    sound = _sound_track(sound_file) if sound_file else b""
    return _box("moov", _box("mvhd", header) + pictures.track(rate, duration) + sound)


def _sound_track(file: bytes) -> bytes:
    """Return a file's sound track, for a joined file whose data begins with that file's."""
    track = _track(_find(file, "moov"), b"soun")
    shift = _DATA_AT - next(box.at for box in _boxes(file) if box.kind == "mdat")
    offsets = [at + shift for (at,) in _rows(_find(track, f"{_TABLES}/stco"), "I")]
    others = (box for box in _boxes(_find(track, _TABLES)) if box.kind != "stco")
    tables = b"".join(_box(box.kind, box.content) for box in others) + _offsets(offsets)
    track = _replaced(track, "tkhd", _header(track, "tkhd", {_TRACK_ID_AT: 2}))
    return _box("trak", _replaced(track, _TABLES, tables))


def _track(movie: bytes, handler: bytes) -> bytes:
    for box in _boxes(movie):
        if box.kind == "trak" and _find(box.content, "mdia/hdlr")[8:12] == handler:
            return box.content
    raise CannotJoin("a video lacks a track")


def _without_bit_rate(descriptions: bytes) -> bytes:
    """Return a track's description without the only fact in which matching clips differ."""
    match [*_boxes(descriptions[8:])]:
        case [_Box(codec, content, _)]:
            fields, boxes = content[:_PICTURE_FIELDS_BYTES], content[_PICTURE_FIELDS_BYTES:]
            kept = (_box(one.kind, one.content) for one in _boxes(boxes) if one.kind != "btrt")
            return descriptions[:8] + _box(codec, fields + b"".join(kept))
        case _:
            raise CannotJoin("a video changes its format")


def _sample_sizes(table: bytes) -> list[int]:
    common_size, count = _unpack("II", table, 4)
    return [common_size] * count if common_size else [*_unpack(f"{count}I", table, 12)]


def _places(durations: bytes, delays: bytes | None) -> list[int]:
    """Return at which place each picture is shown, in the order in which they are decoded."""
    decoded = [0, *accumulate(_expanded(_rows(durations, "II")))][:-1]
    later = repeat(0) if delays is None else _expanded(_rows(delays, "Ii"))
    shown = [time + delay for time, delay in zip(decoded, later, strict=False)]
    place_of = {time: place for place, time in enumerate(sorted(shown))}
    return [place_of[time] for time in shown]


def _expanded(runs: Iterable[Sequence[int]]) -> Iterator[int]:
    return chain.from_iterable(repeat(value, count) for count, value in runs)


# --- Reading and writing boxes.


def _boxes(parent: bytes) -> Iterator[_Box]:
    at = 0
    while at < len(parent):
        (size,), start = _unpack("I", parent, at), at + 8
        if size == 1:
            (size,), start = _unpack("Q", parent, start), start + 8
        if not start <= at + size <= len(parent):
            raise CannotJoin("a video is cut off")
        yield _Box(parent[at + 4 : at + 8].decode("latin-1"), parent[start : at + size], start)
        at += size


def _find(parent: bytes, path: str) -> bytes:
    kind, _, rest = path.partition("/")
    for box in _boxes(parent):
        if box.kind == kind:
            return _find(box.content, rest) if rest else box.content
    raise CannotJoin(f"a video lacks the box {kind}")


def _replaced(parent: bytes, path: str, content: bytes) -> bytes:
    kind, _, rest = path.partition("/")
    new = _replaced(_find(parent, kind), rest, content) if rest else content
    return b"".join(
        _box(box.kind, new if box.kind == kind else box.content) for box in _boxes(parent)
    )


def _header(parent: bytes, kind: str, numbers: Mapping[int, int]) -> bytes:
    """Return a header with other numbers at the given places."""
    header = bytearray(_find(parent, kind))
    if header[:1] != b"\0" or max(numbers.values()) > _MAX_32_BITS:
        raise CannotJoin("a video is too long")
    for at, number in numbers.items():
        header[at : at + 4] = number.to_bytes(4)
    return bytes(header)


def _unpack(fields: str, content: bytes, at: int) -> tuple[int, ...]:
    try:
        return struct.unpack_from(f">{fields}", content, at)
    except struct.error as error:
        raise CannotJoin("a video is cut off") from error


def _rows(table: bytes, fields: str) -> list[tuple[int, ...]]:
    (count,), size = _unpack("I", table, 4), struct.calcsize(f">{fields}")
    return [_unpack(fields, table, 8 + row * size) for row in range(count)]


def _box(kind: str, content: bytes) -> bytes:
    return (8 + len(content)).to_bytes(4) + kind.encode("latin-1") + content


def _table(kind: str, fields: str, rows: Iterable[Sequence[int]]) -> bytes:
    packed = [struct.pack(f">{fields}", *row) for row in rows]
    return _box(kind, _FLAGS + len(packed).to_bytes(4) + b"".join(packed))


def _offsets(offsets: Sequence[int]) -> bytes:
    kind, field = ("co64", "Q") if max(offsets, default=0) > _MAX_32_BITS else ("stco", "I")
    return _table(kind, field, zip(offsets))
