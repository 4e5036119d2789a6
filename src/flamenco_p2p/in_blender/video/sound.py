"""Mix a scene's sound for a video of frames that were rendered before."""

from __future__ import annotations

import os
import time
import wave
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import bpy

from ..protocol.videos import SCENE_SETTINGS, VideoRequest

MAX_VOLUME = 100  # of a scene or a strip

MIXING_SILENCE_S = 120  # for so long, a file that is being mixed may not grow
WAVE_HEADER_BYTES = 44
WAVE_FORMAT_AT = 20  # bytes from the beginning of the file
WAVE_FORMAT_PCM, WAVE_FORMAT_EXTENSIBLE = b"\x01\x00", b"\xfe\xff"


def live_speakers(scene: Any, request: VideoRequest) -> set[Any]:
    """Return the speakers that can play while the video is encoded, as in Blender's own videos.

    A mixdown follows their movement in other steps. It is still needed if frames are left out, or
    if the scene's volume may differ from 1, which is that of the edit.
    """
    is_whole = request.video == SCENE_SETTINGS and request.sound and len(request.runs) == 1
    if not is_whole or request.runs[0][0] < 0 or scene.audio_volume != 1 or scene.animation_data:
        return set()
    return {one.data for one in scene.objects if one.type == "SPEAKER" and not one.data.muted}


def lower_volume(scene: Any) -> float:
    """Lower the scene's volume by the video's, if possible; return the factor that undoes it.

    A mixdown, even of floats, clips peaks that the video's volume would bring into range.
    """
    volume, scene.audio_volume = scene.audio_volume, MAX_VOLUME
    scene.frame_set(scene.frame_current)
    if scene.audio_volume != MAX_VOLUME:  # keys or a driver set it
        return 1
    factor: float = max(scene.render.ffmpeg.audio_volume, 1 / MAX_VOLUME)
    scene.audio_volume = volume * factor
    return 1 / factor


def save_sound(scene: Any, path: str, runs: Sequence[Sequence[int]]) -> bool:
    """Save the scene's sound of some runs of frames, one after the other.

    A run is a first frame and a number of frames. Returns False if everything is silent.
    """
    before = scene.frame_start, scene.frame_end
    first = min(start for start, _ in runs)
    scene.frame_start, scene.frame_end = first, max(start + count for start, count in runs)
    scene.audio_doppler_factor = 0  # only a mixdown has this effect, Blender's videos do not
    scene.frame_set(first)
    whole = f"{path}.whole.wav"
    try:
        bpy.ops.sound.mixdown(
            filepath=whole, container="WAV", codec="PCM", format="S16", **sound_settings(scene)
        )
        wait_until_mixed(Path(whole))
    finally:
        scene.frame_start, scene.frame_end = before
    use_plain_header(whole)
    per_second = scene.render.fps / scene.render.fps_base
    has_sound = False
    with wave.open(whole) as mixed, wave.open(path, "wb") as cut:
        cut.setparams(mixed.getparams())
        size = mixed.getsampwidth() * mixed.getnchannels()
        done = written = 0
        for start, count in runs:
            done += count
            count_needed = round(done / per_second * mixed.getframerate()) - written
            at = round((start - first) / per_second * mixed.getframerate())
            mixed.setpos(min(at, mixed.getnframes()))
            for part in read_padded(mixed, count_needed, size):
                has_sound = has_sound or bool(part.strip(b"\0"))
                cut.writeframesraw(part)
            written += count_needed
    Path(whole).unlink()
    if not has_sound:
        Path(path).unlink()
    return has_sound


def wait_until_mixed(path: Path) -> None:
    """Blender 5.2 may go on mixing in a thread. It writes the file's length into it last."""
    size, grown_s = 0, time.monotonic()
    while time.monotonic() - grown_s < MIXING_SILENCE_S:
        with suppress(OSError), path.open("rb") as file:
            length = int.from_bytes(file.read(8)[4:], "little") + 8
            if (now := file.seek(0, os.SEEK_END)) == length > WAVE_HEADER_BYTES:
                return
            if now != size:
                size, grown_s = now, time.monotonic()
        time.sleep(0.02)
    raise TimeoutError("Blender has not finished mixing the sound.")


def sound_settings(scene: Any) -> dict[str, Any]:
    """Return the settings with which Blender mixes the sound of the scene's own videos."""
    if "mixrate" not in bpy.ops.sound.mixdown.get_rna_type().properties:
        return {}  # before 5.0, Blender takes them from the scene
    video = scene.render.ffmpeg
    return {"channels": video.audio_channels, "mixrate": video.audio_mixrate}


def use_plain_header(path: str) -> None:
    """Before 3.12, `wave` refuses the format number for over two channels; the rest is equal."""
    with Path(path).open("r+b") as file:
        file.seek(WAVE_FORMAT_AT)
        if file.read(2) == WAVE_FORMAT_EXTENSIBLE:
            file.seek(WAVE_FORMAT_AT)
            file.write(WAVE_FORMAT_PCM)


def read_padded(mixed: Any, count: int, size: int) -> Iterator[bytes]:
    """Yield this many samples, with silence after the end."""
    while count > 0:
        chunk = min(count, 1_000_000)
        yield mixed.readframes(chunk).ljust(chunk * size, b"\0")
        count -= chunk
