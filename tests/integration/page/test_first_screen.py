"""Few words, one main action, and pictures that come back. The workers are pretended."""

from pathlib import Path

import pytest
from playwright.sync_api import expect

from flamenco_p2p.api.files import transfer_status
from tests.integration.farm.api.files.test_thumbnails import hands_in, still
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.farm import eventually
from tests.integration.page.tabs import follow_link, open_details, open_menu
from tests.integration.page.test_sets import renders, submit_set

COUNT = r"""() => {
  const isSeen = (box) => box.width > 1 && box.height > 1 && box.bottom > 0 && box.right > 0
    && box.top < innerHeight && box.left < innerWidth;
  const isShown = (one) => isSeen(one.getBoundingClientRect())
    && one.checkVisibility({ opacityProperty: true, visibilityProperty: true });
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const range = new Range();
  let words = 0;
  for (let text; (text = texts.nextNode()); ) {
    if (!isShown(text.parentElement)) continue;
    for (const { index, 0: word } of text.data.matchAll(/\S*[\p{L}\d]\S*/gu)) {
      range.setStart(text, index);
      range.setEnd(text, index + word.length);
      words += isSeen(range.getBoundingClientRect());
    }
  }
  const controls = document.querySelectorAll('a[href], button, input, select, textarea, summary');
  return [words, [...controls].filter(isShown).length];
}"""
TOPS_OF_FRAMES = """(strip) => {
  const { data } = strip.getContext('2d').getImageData(0, 2, strip.width, 1);
  const row = new Uint32Array(data.buffer);
  return Array.from({ length: 12 }, (_, at) => row[Math.floor((at + 0.5) * strip.width / 12)]);
}"""
GIVE_COPIED_FILES = """async (id) => { // pretended workers cannot render such a job
  const { farm } = await import(document.querySelector('[href$="/farm/farm.js"]').href);
  const job = { ...farm.jobs.get(id), storage: { files: 1 } };
  farm.jobs.get = (key) => (key === id ? job : undefined);
}"""
HAS_PICTURES = "all => all.filter((one) => one.naturalWidth).length"


def submit(farm, name, folder="/film", **more):
    settings = {
        "frames": "1-12", "chunk_size": 12, "blendfile": f"/film/{name}.blend", "fps": 24,
        "format": "PNG", "image_file_extension": ".png", "render_output_path": f"{folder}/######",
    }  # fmt: skip
    more |= {"type": "simple-blender-render", "submitter": "mia@laptop"}
    return farm.submit(name=name, settings=settings, **more)["id"]


def finish(worker):
    while (task := worker.ask()).status == 200:
        for frame in range(1, 13) if task.json()["task_type"] == "blender" else ():
            hands_in(worker, task.json()["uuid"], f"{frame:04}", still())
        worker.completes(task.json()["uuid"])


def test_first_screens_have_few_words_and_controls(page, node):
    farm = Farm(node.url)
    workers = [farm.worker(name, "blender", "misc", "ffmpeg") for name in ("laptop", "desktop")]
    for at, name in enumerate(("bottle", "kitchen", "title")):
        job = submit(farm, name)
        finish(workers[at % 2])
    page.goto(node.url)
    for path, last, (most_words, most_controls) in (
        ("/", "Add-on for Blender", (60, 16)),
        ("/machines", "Used by", (50, 14)),
        (f"/jobs/{job}", "Open folder", (80, 28)),
    ):
        follow_link(page, path)
        expect(page.get_by_text(last)).to_be_visible()
        words, controls = page.evaluate(COUNT)
        assert 20 < words <= most_words, path
        assert 8 < controls <= most_controls, path
        expect(page.locator(":disabled:visible")).to_have_count(0)


def test_a_job_has_the_main_action_of_its_state_and_a_menu_for_keys(page, node):
    farm = Farm(node.url)
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    page.goto(f"{node.url}/jobs/{submit(farm, 'bottle')}")
    main, more = page.locator("job-header .primary"), page.get_by_label("More actions").first
    expect(page.get_by_role("navigation", name="Job").get_by_role("link")).to_have_count(3)
    for label in ("Pause", "Resume"):
        expect(main).to_have_text(label)
        main.press("Enter", delay=450)  # no double stroke
    expect(main).to_have_text("Pause")
    expect(main).to_be_focused()
    menu = open_menu(page)
    items = menu.get_by_role("button")
    expect(items).to_have_text(
        ["Open folder", "Copy path", "Cancel", "Notify me", "Copy link", "Delete"]
    )
    expect(menu.get_by_role("combobox")).to_have_count(2)
    assert serious_violations(page) == []
    expect(menu).to_be_focused()  # so a second Enter does nothing
    for key, item in (("ArrowUp", items.last), ("Home", items.first), ("End", items.last)):
        page.keyboard.press(key)
        expect(item).to_be_focused()
    page.keyboard.press("Escape")
    expect(more).to_be_focused()
    finish(anna)
    expect(main).to_have_text("Open folder")
    more.click()
    expect(items).to_have_text(["Copy path", "Re-render all", "Copy link", "Delete"])
    expect(menu.get_by_role("combobox")).to_have_count(0)
    more.click(delay=600)  # not a double click
    expect(menu).to_have_count(0)


def test_the_details_of_a_job_fit_on_a_phone(open_tab, phone, node):
    page = open_tab(phone)
    page.goto(f"{node.url}/jobs/{submit(Farm(node.url), 'bottle')}?tab=details")
    expect(page.get_by_label("Done by")).to_be_visible()
    assert page.locator("job-view").evaluate("view => view.scrollWidth <= view.clientWidth")


def test_a_finished_set_begins_with_its_folder(page, node, monkeypatch):
    opened = []
    monkeypatch.setattr(transfer_status, "open_folder", opened.append)
    farm, whole = Farm(node.url), {"id": "0" * 8 + "-0000-4000-8000-" + "1" * 12, "size": 2}
    for name in ("red", "blue"):
        member = whole | {"name": "chair", "labels": {"variant": name}}
        submit(farm, name, f"/film/chair/{name}", set=member)
    finish(farm.worker("anna", "blender", "misc", "ffmpeg"))
    page.goto(f"{node.url}/jobs/{whole['id']}")
    expect(page.locator(".folder")).to_have_text("/film/chair")
    page.locator("set-view").get_by_role("button").first.click()
    expect(page.get_by_text("Folder opened.")).to_be_visible()
    assert opened == [Path("/film/chair")]


def test_a_job_that_is_out_of_date_offers_its_new_scene_first(page, node, intercept):
    farm, asked = Farm(node.url), []
    job = submit(farm, "bottle")
    finish(farm.worker("anna", "blender", "misc", "ffmpeg"))
    changes = {"blendfile": "bottle.blend", "causes": ["the light “Key”"]}
    changes["new_version"] = {"job_id": job, "frames": "9-12", "count": 4, "kept": 8}
    details = farm.ask("GET", f"/api/p2p/v1/jobs/{job}?notices=all").json()
    details["kept"] = {"versions": [{"job_id": job, "name": "bottle v0", "frames": "1-2,4"}]}

    def submit_again(request):
        asked.append(request.url.partition("?")[2])
        request.answer({"job_ids": []})

    intercept(page, "*/changes", lambda request: request.answer(changes))
    intercept(page, "*notices=all", lambda request: request.answer(details))
    intercept(page, "*/render-again*", submit_again)
    page.goto(f"{node.url}/jobs/{job}?frame=4")
    expect(page.locator(".lead")).to_contain_text("Out of date: the light “Key”.")
    expect(page.locator("job-task")).to_contain_text("Kept from bottle v0")
    expect(page.locator(".caption", has_text="from bottle v0")).to_have_count(3)
    expect(page.locator(".caption", has_text="out of date")).to_have_text(
        [f"{frame} · out of date" for frame in range(9, 13)]
    )
    tops = page.locator("frame-strip canvas").evaluate(TOPS_OF_FRAMES)
    assert [tops.index(one) for one in tops[4:]] == [2] * 4 + [8] * 4
    assert tops[:3] == [0, 0, tops[4]]  # kept frames do not reach the top
    expect(page.locator("frame-strip canvas")).to_have_attribute("aria-valuetext", "Frame 4, kept")
    page.evaluate(GIVE_COPIED_FILES, job)
    expect(open_menu(page).get_by_role("button", name="render all")).to_have_text(
        ["Render all from the present scene", "Re-render all from the old scene"]
    )
    page.keyboard.press("Escape")
    page.get_by_role("button", name="Render changed frames").press("Enter")
    expect(page.get_by_text("Submitted again.")).to_be_visible()
    page.get_by_label("Select frames").fill("7, 9-12")
    first = page.get_by_role("toolbar").get_by_role("button").first
    expect(first).to_have_text("Render 7, 9\u201312 from the present scene")
    first.press("Enter")
    eventually(lambda: page.title() and asked == ["changed_frames=true", "only_frames=7,9-12"])

    # Comparing the files of a rig proves nothing, but the keys will.
    changes["new_version"] |= {"frames": "1-12", "count": 12, "kept": 0, "is_estimate": True}
    page.goto(f"{node.url}/jobs/{job}")
    expect(page.get_by_role("button", name="Render changed frames")).to_be_visible()
    expect(page.locator(".caption", has_text="out of date")).to_have_count(0)


@pytest.mark.parametrize("screen", ["desk", "phone"])
def test_a_message_does_not_cover_the_bar_of_selected_frames(open_tab, node, request, screen):
    page = open_tab(request.getfixturevalue(screen))
    job = submit(farm := Farm(node.url), "bottle")
    finish(farm.worker("anna", "blender", "misc", "ffmpeg"))
    page.goto(f"{node.url}/jobs/{job}?frame=1")
    page.get_by_role("button", name="Re-render frame 1").press("Enter")
    message = page.locator("toast-stack > div")
    expect(message).to_contain_text("Frame 1")
    box = message.bounding_box()
    assert box["y"] + box["height"] <= page.get_by_role("toolbar").bounding_box()["y"]


def test_selected_frames_and_tasks_never_have_two_bars(page, node):
    page.goto(f"{node.url}/jobs/{submit(Farm(node.url), 'bottle')}")
    page.locator('[data-frame="1"]').click()
    page.locator('[data-frame="3"]').click(modifiers=["Shift"])
    expect(page.get_by_role("toolbar")).to_contain_text("Re-render frames 1-3")
    open_details(page, "Times")
    expect(page.locator("job-times ~ * [role=toolbar]")).to_contain_text("Re-render frames 1-3")
    page.get_by_role("link", name="Advanced").click()
    page.get_by_role("listbox", name="Tasks").press("Control+a")
    expect(page.get_by_role("toolbar", name="Selected tasks")).to_be_visible()
    assert page.get_by_role("toolbar").count() == 1


def test_a_picture_that_failed_to_load_is_requested_again(page, node, intercept):
    submit_set(farm := Farm(node.url), "chair", variant=["red", "blue"])
    anna = farm.worker("anna", "blender")
    for _ in range(2):
        renders(anna)
    intercept(page, "*/stills/*", lambda request: request.break_off(), once=True)
    page.goto(node.url)
    eventually(lambda: page.locator("img").evaluate_all(HAS_PICTURES) == 2, within_s=30)


def test_pictures_are_listed_again_when_a_machine_is_back(page, intercept, tmp_path):
    """While a node is cut off it manages alone, and lists only the pictures that it has."""
    usual = {"solo": False, "discovery": False}
    with NodeInAThread(tmp_path / "anna", **usual) as node:
        submit_set(farm := Farm(node.url), "chair", variant=["red", "blue"])
        renders(farm.worker("anna", "blender"))
        intercept(page, "*/v1/stills", lambda request: request.answer({"stills": []}), once=True)
        page.goto(node.url)
        expect(page.locator(".tile")).to_be_visible()
        with NodeInAThread(tmp_path / "ben", join=(farm.address,), **usual):
            expect(page.locator(".tile img")).to_have_count(1, timeout=30_000)
            page.goto("about:blank")
