"""A job's tasks are summarized in a few groups."""

from flamenco_p2p.rules.jobs.job_summary import MAX_GROUPS, task_groups


def test_many_frames_and_their_video_are_two_groups() -> None:
    tasks = [(no, f"render-{no}-{no + 2}", "blender") for no in range(1, 251)]
    waits = [(no, 251) for no in range(1, 251)]
    render, video = task_groups([*tasks, (251, "preview-video", "ffmpeg")], waits)
    assert (render.name, render.tasks, render.after, render.level) == ("render-…", "1-250", (), 0)
    assert (video.name, video.tasks, video.after, video.level) == ("preview-video", "251", (0,), 1)


def test_a_single_task_keeps_its_whole_name() -> None:
    (group,) = task_groups([(1, "render-7", "blender")], [])
    assert group.name == "render-7"


def test_tasks_without_a_common_name_are_grouped_by_type() -> None:
    letters = [chr(no) * 3 for no in range(ord("A"), ord("A") + MAX_GROUPS + 1)]
    tasks = [(no, name, "misc") for no, name in enumerate(letters, start=1)]
    (group,) = task_groups(tasks, [(1, 2)])
    assert (group.name, group.tasks, group.after) == ("misc", f"1-{MAX_GROUPS + 1}", ())


def test_groups_may_depend_on_each_other() -> None:
    tasks = [(1, "a-1", "x"), (2, "b-1", "x"), (3, "a-2", "x"), (4, "b-2", "x")]
    first, second = task_groups(tasks, [(1, 2), (2, 3), (3, 4)])
    assert (first.after, second.after) == ((1,), (0,))
