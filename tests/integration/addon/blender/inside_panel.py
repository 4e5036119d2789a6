"""Tests of what the panel shows that run inside Blender; see `inside`."""

import re
import sys
import time
from contextlib import contextmanager
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import bpy
from artist import Layout, choose, module, panel, refused, saved_scene, submit, until


def words_in(*texts):
    return sum(bool(re.search(r"\w", word)) for text in texts for word in text.split())


def small_scene(frames):
    scene = bpy.context.scene
    scene.render.engine, scene.frame_end, scene.render.resolution_percentage = "CYCLES", frames, 1
    scene.cycles.samples, scene.cycles.use_denoising = 1, False
    return scene


@contextmanager
def view_with(**fields):
    watch = module("session").session().watch
    watch.view, watch.refresh = replace(watch.refresh(), **fields), lambda **_: None
    try:
        yield
    finally:
        del watch.refresh


@contextmanager
def in_a_window():
    """Only there, Blender knows of unsaved changes, and the add-on looks for edits."""
    versions, handlers = module("new_version"), bpy.app.handlers.depsgraph_update_post
    bpy.context.view_layer.update()
    handlers.append(versions.note_edit)
    try:
        with patch.object(versions, "has_unsaved_changes", lambda: True):
            yield
    finally:
        handlers.remove(versions.note_edit)


def viewed():
    """Return the texts of a panel that somebody looks at, so that its job's files are compared."""
    module("session").session().watch._viewed_s = time.monotonic()
    return panel().texts


def obstacle(action="trust", button="Trust This Network"):
    words = {"line": "Protected from strangers on Wi-Fi", "details": "Why.", "remedy": "How."}
    return SimpleNamespace(action=action, button=button, network_ids=("a router",), **words)


@contextmanager
def as_version(version):
    """Let the add-on have another version than the node."""
    updates = module("addon_update").addon_update
    core = sys.modules[updates.__package__]
    with (
        patch.object(core.farm_client, "_USER_AGENT", f"flamenco-p2p add-on/{version}"),
        patch.object(core.errors, "VERSION", version),
        patch.object(updates, "VERSION", version),
    ):
        yield
    module("session").session().watch.refresh()


def test_an_older_add_on_shows_one_sentence_and_its_button():
    saved_scene()
    with as_version("0.0.9"):
        shown = panel()
        assert "newer than this add-on (0.0.9)." in shown.texts[-2]
        assert shown.texts[-1] == "Update the Add-on"
        assert bpy.ops.flamenco_p2p.update_addon.poll()
        assert "Press “Update the Add-on”" in refused()
    assert "Update the Add-on" not in panel().texts


def test_a_newer_add_on_offers_to_update_the_node_or_to_go_back():
    with as_version("99.0.0"):
        shown = panel()
        assert any("older than this add-on (99.0.0)." in text for text in shown.texts)
        assert shown.texts[-2:] == ["Open the Farm's Page", "Use the Farm's Older Add-on"]
        setup = replace(module("session").session().watch.view.setup, is_outdated=True)
        with view_with(setup=setup):
            assert panel().texts[-2:] == ["Update This Machine", "Use the Farm's Older Add-on"]


def test_an_obstacle_has_one_line_and_a_button_that_reaches_the_node():
    current = module("session").session()
    for field, action, request, button in (
        ("obstacle", "trust", "trust_networks", "Details…"),
        ("obstacle", "allow", "allow_connections", "Press"),
        ("trust_question", "answer", "trust_networks", "Press"),
        ("trust_question", "answer", "distrust_networks", "Not My Network"),
    ):
        with view_with(**{field: obstacle(action, "Press")}):
            assert panel().texts.count(obstacle().line) == 1
            real = getattr(current.client, request)
            with patch.object(type(current.client), request, wraps=real) as sent:
                assert panel().click(button) == {"FINISHED"}
                work, _ = current.calls.pop()
                work.wait()
            assert (sent.call_count, work.error) == (1, None)
    trust = module("network_obstacle").FLAMENCO_P2P_OT_trust_network
    trust.draw(dialog := SimpleNamespace(layout=Layout()), None)
    assert "run programs" in " ".join(dialog.layout.texts)
    assert trust.description(None, obstacle()).endswith("café.\n\nWhy")
    with view_with(obstacle=obstacle("explain", "Press")):
        assert panel().button("Press") == {"text_in_full": "Why.\nHow."}


def test_the_panel_has_45_words_and_10_controls_at_most_while_a_set_renders():
    scene, current = small_scene(24), module("session").session()
    for name in ("Front", "Side", "Top"):
        camera = scene.camera.copy()
        camera.name, camera.flamenco_p2p_ticked = name, True
        scene.collection.objects.link(camera)
    bpy.data.texts.new("Farm Variants").write('{"Orange": {}, "Blue": {}}')
    saved_scene("bottle.blend")
    scene.flamenco_p2p_conditions.done_by = "10h"
    shown = panel()  # only once, as the time on the button changes each minute
    shown.click(next(text for text in shown.texts if text.startswith("Render 6 Stills by")))
    try:
        until(lambda: current.watch.refresh().jobs[0].state == "rendering")
        lid = replace(current.watch.view.unplugging, line="Safe to disconnect this machine")
        with view_with(jobs=current.watch.view.jobs, unplugging=replace(lid, details="word " * 36)):
            for scene.flamenco_p2p_set.kind in ("STILL", "ANIMATION"):
                shown = panel()
                headers = "Render Farm", "Variants", "Advanced", "Earlier Jobs"
                assert words_in(*shown.texts, *headers) <= 45, shown.texts
                assert len(shown.controls) <= 10, shown.controls
                assert max(map(words_in, shown.texts)) <= 10, shown.texts
        with view_with(jobs=current.watch.view.jobs, obstacle=obstacle(), unplugging=lid):
            shown = panel()
            assert words_in(*shown.texts, *headers) <= 45, shown.texts
            assert len(shown.controls) <= 10, shown.controls
    finally:
        for job in current.watch.view.jobs[0].members:
            current.client.delete_job(job.id)


def test_denoising_on_the_card_is_offered_before_the_submission():
    scene = bpy.context.scene
    if not hasattr(scene.cycles, "denoising_use_gpu"):  # Blender is older than 4.1
        return
    scene.render.engine, scene.cycles.device, scene.cycles.use_denoising = "CYCLES", "GPU", True
    saved_scene()
    choose("simple-blender-render")
    report = module("saved_file").saved_file
    until(lambda: report.update() and report.problems)
    bpy.ops.flamenco_p2p.denoise_on_gpu(**panel().button("Denoise on GPU"))
    assert scene.cycles.denoising_use_gpu
    assert "Denoise on GPU" not in panel().texts


def test_a_missing_texture_is_told_once_with_its_buttons():
    tree, current = bpy.data.materials["Material"].node_tree, module("session").session()
    texture = tree.nodes.new("ShaderNodeTexImage")
    tree.links.new(texture.outputs[0], tree.nodes["Principled BSDF"].inputs[0])
    texture.image = bpy.data.images.new("floor", 1, 1)
    texture.image.source, texture.image.filepath = "FILE", "//floor.png"
    saved_scene()
    submit(missing_ok=True)
    report, error = module("saved_file").saved_file, module("saved_file").NeedsConsent(refused())
    until(lambda: report.update() and report.blocked)
    current.submission_error = error
    shown = panel()
    assert str(shown.texts).count("floor.png") == 1, shown.texts
    assert "Find" in shown.texts
    assert shown.button("Render Anyway")["missing_ok"]
    current.submitted_with = {"test": True}
    assert panel().button("Test Anyway")["test"]
    current.submission_error = module("panels").FilesMoved(report.problems)  # its dialog is open
    assert "floor.png" not in str(panel().texts)
    module("submitting").FLAMENCO_P2P_OT_use_moved_files.cancel(None, None)
    assert not panel().button("Render Anyway").get("test")


def test_a_deadline_is_checked_as_it_is_typed_and_ends_with_its_job():
    saved_scene()
    conditions = bpy.context.scene.flamenco_p2p_conditions
    conditions.done_by, rows = "tomorrow 9am", len(panel().controls)
    assert re.fullmatch(r"Render 250 Frames by (\w+ )?09:00", panel().texts[0])
    conditions.done_by = "2020-01-01 9:00"
    assert "in the past" in str(panel().texts)
    assert len(panel().controls) == rows
    assert "in the past" in refused()
    conditions.done_by = "8:00"
    job = submit()
    module("jobs").draw_main(card := Layout(), 900, replace(job, notices=job.about("deadline")))
    assert "08:00" in card.texts[-1], card.texts
    assert not submit().deadline.state
    conditions.done_by = "8:00"
    submit()
    bpy.ops.wm.revert_mainfile()
    assert not bpy.context.scene.flamenco_p2p_conditions.done_by


def test_typed_frames_count_until_the_field_is_cleared():
    saved_scene()
    panel()
    for typed, button in (("9-12", "Render 4 Frames"), ("", "Render 250 Frames")):
        bpy.context.scene.flamenco_p2p.frames = typed
        assert panel().texts[0] == button


def test_one_click_shows_the_three_test_frames_and_one_renders_their_fix():
    small_scene(9)
    saved_scene("tested.blend")
    current = module("session").session()
    submit(test=True, paused=False)
    until(lambda: "Show Test" in panel().texts, within_s=240)
    panel().click("Show Test")
    (work, _), tested = current.calls.pop(), current.job_of_file
    work.wait()
    assert work.result[1] == ["1", "5", "9"], work.error
    assert "Render All" in viewed()
    bpy.data.objects["Cube"].location.x = 1
    bpy.ops.wm.save_mainfile()
    until(lambda: "The scene has changed since this test" in viewed(), within_s=30)
    assert "Render All" not in viewed()
    assert submit(**panel().button("Render Present Scene")).id != tested
    assert current.client.job(tested).status.startswith("cancel")


def test_the_card_of_a_job_keeps_its_rows_and_says_if_this_machine_must_stay_on():
    saved_scene()
    job, view = submit(), module("session").session().watch.refresh()
    job = replace(job, notices=(), action=replace(job.action, kind=""), folder="frames")
    alone = replace(job, status="active", state="rendering", machines=1, at_work=(view.own_name,))
    helped = replace(alone, machines=2, at_work=(view.own_name, "box"))
    done = replace(job, status="completed", state="done", ended="2030-01-01T09:00:00.5Z")
    shown = []
    for one in (alone, helped, done):
        module("jobs").draw_main(card := Layout(), 900, one)
        module("farm").draw(line := Layout(), 900, replace(view, jobs=(one,)))
        shown.append((len(card.texts), "Open Folder" in card.texts, "keep it on" in line.texts[0]))
    assert shown == [(5, True, True), (5, True, False), (5, True, False)], shown


def test_a_button_says_before_the_click_that_it_takes_the_old_files():
    saved_scene()
    job, jobs = submit(), module("jobs")
    for status, wish in (("paused", "queued"), ("canceled", "requeueing")):
        jobs.draw_menu(menu := Layout(), replace(job, status=status))
        [arguments] = (one for *_, one in menu.controls if getattr(one, "wish", "") == wish)
        tooltip = jobs.FLAMENCO_P2P_OT_change_job.description(None, arguments)
        assert "old scene, as it was submitted" in tooltip


def test_a_finished_card_says_why_its_frames_may_not_be_of_the_open_scene():
    saved_scene()
    done = replace(submit(), status="completed", state="done")
    for job, state in (
        (replace(done, is_outdated=True), "Out of date"),
        (replace(done, settings={"blendfile": "earlier.blend"}), "From another file"),
        (replace(done, in_folder=replace(done.in_folder, job_id="other")), "Not in the folder"),
    ):
        module("jobs").draw_main(card := Layout(), 900, job)
        assert state in card.texts, card.texts


def test_a_row_is_not_plainly_done_if_its_job_has_a_warning():
    saved_scene()
    job = replace(submit(), status="completed", state="done")
    warning = replace(job.notices[0], severity="warning", topic="remark", details="It is dark.")
    module("jobs").draw_row(row := Layout(), replace(job, notices=(warning,)), is_replaced=False)
    assert {"Done", "It is dark"} <= {*row.texts}


def test_a_card_has_no_tick_and_no_full_bar_while_files_have_not_arrived():
    saved_scene()
    done = replace(submit(), status="completed", state="done", done=3, total=3, undelivered=0)
    shown = []
    for job in (done, replace(done, undelivered=1)):
        module("jobs").draw_main(card := Layout(), 900, job)
        shown.append(("CHECKMARK" in card.icons, job.share >= 1))
    assert shown == [(True, True), (False, False)], shown


def test_after_an_edit_the_button_keeps_the_frames_that_it_leaves_alone():
    versions, changed = module("new_version"), "Render Changed Frames"

    def button(start):
        versions.new_version.take_answer()
        versions.new_version.update(scene)
        return next((one for one in panel().texts[:1] if re.fullmatch(start, one)), "")

    def at_first_sight():
        with patch.object(module("panels"), "new_version", versions.NewVersion()):
            without_any_answer = panel().texts[0]
        assert panel().texts[0] == without_any_answer
        return without_any_answer

    def after_the_answer():
        until(lambda: button(".+") and not versions.new_version.is_due(scene), within_s=120)
        return button(".+")

    def rendered(text):
        until(lambda: button(text), within_s=120)
        panel().click(button(text))
        until(lambda: current.watch.refresh().jobs[0].status == "completed", within_s=400)
        return [one.line for one in current.watch.view.jobs[0].notices if one.code == "kept"]

    if bpy.app.version < (5, 0):  # its files are not compared
        return
    scene, cube, current = small_scene(12), bpy.data.objects["Cube"], module("session").session()
    for frame in (1, 11, 12):
        cube.location.x = frame / 12
        cube.keyframe_insert("location", frame=frame)
    for curve in module("frame_choices").played_curves(cube.animation_data):
        for key in curve.keyframe_points:
            key.interpolation = "LINEAR"
    saved_scene("fixed.blend")
    assert not rendered("Render 12 Frames")
    assert at_first_sight() == "Render 12 Frames"
    until(lambda: after_the_answer() == "Render 12 Frames", within_s=120)
    with in_a_window():
        cube.location.x = 3
        cube.keyframe_insert("location", frame=12)
        bpy.context.view_layer.update()
        assert at_first_sight() == changed
    bpy.ops.wm.save_mainfile()
    assert at_first_sight() == after_the_answer() == changed
    assert re.search(r"Cube.*\nEstimate: \d of 12 frames", versions.new_version.tooltip(scene))
    with in_a_window():  # an unsaved change, such as of the exposure, may concern all frames
        assert "Estimate" not in versions.new_version.tooltip(scene)
    assert not panel().button("All").get("changed_frames")
    begun = submit(changed_frames=True)
    assert after_the_answer() == "Render 12 Frames"
    current.client.set_status(begun.id, "cancel-requested", "test")
    assert rendered(changed), current.changes
    scene.flamenco_p2p.frames = "3-4"
    [kept] = rendered("Render 2 Frames, Keep 10")
    assert kept.startswith("10 frames kept")
    scene.flamenco_p2p.frames, cube.scale.z = "", 2
    for name, text in (("fixed1.blend", changed), ("unrelated.blend", "Render 12 Frames")):
        bpy.ops.wm.save_as_mainfile(filepath=bpy.path.abspath(f"//{name}"))
        assert at_first_sight() == text


def test_start_at_login_stands_beside_the_button_and_then_follows_the_node():
    own_node, current = module("own_node"), module("session").session()
    stored, node, changes = module("session").preferences(), current.watch.refresh().node, []

    def autostart(_client, change=None):  # the real one changes the system
        changes.extend([change["is_on"]] if change else [])
        return bool(changes) and changes[-1]

    with (
        patch.object(type(current.client), "autostart", autostart),
        patch.object(own_node, "start_node", lambda *_, **__: node),
    ):
        with view_with(node=None, setup=type(current.watch.view.setup)()):
            own_node.draw(layout := Layout(), 900, current.watch.view)
            button, checkbox = layout.controls
            assert (checkbox[1], stored.start_at_login) == ("start_at_login", True)
            bpy.ops.flamenco_p2p.start_node()
            assert changes == []  # a script has seen no checkbox
            bpy.ops.flamenco_p2p.start_node(**vars(button[2]))
            assert changes == [True]
        current.watch.refresh()
        stored.start_at_login = False
        until(lambda: not module("timer")._finish_calls(current))
        assert (changes, stored.start_at_login) == ([True, False], False)


def test_a_problem_can_be_reported_without_a_node_and_beside_a_start_error():
    current, report = module("session").session(), "flamenco_p2p.report_problem"

    def buttons(draw):
        draw(drawn := SimpleNamespace(layout=Layout()), bpy.context)
        return [name for _, name, _ in drawn.layout.controls]

    def first_screen(drawn, context):
        module("panels").draw(drawn.layout, 900, context.scene)

    with view_with(node=None, job_types=(), jobs=(), setup=type(current.watch.view.setup)()):
        assert buttons(module("panels").FLAMENCO_P2P_PT_options.draw) == [report]
        assert report not in buttons(first_screen)
        with patch.object(current, "start_error", module("panels").FarmError("It has stopped.")):
            assert buttons(first_screen)[-1] == report


@contextmanager
def job_in_the_queue():
    """Queue a job with a tag that no machine has."""
    bpy.ops.flamenco_p2p.refresh()
    client = module("session").session().client
    tag = client._json("POST", "/api/v3/worker-mgt/tags", {"name": "nobody"})
    saved_scene()
    bpy.ops.flamenco_p2p.refresh()
    job = submit(paused=False, worker_tag="nobody")
    try:
        yield
    finally:
        client.set_status(job.id, "paused", "")
        client._call("DELETE", f"/api/v3/worker-mgt/tag/{tag['id']}")
        bpy.ops.flamenco_p2p.refresh()


def test_a_choice_for_the_end_of_the_queue_can_be_undone_once_it_is_made():
    current, undo = module("session").session(), "Undo This Choice"

    def menu():
        current.watch.refresh()
        drawn = SimpleNamespace(layout=Layout())
        module("when_done").FLAMENCO_P2P_MT_when_done._draw_group(drawn, "Once")
        return drawn.layout

    with job_in_the_queue():  # the end of an earlier test's queue would use up the choice
        assert undo not in menu().texts
        menu().click("Stay On")
        until(lambda: undo in menu().texts)
        menu().click(undo)
        until(lambda: undo not in menu().texts)
    until(lambda: not module("timer")._finish_calls(current))


def test_a_slow_scene_and_a_slow_comparison_do_not_keep_the_panel_closed():
    saved_scene()
    panel()
    scene, current = bpy.context.scene, module("session").session()
    panels, timer = module("panels"), module("timer")
    timer._evaluated_s, timer._evaluation_s = time.monotonic() - 1, 60.0
    with patch.object(current.watch, "keep_fresh"):  # its thread would outlast this test
        timer.panel_opens()
    timer._check_scene(current)
    with patch.object(type(current.watch), "age_s", 60.0):
        assert not panels._is_complete(scene, 0.0)
        assert panels._is_complete(scene, panels.CHECKS_S + 1)


def test_the_timer_hurries_only_while_the_panel_waits_for_answers():
    saved_scene()
    panel()
    timer, watch = module("timer"), module("session").session().watch
    watch.ended_jobs.clear()
    with patch.object(watch, "keep_fresh"):  # its thread would outlast this test
        timer.panel_opens()
        assert timer._update() == timer.BUSY_S
        until(lambda: timer.panel_drawn() or timer._update() == timer.VISIBLE_S)
    assert module("saved_file").saved_file.preflight is not None
