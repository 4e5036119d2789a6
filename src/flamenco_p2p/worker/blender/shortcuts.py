"""Remove from a render request the shortcuts that have failed for its job on this machine."""

from flamenco_p2p.common.protocol.frames import RenderRequest
from flamenco_p2p.worker.programs import Programs


def with_allowed_shortcuts(request: RenderRequest, programs: Programs, job: str) -> RenderRequest:
    if job in programs.in_safe_mode:
        return _in_safe_mode(request)
    if request["holds"] and request["holds"]["round"] in programs.without_keys:
        request = {**request, "holds": None}
    if not programs.keeps_scene.get(job, True):
        request = {**request, "kept_scene": None}
    return request


def _in_safe_mode(request: RenderRequest) -> RenderRequest:
    """Return a request without any shortcut for which Blender would have to change the scene."""
    image = request["image"]
    return {
        **request,
        "in_safe_mode": True,
        "holds": None,
        "kept_scene": None,
        "raw_passes": None,
        "image": None if image is None else {**image, "is_whole": True},
    }
