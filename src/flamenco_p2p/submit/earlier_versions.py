"""Decide whether an earlier job of a shot has rendered it in the same way as a new job would."""

from collections.abc import Sequence
from typing import Final

from flamenco_p2p.farm.kept import FinishedFrame
from flamenco_p2p.submit.differing_settings import differing_keys, differing_settings
from flamenco_p2p.submit.job_sources import JobSource
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.wire.submissions import BlenderProfile

BESIDES_PICTURES: Final = frozenset(
    {
        "frames", "skipped_frames", "skipped_folder", "fps", "sound", "video_folder", "overwrite",
        "render_output_root", "render_output_path", "add_path_components", "no_extension",
        "frame_files", "other_files", "node_folders", "output_rules", "image_file_extension",
        "view_settings", "scene_samples",
    }
)  # fmt: skip
"""Settings that choose the frames, their files and the video, or only describe the scene."""
FILE_NAME: Final = frozenset({"blendfile", "shown_file"})


def has_same_settings(old: JobSource, new: JobSource) -> bool:
    """Return whether the artist has chosen the same job type, settings and overrides for two jobs.

    Settings that are read from the scene may differ, since that counts as a change of the file.
    """
    chosen = {"scene", *old.recipe.settings, *new.recipe.settings} - BESIDES_PICTURES - FILE_NAME
    return (
        old.job.get("type") == new.job.get("type")
        and old.recipe.labels == new.recipe.labels
        and not differing_keys(old.job.get("overrides", {}), new.overrides)
        and not chosen & differing_settings(old, new)
    )


def other_surroundings(old: JobSource, new: JobSource) -> list[str]:
    """Name the differences of two jobs apart from files and settings, such as their add-ons."""

    def facts(source: JobSource) -> dict[str, object]:
        job, wanted = source.job, source.wanted
        return {
            "the job type": job.get("type_etag"),
            "the choice of devices": job.get("device", {}).get("cpu_allowed"),
            "the colour configuration": (wanted.profile.colours, wanted.profile.colour_context),
            "the add-ons": _addons(wanted.profile),
            "the copied folders": sorted(wanted.whole_folders),
        }

    return [f"{name} changed" for name in differing_keys(facts(old), facts(new))]


def _addons(profile: BlenderProfile) -> dict[str, object]:
    return {one.module: (one.path, one.preferences, one.copy) for one in profile.addons}


async def frames_of_submitted_files(
    comparison: Comparison, old: JobSource, frames: Sequence[FinishedFrame]
) -> set[int]:
    """Return the frames of a job that show its files as they were at the submission.

    This leaves out frames that the artist had the job keep without proof, and frames that were
    rendered after a file in a shared folder was saved again.
    """
    proved = [one for one in frames if one.is_proved]
    if old.output:  # The job's files were copied, so later saves cannot have affected it.
        return {one.frame for one in proved}
    # Flamenco's worker does not report which state of a file it has opened.
    is_doubtful = await comparison.was_saved_meanwhile(old)
    return {
        one.frame
        for one in proved
        if (old.was_submitted(one.opened) if one.opened else not is_doubtful)
    }
