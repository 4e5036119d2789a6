"""A video's command gets the frames that the video shows."""

import msgspec

from flamenco_p2p.rules.jobs.task_roles import derive_role
from flamenco_p2p.rules.jobs.worker_commands import add_rendered_frames, makes_video


def task(name: str, **parameters: object) -> bytes:
    return msgspec.json.encode([{"name": name, "parameters": parameters}])


def render(frames: str, output: str = "/shot/######") -> bytes:
    args = ["-S", "Big", "-o", output, "-F", "PNG", "-f", frames]
    return task("blender-render", exe="blender", exeArgs="-b", blendfile="/a.blend", args=args)


VIDEO = task("frames-to-video", inputGlob="/shot/*.png")


def video_parameters(name: str, *before: bytes, video: bytes = VIDEO) -> dict[str, object]:
    role, _ = derive_role("of-a-studio", name, video)
    (command,) = msgspec.json.decode(add_rendered_frames(role, video, before))
    return command["parameters"]


def test_a_video_shows_the_frames_of_its_dependencies() -> None:
    assert makes_video(VIDEO)
    assert not makes_video(render("1"))
    passes = render("4", "/shot/pass_####")
    assert video_parameters("preview-video", render("1..3"), task("echo"), render("7"), passes) == {
        "inputGlob": "/shot/*.png",
        "isPreview": True,
        "renderedPaths": ["/shot/######", "/shot/pass_####"],
        "renderedFrames": ["1-3,7", "4"],
        "renderedBy": ["blender", "-b", "/a.blend", "Big"],
    }


def test_a_requested_video_is_no_preview() -> None:
    assert video_parameters("final-video", render("1"))["isPreview"] is False
    assert video_parameters("preview-video")["isPreview"] is False
    requested = task("frames-to-video", isPreview=False)
    assert video_parameters("preview-video", render("1"), video=requested)["isPreview"] is False
