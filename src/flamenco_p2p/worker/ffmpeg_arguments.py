"""Adapt a job's FFmpeg arguments to the FFmpeg of this machine, and keep the frames' colours.

Job types ask for H.264. If an FFmpeg has no encoder for it, the worker uses the next best one that
players support. Without further arguments, FFmpeg converts colours as for old television sets, and
players show wrong ones.
"""

from collections.abc import Collection, Sequence
from fractions import Fraction
from itertools import pairwise
from typing import Final

DEFAULT_NAMES: Final = ("ffmpeg", "ffmpeg.exe")
H264: Final = "libx264"
_H264_NAMES: Final = ("h264", H264)
_CODEC_OPTIONS: Final = ("-c:v", "-codec:v", "-vcodec")
_X264_OPTIONS: Final = ("-crf", "-preset", "-tune", "-x264-params", "-x264opts", "-profile:v")
_FALLBACK_ENCODERS: Final = (
    ("libopenh264", ("-b:v", "12M")),
    ("h264_videotoolbox", ("-b:v", "12M")),
    ("h264_mf", ("-b:v", "12M")),
    ("libvpx-vp9", ("-crf", "24", "-b:v", "0", "-row-mt", "1", "-cpu-used", "4")),
    ("mpeg4", ("-q:v", "3")),
)  # fmt: skip
"""The encoders to use if H.264 is missing, best first. Every FFmpeg has the last one."""

_FILTER_OPTIONS: Final = ("-vf", "-filter:v")
_BLACK_BACKGROUND_FILTER: Final = "format=gbrap|gbrap16le,setparams=range=pc,premultiply=inplace=1"
_COLOUR_FILTER: Final = (
    "scale=out_color_matrix=bt709:out_range=tv:flags=bicubic+accurate_rnd+full_chroma_int,"
    "setparams=range=tv:colorspace=bt709:color_primaries={}:color_trc={}"
)
_COLOUR_TAGS: Final = "-colorspace bt709 -color_primaries {} -color_trc {} -color_range tv"
"""These options repeat what `_COLOUR_FILTER` sets, as FFmpeg 4's encoders ignore those values."""

_SEGMENT_OPTIONS: Final = (*_CODEC_OPTIONS, "-crf", "-preset", "-g", "-pix_fmt", "-r")
_EVEN_SIZE: Final = ["-vf", "pad=ceil(iw/2)*2:ceil(ih/2)*2"]

# The keys are the codes in a PNG's chunk `cICP`, and the values are FFmpeg's names for them.
_PRIMARIES: Final = {b"\x09": "bt2020", b"\x0c": "smpte432"}
_TRANSFERS: Final = {b"\x10": "smpte2084", b"\x12": "arib-std-b67"}

_NTSC: Final = Fraction(1000, 1001)
_SAME_RATE: Final = 1e-5


def exact_frame_rate(fps: float) -> Fraction:
    """Return the frame rate that a rounded number stands for: 29.97 is 30000/1001.

    If two programs round it differently, a video loses a frame or shows one twice.
    """
    ntsc = round(fps / _NTSC) * _NTSC
    if ntsc and abs(fps / ntsc - 1) < _SAME_RATE and abs(fps - round(fps)) > _SAME_RATE:
        return ntsc
    return Fraction(fps).limit_denominator(1000)


def requested_encoder(args: Sequence[str]) -> str:
    """Return the video encoder that the arguments name; "" if no option names one for video."""
    for option, value in pairwise(args):
        if option in _CODEC_OPTIONS:
            return H264 if value in _H264_NAMES else value
    return ""


def replace_missing_encoder(args: Sequence[str], encoders: Collection[str]) -> list[str]:
    """Use another encoder if H.264 is not among `encoders`, which is empty if they are unknown."""
    if requested_encoder(args) != H264 or not encoders or H264 in encoders:
        return list(args)
    name, encoder_args = next(
        (one for one in _FALLBACK_ENCODERS if one[0] in encoders), _FALLBACK_ENCODERS[-1]
    )
    other_args = remove_options(args, (*_CODEC_OPTIONS, *_X264_OPTIONS))
    return ["-c:v", name, *encoder_args, *other_args]


def suit_segments(args: Sequence[str]) -> bool:
    """Return whether the arguments are known to treat a part of a video as they treat the whole.

    Other filters may depend on the time, such as a fade or a frame counter.
    """
    others = [word for word in remove_options(args, _SEGMENT_OPTIONS) if word != "-y"]
    return requested_encoder(args) == H264 and others in ([], _EVEN_SIZE)


def remove_options(args: Sequence[str], options: Collection[str]) -> list[str]:
    """Return `args` without the given options and the value that follows each of them."""
    kept: list[str] = []
    words = iter(args)
    for word in words:
        if word in options:
            next(words, None)
        else:
            kept.append(word)
    return kept


def add_colour_conversion(args: Sequence[str], frame_start: bytes = b"") -> list[str]:
    """Return arguments for a video that has the colours of its frames in every player.

    Transparent areas become black, as in Blender's videos. Arguments that set colours themselves,
    or that request another kind of pixels, stay unchanged. `frame_start` is the beginning of a
    frame's file, whose header may name a wide gamut or HDR.
    """
    options = dict(pairwise(args))
    pixels = options.get("-pix_fmt", "")
    if not pixels.startswith("yuv") or pixels.startswith("yuva") or "-filter_complex" in options:
        return list(args)
    if any("color" in word or "zscale" in word for word in args):
        return list(args)
    own_filters = [options[name] for name in _FILTER_OPTIONS if options.get(name)]
    named = frame_start.partition(b"\0\0\0\4cICP")[2]
    colours = _PRIMARIES.get(named[:1], "bt709"), _TRANSFERS.get(named[1:2], "bt709")
    filters = _BLACK_BACKGROUND_FILTER, *own_filters[-1:], _COLOUR_FILTER.format(*colours)
    return [
        *remove_options(args, _FILTER_OPTIONS),
        *("-vf", ",".join(filters)),
        *_COLOUR_TAGS.format(*colours).split(),
    ]
