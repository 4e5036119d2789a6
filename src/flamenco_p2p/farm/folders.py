"""Records of what an output folder has at present. Frames are texts such as "1-8,13"."""

from msgspec import Struct

from flamenco_p2p.farm.job_views import Action, JobNotice


class FolderPart(Struct, frozen=True):
    """The frames that a folder has of one version. `job_id`: "" if the farm does not know it.

    `is_whole`: no other job has replaced any of its frames.
    """

    job_id: str
    title: str
    frames: str
    is_whole: bool


class SetAsideRetouch(Struct, frozen=True):
    """A retouch that has made room for another picture of its frame, and its present name."""

    frame: int
    name: str


class FolderVideo(Struct, frozen=True, kw_only=True):
    """A preview video or a final one. `fits`: it was made from the frames that are there now.

    `is_edited`: a person has changed it, so its frames are unknown.
    """

    name: str
    is_final: bool
    fits: bool
    is_edited: bool = False


class FolderContents(Struct, frozen=True, kw_only=True):
    """What a job's output folder has. `folder`: "" if the caller's machine cannot tell.

    `job_id`: the version that is in it; of several `parts`, the last one. `notices`: all of this in
    words. `action`: what the folder needs first. `offers`: what people can do besides.
    `is_being_read`: a newer answer will follow, as the folder is large or slow.
    """

    folder: str = ""
    job_id: str = ""
    parts: tuple[FolderPart, ...] = ()
    retouched: str = ""
    missing: str = ""
    missing_files: int = 0
    set_aside: tuple[SetAsideRetouch, ...] = ()
    videos: tuple[FolderVideo, ...] = ()
    notices: tuple[JobNotice, ...] = ()
    action: Action | None = None
    offers: tuple[Action, ...] = ()
    is_being_read: bool = False

    def has_replaced(self, job_id: str) -> bool:
        """Return whether other versions have taken the place of some or all of a job's frames."""
        if own := next((one for one in self.parts if one.job_id == job_id), None):
            return not own.is_whole
        return bool(self.parts) or self.job_id not in ("", job_id)
