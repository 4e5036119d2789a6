"""Jobs wait for each other in the terminal, and simulations are baked before rendering."""

import re
from contextlib import suppress
from pathlib import Path

import pytest
from PIL import Image

from tests.integration.farm.studio import patiently
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.support.projects.blenders import BOTH, run_script

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_nodes")

ECHO = ("submit", "--type", "echo-sleep-test", "--set", "message=hello", "--set", "sleep_repeats=0")
CHAINED = ("--output", "scene", "--way", "peer", "--no-missing-ok", "--set", "fps=0")
WAITS = """
const JOB_TYPE = { label: "Waits", settings: [{ key: "first", type: "string" }] };
function compileJob(job) {
  job.conditions = { after: [{ job_id: job.settings.first }], max_machines: 2 };
  const task = author.Task("echo", "misc");
  task.addCommand(author.Command("echo", { message: "hello" }));
  job.addTask(task);
}"""


def test_a_job_waits_for_a_deleted_one_until_it_continues_anyway(farm: Farm) -> None:
    farm.run(*ECHO, "--name", "sim", "--paused")
    assert "It waits for “sim”." in farm.run(*ECHO, "--name", "comp", "--after", "sim").stderr
    assert "neither" in farm.run("conditions", "sim", "--after", "comp", expect=2).stderr
    assert "waits for it" in farm.run("delete", "sim", expect=1).stderr  # nobody answers
    assert "after “sim”" in farm.run("jobs", "comp").stdout
    farm.run("delete", "sim", "--yes")
    assert "“sim”, which was deleted" in farm.run("status").stdout
    assert "“sim”, which was deleted" in farm.run("why", "comp").stdout
    farm.run("continue-anyway", "comp")
    patiently(lambda: farm.answer("jobs", "comp")["status"] == "completed")


def test_a_job_that_cannot_be_canceled_is_named_and_the_others_are_canceled(farm: Farm) -> None:
    farm.run(*ECHO, "--name", "early", "--wait")
    farm.run(*ECHO, "--name", "late", "--paused")
    result = farm.run("cancel", "early", "late", expect=2)
    assert "early" in result.stderr
    assert "is canceled (was paused)" in result.stdout


def test_conditions_of_job_type_and_submitter_add_up_and_can_be_changed(farm: Farm) -> None:
    (farm.data_dir / "job-types").mkdir(exist_ok=True)
    (farm.data_dir / "job-types" / "waits.js").write_text(WAITS)
    first = farm.answer(*ECHO, "--paused")["id"]
    farm.run("settings", "limits", "Nuke 3")
    assert "too far" in farm.run(*ECHO, "--not-before", "9999-12-31 23:59", expect=2).stderr
    start = ("--not-before", "2999-01-01T20:00+01:00")
    farm.run("submit", "--type", "waits", "--set", f"first={first}", "--limit", "nuke", *start)
    assert farm.answer("conditions", "last") == {
        "after": [{"job_id": first, "by_frame": False}], "not_before": "2999-01-01T19:00:00Z",
        "max_machines": 2, "limits": ["nuke"],
    }  # fmt: skip
    assert farm.answer("conditions", "last", "--none", "--max-machines", "1") == {"max_machines": 1}


@pytest.mark.blender
def test_frames_show_the_baked_simulation_and_their_textures(farm: Farm, tmp_path: Path) -> None:
    run_script("installed", "make_simulations", tmp_path / "sim.blend")
    farm.run("submit", "sim.blend", "--type", "bake-then-render", "--frames", "1,6", "--wait")
    (folder,) = (tmp_path / "render" / "sim").iterdir()
    assert len(list(folder.glob("bake_*/blendcache_sim/*"))) == 6
    assert list(folder.glob("*.mp4"))
    assert "warnings" not in farm.answer("jobs", "last")
    assert not farm.answer("jobs", "last").get("remarks")
    for task in ("bake", "render-6"):
        assert {*re.findall(r"Found (\d) of 5", farm.run("log", f"last/{task}").stdout)} == {"5"}
    with Image.open(folder / "000006.png") as frame:
        assert frame.info["File"] == str(tmp_path / "sim.blend")
    assert "Evaluating" not in farm.run("log", "last/render-6").stdout

    def top_of_the_green_cube(frame: int) -> int:
        with Image.open(folder / f"{frame:06}.png") as picture:
            column = picture.convert("RGB").crop((48, 0, 49, 54)).tobytes()
        return next(y for y in range(54) if column[3 * y + 1] > 2 * column[3 * y])

    assert top_of_the_green_cube(6) > top_of_the_green_cube(1) + 5


@pytest.mark.parametrize("blender", BOTH)
def test_each_cache_is_filled_or_the_job_says_why_not(
    farm: Farm, tmp_path: Path, blender: str
) -> None:
    run_script(blender, "make_hard_bakes", tmp_path / "sim.blend")
    options = "--frames", "4", "--set", "fps=0", "--wait"
    farm.run("submit", "sim.blend", "--type", "bake-then-render", *options)
    for name in ("hidden", "hair"):
        assert list((tmp_path / "render").rglob(f"{name}_000004_*.bphys")), name
    said = str(farm.answer("jobs", "last")["remarks"])
    assert sorted(re.findall("“(.+?)”", said)) == ["background", "growing"]
    assert "“growing” lacks frames" in said
    assert "“background” was not baked, as the active view layer excludes it" in said


def colour(path: Path) -> tuple[int, int, int] | None:
    with suppress(FileNotFoundError), Image.open(path) as picture:
        return picture.convert("RGB").getpixel((4, 4))
    return None


@pytest.mark.blender
def test_each_job_of_a_chain_reads_the_frames_of_the_one_before(farm: Farm, tmp_path: Path) -> None:
    run_script("installed", "make_chain", tmp_path)
    farm.run("submit", "shot.blend", "--paused", *CHAINED)
    checked = farm.run("submit", "comp.blend", "--check", "--after", "shot")
    assert "passes/red_0001.png” will come from the job “shot”" in checked.stderr
    farm.run("submit", "comp.blend", "--after", "shot", "--by-frame", *CHAINED)
    farm.run("submit", "edit.blend", "--after", "comp", *CHAINED)
    early = farm.run("submit", "early.blend", "--after", "shot", "--by-frame", *CHAINED)
    assert "waits for the whole" in early.stderr
    assert farm.answer("conditions", "comp")["after"][0]["by_frame"]
    farm.run("resume", "shot")
    patiently(lambda: colour(tmp_path / "edit" / "0002.png"), 3 * LIMIT_S)
    assert colour(tmp_path / "edit" / "0002.png") == (0, 255, 255)
    assert "missing" not in farm.run("jobs", "comp").stdout
    patiently(lambda: "shot/0003" in str(farm.answer("jobs", "early").get("remarks")), LIMIT_S)
    patiently(lambda: colour(tmp_path / "early" / "0001.png") == (255, 0, 0), LIMIT_S)


@pytest.mark.blender
def test_a_job_after_a_finished_one_gets_its_later_frames_and_says_which_it_lacks(
    farm: Farm, tmp_path: Path
) -> None:
    run_script("installed", "make_chain", tmp_path)
    farm.run("submit", "shot.blend", "--wait", *CHAINED)
    Image.new("RGB", (8, 8), "blue").save(tmp_path / "shot" / "0002.png")  # retouched
    farm.run("submit", "ahead.blend", "--after", "shot", "--wait", *CHAINED)
    assert colour(tmp_path / "ahead" / "0001.png") == (255, 255, 0)
    warnings = " ".join(farm.run("jobs", "ahead").stdout.split())
    assert re.findall(r"sequence is missing: \S*(shot/\d+)", warnings) == ["shot/0003"]

    farm.run("frames", "shot", "2")
    farm.run("frames", "ahead", "1")
    patiently(lambda: colour(tmp_path / "ahead" / "0001.png") == (0, 255, 255), 3 * LIMIT_S)
