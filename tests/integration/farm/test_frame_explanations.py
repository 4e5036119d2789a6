"""`why --frame` says what differs in a frame from the version before, or why else it renders."""

import pytest

from tests.integration.farm.test_new_versions import SUBMIT
from tests.integration.farm.test_new_versions import shot as shot
from tests.integration.farm.test_new_versions import versions as versions
from tests.support.projects.shots import paint

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

SHORT = ("--frames", "8-14")


def submit(shot, *options):
    return shot.farm.answer(*SUBMIT, *SHORT, "--paused", *options)


def why(shot, job, frame, *options):
    return shot.farm.run("why", job["id"], "--frame", str(frame), *options).stdout.splitlines()


def explanation(shot, job, frame):
    return shot.farm.answer("why", job["id"], "--frame", str(frame))


def test_each_frame_of_a_fix_gets_its_reason(shot):
    first = shot.render(*SHORT)
    shot.save("fixed")
    second = shot.render(*SHORT, "--changed-frames")
    assert why(shot, second, 10) == [
        "Frame 10 of “shot v2” differs from “shot v1”.",
        '  Object "Cube"',
        "    location: from (0, 0, 0) to (0, 0, 1)",
    ]
    kept = int(shot.kept(second)["frames"].replace("-", ",").split(",")[0])
    assert explanation(shot, second, kept)["code"] == "kept"
    checked = explanation(shot, second, int(shot.kept(second)["checked"]))
    assert (checked["code"], checked["earlier_job_id"]) == ("same", first["id"])
    assert checked["notes"][0].startswith("The frame was rendered as a check")
    assert explanation(shot, first, 10)["code"] == "no-earlier-version"


def test_a_checked_frame_is_found_in_an_older_version_and_under_another_number(shot):
    shot.render(*SHORT)
    shot.save("brighter")
    second = shot.render(*SHORT, "--changed-frames")["summary"]["version"]
    shot.save("retimed")
    third = shot.render(*SHORT, "--changed-frames")
    sentence, note = why(shot, third, 11)
    new, old = f"“shot v{second + 1}”", f"“shot v{second - 1}”"
    assert sentence == f"Frame 11 of {new} does not differ from frame 8 of {old}."
    assert "as a check" in note


def test_a_material_a_texture_and_the_exposure_are_named(shot):
    shot.render(*SHORT)
    shot.save("exposed")
    assert why(shot, submit(shot, "--changed-frames"), 10)[1:3] == [
        "  Scene",
        "    view settings > exposure: from 0.0 to 1.5",
    ]
    shot.save("rougher")
    paint(shot.folder / "wood.png", "red")
    assert why(shot, submit(shot, "--changed-frames"), 10)[1:] == [
        '  Material "Material"',
        '    node "Principled BSDF" > input "Roughness": from 0.5 to 0.8',
        '  Image "wood"',
        "    file has changed",
    ]


def test_the_inputs_of_two_versions_differ_in_the_lines_of_the_fix(shot):
    first = submit(shot)
    shot.save("fixed")
    second = submit(shot)
    before, after = (why(shot, job, 10, "--inputs") for job in (first, second))
    assert [line for line in after[:-1] if line not in before] == [
        'Object "Cube" > location = (0, 0, 1)'
    ]
    assert why(shot, first, 8, "--inputs") == why(shot, second, 8, "--inputs")


def test_a_job_that_keeps_no_frames_says_why(shot):
    shot.render(*SHORT)
    same = explanation(shot, submit(shot), 10)
    assert same["code"] == "same"
    assert ["without --changed-frames" in note for note in same["notes"]] == [True]
    other = explanation(shot, submit(shot, "--changed-frames", "--override", "samples=2"), 10)
    assert "cycles > samples: from 1 to 2" in other["blocks"][0]["changes"]
    assert "other settings or overrides" in other["notes"][0]
    shot.save("with a handler")
    blocked = explanation(shot, submit(shot, "--changed-frames"), 10)
    assert blocked["code"] == "no-keys"
    assert "Python handler" in blocked["notes"][0]


def test_a_shared_folder_needs_the_old_file_or_its_backup(shot):
    options = "--way", "shared", "--changed-frames"
    first = shot.render(*SHORT, *options)
    backup = (shot.folder / "shot.blend").replace(shot.folder / "shot.blend1")
    shot.save("fixed")
    second = submit(shot, *options)
    assert explanation(shot, second, 10)["code"] == "differs"
    backup.unlink()
    assert explanation(shot, second, 10)["code"] == "files-gone"
    refused = shot.farm.run("why", first["id"], "--frame", "10", "--inputs", expect=2)
    assert "have changed since" in refused.stderr


def test_wrong_questions_and_callers_without_the_token_are_refused(shot):
    job = submit(shot)
    assert "and not 99" in shot.farm.run("why", job["id"], "--frame", "99", expect=2).stderr
    assert "--frame" in shot.farm.run("why", job["id"], "--inputs", expect=2).stderr
    for route in ("frame-explanation", "frame-inputs"):
        assert shot.ask("POST", f"/jobs/{job['id']}/{route}", {"frame": 10}).status == 403
