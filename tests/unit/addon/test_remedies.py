"""A job that needs help has one button."""

from dataclasses import replace
from typing import Any

import pytest

from blender_addon.core.answers import Job, Notice, read_job
from blender_addon.core.formatting import ended_text
from blender_addon.core.remedies import (
    earlier_versions,
    main_job,
    newest_job,
    remedy_for,
    replaced_tests,
    superseded_job,
)
from blender_addon.core.watch import has_stopped
from flamenco_p2p.common.jobs.new_job import NewJob
from tests.unit.addon.listed_jobs import listed_job, notice

FAILED = {
    "state": "failed", "notices": [notice("failure", "The scene has no camera.")],
    "action": {"kind": "retry"}, "needs_attention": True,
}  # fmt: skip
CAMERA = {"kind": "repair", "label": "Use the camera “Front”", "value": "camera"}


def job(status: str = "failed", name: str = "shot", **view: Any) -> Job:
    return read_job(listed_job(name, status, FAILED | view, name=name))


def test_the_button_removes_the_cause_if_the_farm_can_and_else_tries_again() -> None:
    assert (remedy_for(job(action=CAMERA)), job(action=CAMERA).action.value) == ("repair", "camera")
    assert remedy_for(job()) == "requeueing"
    assert not remedy_for(job(action=None))
    assert remedy_for(job("queued", action={"kind": "allow-cpu"})) == "allow-cpu"


def test_a_job_that_was_submitted_again_needs_no_help() -> None:
    before, other = job(), job(name="other")
    assert earlier_versions([job("active", notices=[]), before, other]) == [before]
    assert earlier_versions([other, before]) == []


def test_an_unfinished_job_is_superseded_by_one_that_saves_all_its_files() -> None:
    def saving(frames: str, status: str = "active", folder: str = "/out") -> Job:
        settings = {"frames": frames, "render_output_path": "{outputs}/####"}
        return replace(job(status), settings=settings, folder=folder, total=10)

    old = saving("1-10")
    assert superseded_job([saving("1-12"), old]) is old
    assert superseded_job([saving("1-12"), saving("1-10", "completed")]) is None
    assert superseded_job([saving("1-12"), replace(old, total=200)]) is None
    for new in (saving("5-12"), saving("1-10", "canceled"), saving("1-10", folder="/other")):
        assert superseded_job([new, old]) is None


def test_a_dismissed_failure_needs_no_help() -> None:
    dismissed = job(needs_attention=False, action=CAMERA)
    assert (remedy_for(dismissed), dismissed.notices) == ("", ())


def test_a_job_that_no_machine_can_render_is_announced_once_with_its_reason() -> None:
    waiting = read_job(listed_job("1", "queued", {"state": "waiting"}, name="Shot"))
    stuck = replace(waiting, notices=(Notice("unrenderable", "failure", details="No card is on."),))
    assert has_stopped(stuck, waiting)
    assert has_stopped(stuck, None)  # from its beginning
    assert not has_stopped(stuck, stuck)
    assert ended_text(stuck) == "Shot cannot go on. No card is on."


def test_only_the_same_animation_replaces_a_waiting_test() -> None:
    source = {"name": "shot", "settings": {"scene": "Day"}, "metadata": {"project": "film"}}
    test, again = replace(job("paused", state="to approve"), **source), NewJob(**source)
    assert replaced_tests([test, replace(job(), **source)], again) == [test]
    for other in (
        {"settings": {"scene": "Night"}},
        {"metadata": {"project": "ad"}},
        {"job_type": "render-image"},
    ):
        assert replaced_tests([test], replace(again, **other)) == []


def test_only_the_newest_job_of_a_scene_is_made_faster() -> None:
    old = replace(job(), settings={"blendfile": "/shot.blend"}, metadata={"project": "film"})
    new, other = replace(old, name="newer"), replace(old, settings={"blendfile": "/ad.blend"})
    assert newest_job([other, new, old], "/film/shot.blend", "Scene") is new


def of_file(name: str, status: str = "completed", **summary: Any) -> Job:
    settings = {"blendfile": f"{{checkout}}/{name}.blend", "scene": "Scene"}
    raw = listed_job(name, status, name=name, settings=settings, summary=summary)
    return read_job(raw | {"metadata": {"project": "film"}})


@pytest.mark.parametrize(
    ("opened", "shown"),
    [("hero", "hero1"), ("hero1", "hero1"), ("hero2", "hero1"), ("sh010", "sh010"), ("new", None)],
)
def test_the_panel_is_about_the_open_shot(opened: str, shown: str | None) -> None:
    jobs = [of_file("sh020"), of_file("sh010"), of_file("hero1", shot="hero"), of_file("hero")]
    main = main_job(jobs, f"/work/film/{opened}.blend", "Scene", "")
    assert (main and main.id) == shown


def test_a_file_without_jobs_shows_one_that_still_renders() -> None:
    jobs = [of_file("hero"), of_file("villain", "active")]
    assert main_job(jobs, "/work/film/new.blend", "Scene", "") == jobs[1]
