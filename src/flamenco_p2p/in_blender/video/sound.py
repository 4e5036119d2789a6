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

from ...common.protocol.videos import SCENE_SETTINGS, VideoRequest

_MAX_VOLUME = 100  # no scene or strip can be louder

_MIXING_SILENCE_S = 120  # for so long, a file that is being mixed may not grow
_WAVE_HEADER_BYTES = 44
_WAVE_FORMAT_AT = 20  # bytes from the beginning of the file
_WAVE_FORMAT_PCM = b"\x01\x00"
_WAVE_FORMAT_EXTENSIBLE = b"\xfe\xff"


def live_speakers(scene: Any, request: VideoRequest) -> set[Any]:
    """Return the speakers that can play while the video is encoded, as in Blender's own videos.

    A mixdown follows their movement in other steps. It is still needed if frames are left out, or
    if the scene's volume may differ from 1, which is that of the edit.
    """
    is_whole = request.video == SCENE_SETTINGS and request.sound and len(request.runs) == 1
    if not is_whole or request.runs[0][0] < 0 or scene.audio_volume != 1 or scene.animation_data:
        return set()
    return {obj.data for obj in scene.objects if obj.type == "SPEAKER" and not obj.data.muted}


def lower_volume(scene: Any) -> float:
    """Lower the scene's volume by the video's, if possible; return the factor that undoes it.

    A mixdown, even of floats, clips peaks that the video's volume would bring into range.
    """
    volume = scene.audio_volume
    scene.audio_volume = _MAX_VOLUME
    scene.frame_set(scene.frame_current)
    if scene.audio_volume != _MAX_VOLUME:  # keys or a driver set it
        return 1
    factor: float = max(scene.render.ffmpeg.audio_volume, 1 / _MAX_VOLUME)
    scene.audio_volume = volume * factor
    return 1 / factor


def save_sound(scene: Any, path: str, runs: Sequence[Sequence[int]]) -> bool:
    """Save the scene's sound of some runs of frames, one after the other.

    A run is a first frame and a number of frames. Returns False if everything is silent.
    """
    first = min(start for start, _ in runs)
    end = max(start + count for start, count in runs)
    mixdown = f"{path}.whole.wav"
    _mix_down(scene, mixdown, first, end)
    _use_plain_header(mixdown)
    runs_in_mixdown = [(start - first, count) for start, count in runs]
    has_sound = _copy_runs(mixdown, path, runs_in_mixdown, scene.render.fps / scene.render.fps_base)
    Path(mixdown).unlink()
    if not has_sound:
        Path(path).unlink()
    return has_sound


def _mix_down(scene: Any, path: str, first: int, end: int) -> None:
    """Mix the scene's sound of a range of frames into a WAV file."""
    own_range = scene.frame_start, scene.frame_end
    scene.frame_start, scene.frame_end = first, end
    scene.audio_doppler_factor = 0  # only a mixdown has this effect, Blender's videos do not
    scene.frame_set(first)
    try:
        bpy.ops.sound.mixdown(
            filepath=path, container="WAV", codec="PCM", format="S16", **_sound_settings(scene)
        )
        _wait_until_mixed(Path(path))
    finally:
        scene.frame_start, scene.frame_end = own_range


def _copy_runs(source: str, target: str, runs: list[tuple[int, int]], fps: float) -> bool:
    """Copy runs of frames, counted from 0, between WAV files; return whether any has sound."""
    has_sound = False
    with wave.open(source) as mixed, wave.open(target, "wb") as cut:
        cut.setparams(mixed.getparams())
        sample_bytes = mixed.getsampwidth() * mixed.getnchannels()
        sample_rate = mixed.getframerate()
        total_frames = written_samples = 0
        for start, count in runs:
            total_frames += count
            samples = round(total_frames / fps * sample_rate) - written_samples
            position = round(start / fps * sample_rate)
            mixed.setpos(min(position, mixed.getnframes()))
            for part in _read_padded(mixed, samples, sample_bytes):
                has_sound = has_sound or bool(part.strip(b"\0"))
                cut.writeframesraw(part)
            written_samples += samples
    return has_sound


def _wait_until_mixed(path: Path) -> None:
    """Wait until a mixdown is complete, as Blender 5.2 may go on mixing in a thread.

    Blender writes the file's length into its header last.
    """
    last_size = 0
    grown_s = time.monotonic()
    while time.monotonic() - grown_s < _MIXING_SILENCE_S:
        with suppress(OSError), path.open("rb") as file:
            stated_size = int.from_bytes(file.read(8)[4:], "little") + 8
            size = file.seek(0, os.SEEK_END)
            if size == stated_size and stated_size > _WAVE_HEADER_BYTES:
                return
            if size != last_size:
                last_size = size
                grown_s = time.monotonic()
        time.sleep(0.02)
    raise TimeoutError("Blender has not finished mixing the sound.")


def _sound_settings(scene: Any) -> dict[str, Any]:
    """Return the settings with which Blender mixes the sound of the scene's own videos."""
    if "mixrate" not in bpy.ops.sound.mixdown.get_rna_type().properties:
        return {}  # before 5.0, Blender takes them from the scene
    video = scene.render.ffmpeg
    return {"channels": video.audio_channels, "mixrate": video.audio_mixrate}


def _use_plain_header(path: str) -> None:
    """Mark a WAV file as plain PCM, so that `wave` reads it.

    Before Python 3.12, `wave` refuses the format number for over two channels; the rest is equal.
    """
    with Path(path).open("r+b") as file:
        file.seek(_WAVE_FORMAT_AT)
        if file.read(2) == _WAVE_FORMAT_EXTENSIBLE:
            file.seek(_WAVE_FORMAT_AT)
            file.write(_WAVE_FORMAT_PCM)


def _read_padded(mixed: wave.Wave_read, count: int, sample_bytes: int) -> Iterator[bytes]:
    """Yield this many samples, with silence after the end."""
    while count > 0:
        chunk = min(count, 1_000_000)
        yield mixed.readframes(chunk).ljust(chunk * sample_bytes, b"\0")
        count -= chunk
