"""Compile jobs through a child process."""

import asyncio
import logging
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p.common.errors import Outdated
from flamenco_p2p.compiler.job_compiler import JobCompiler, ScriptFailed, UnknownJobType
from tests.unit.compiler.conftest import SMALL, SOUND, names_of_tasks, tasks_of
from tests.unit.jobtypes.in_this_process import SHIPPED, request
from tests.unit.jobtypes.test_golden import SAMPLE


async def test_the_shipped_job_types_are_valid_and_sorted(compiler: JobCompiler) -> None:
    types = await compiler.job_types()
    assert [t.name for t in types] == [
        "bake-then-render",
        "echo-sleep-test",
        "render-image",
        "run-script",
        "simple-blender-render",
        "single-image-render",
    ]
    for job_type in types:
        wire = msgspec.json.decode(job_type.raw)
        assert (wire["name"], wire["label"], wire["etag"]) == (
            job_type.name,
            job_type.label,
            job_type.etag,
        )
        assert await compiler.job_type(job_type.name) == job_type


async def test_baking_works_where_a_studio_has_its_own_simple_blender_render(
    patient: JobCompiler, tmp_path: Path
) -> None:
    (tmp_path / "simple_blender_render.js").write_text(SOUND)
    async with patient.compile(request(SAMPLE, type="bake-then-render")) as job:
        names = [task.name for task in await tasks_of(job)]
    assert (names[0], names[-1], len(names)) == ("bake", "preview-video", 6)


@pytest.mark.posix  # Windows cannot switch the time zone
async def test_a_job_is_compiled_with_its_header_first(compiler: JobCompiler) -> None:
    submission = request(
        SAMPLE, type="simple-blender-render", priority=70, metadata={"project": "x"}
    )
    async with compiler.compile(submission) as job:
        assert (job.name, job.priority, job.metadata) == ("shot010", 70, {"project": "x"})
        assert (job.task_count, job.steps_total, job.warnings) == (5, 11, ())
        assert msgspec.json.decode(job.settings)["render_output_path"].endswith("150405/######")
        assert len(await tasks_of(job)) == 5


async def test_the_child_of_one_request_answers_the_next_one(
    compiler: JobCompiler, monkeypatch: pytest.MonkeyPatch
) -> None:
    await compiler.job_types()
    monkeypatch.setattr("flamenco_p2p.compiler.job_compiler.RunnerProcess.start", None)
    assert await compiler.job_types()


async def test_only_a_refused_video_format_has_the_remedy_to_use_images(
    compiler: JobCompiler, tmp_path: Path
) -> None:
    refusing = "compileJob = (job) => { throw `only images, and not ${job.settings.format}`; };"
    (tmp_path / "images.js").write_text(SOUND + refusing)
    film = SAMPLE | {"format": "FFMPEG"}
    with pytest.raises(ScriptFailed) as refused:
        async with compiler.compile(request(film, type="images")):
            pass
    assert "Choose an image format" in refused.value.remedy
    with pytest.raises(ScriptFailed) as mistyped:
        async with compiler.compile(
            request(film | {"frames": "1-5-"}, type="simple-blender-render")
        ):
            pass
    assert not mistyped.value.remedy


async def test_an_unknown_job_type_is_unknown(compiler: JobCompiler) -> None:
    with pytest.raises(UnknownJobType):
        await compiler.job_type("nonsense")
    with pytest.raises(UnknownJobType):
        await names_of_tasks(compiler, "nonsense")


async def test_another_etag_is_refused_but_an_empty_one_is_accepted(
    compiler: JobCompiler, tmp_path: Path
) -> None:
    (tmp_path / "sound.js").write_text(SOUND)
    etag = (await compiler.job_type("sound")).etag
    for accepted in ("", etag):
        assert await names_of_tasks(compiler, "sound", type_etag=accepted) == ["a"]
    with pytest.raises(Outdated):
        await names_of_tasks(compiler, "sound", type_etag="0" * 40)


async def test_the_shipped_script_replaces_one_with_a_syntax_error(
    compiler: JobCompiler, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    (tmp_path / "echo_sleep_test.js").write_text("\n\nconst JOB_TYPE = ;\n")
    for _ in range(2):
        assert (await compiler.job_type("echo-sleep-test")).label == "Echo Sleep Test"
    (message,) = [record.message for record in caplog.records]
    assert "SyntaxError" in message
    assert "(echo_sleep_test.js, line 3)" in message
    async with compiler.compile(request({"message": "x"}, type="echo-sleep-test")) as job:
        assert job.task_count == 1
        assert "is used instead" in job.warnings[0]


async def test_the_error_is_what_the_script_throws(compiler: JobCompiler, tmp_path: Path) -> None:
    (tmp_path / "thrower.js").write_text(SOUND + 'compileJob = () => { throw "boom"; };')
    with pytest.raises(ScriptFailed) as caught:
        await names_of_tasks(compiler, "thrower")
    assert caught.value.problem == "boom (thrower.js)"
    assert caught.value.status == 400


async def test_an_edited_script_takes_effect_at_once(compiler: JobCompiler, tmp_path: Path) -> None:
    script = tmp_path / "sound.js"
    script.write_text(SOUND)
    before = await compiler.job_type("sound")
    script.write_text(SOUND.replace("Sound", "Louder"))
    after = await compiler.job_type("sound")
    assert (before.label, after.label) == ("Sound", "Louder")
    assert before.etag != after.etag
    script.unlink()
    with pytest.raises(UnknownJobType):
        await compiler.job_type("sound")


async def test_the_output_of_a_script_is_logged(
    compiler: JobCompiler, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    body = 'print("frames", {a: 1}, undefined); alert("careful");'
    (tmp_path / "talker.js").write_text(SOUND + f"compileJob = () => {{ {body} }};")
    assert await names_of_tasks(compiler, "talker") == []
    assert [(r.levelname, r.message) for r in caplog.records] == [
        ("INFO", 'Job type talker says: frames {"a":1} undefined'),
        ("WARNING", "Job type talker says: careful"),
    ]


async def test_slices_need_not_be_read_to_the_end(compiler: JobCompiler, tmp_path: Path) -> None:
    loop = 'for (let i = 0; i < 1200; i++) job.addTask(author.Task("t" + i, "misc"));'
    (tmp_path / "many.js").write_text(SOUND + f"compileJob = (job) => {{ {loop} }};")
    async with compiler.compile(request({}, type="many")) as job:
        first = await anext(job.pages)
        assert (len(msgspec.msgpack.decode(first)[0]), job.task_count) == (500, 1200)
    assert [piece async for piece in job.pages] == []
    assert len(await names_of_tasks(compiler, "many")) == 1200


async def test_a_failed_reader_does_not_affect_the_next_one(compiler: JobCompiler) -> None:
    submission = request({"message": "x"}, type="echo-sleep-test")
    with pytest.raises(ZeroDivisionError):
        async with compiler.compile(submission):
            raise ZeroDivisionError
    async with compiler.compile(submission) as job:
        assert len(await tasks_of(job)) == 1


@pytest.mark.usefixtures("new_children")
async def test_a_cancelled_compilation_leaves_the_compiler_usable(
    compiler: JobCompiler, tmp_path: Path
) -> None:
    (tmp_path / "slow.js").write_text(SOUND + "compileJob = () => { for (;;); };")
    (tmp_path / "sound.js").write_text(SOUND)
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.3):
            await names_of_tasks(compiler, "slow")
    assert await names_of_tasks(compiler, "sound") == ["a"]


@pytest.mark.usefixtures("new_children")
async def test_a_long_compilation_does_not_hold_up_a_short_one(
    compiler: JobCompiler, tmp_path: Path
) -> None:
    (tmp_path / "slow.js").write_text(SOUND + "compileJob = () => { for (;;); };")
    ended: list[str] = []

    async def long() -> None:
        with pytest.raises(ScriptFailed):
            await names_of_tasks(compiler, "slow")
        ended.append("long")

    async def short() -> None:
        async with compiler.compile(request({"message": "x"}, type="echo-sleep-test")) as job:
            await tasks_of(job)
        ended.append("short")

    async with asyncio.TaskGroup() as group:
        group.create_task(long())
        group.create_task(short())
    assert ended == ["short", "long"]


@pytest.mark.usefixtures("new_children")
async def test_a_large_job_arrives_in_small_slices(compiler: JobCompiler) -> None:
    settings = SAMPLE | {"frames": "1-3000", "chunk_size": 1}
    async with compiler.compile(request(settings, type="simple-blender-render")) as job:
        slices = [piece async for piece in job.pages]
    counts = [len(msgspec.msgpack.decode(piece)[0]) for piece in slices]
    assert sum(counts) == job.task_count == 3001
    assert max(counts) <= 500
    assert all(len(piece) <= 256 * 1024 for piece in slices)
    _, dependencies = msgspec.msgpack.decode(slices[-1])
    assert dependencies == [[3001, [[1, 3000]]]]


async def test_a_compiler_without_folders_has_no_job_types(tmp_path: Path) -> None:
    compiler = JobCompiler([tmp_path / "missing"], limits=SMALL)
    assert await compiler.job_types() == []
    await compiler.close()


async def test_the_first_folder_wins(tmp_path: Path) -> None:
    (tmp_path / "echo_sleep_test.js").write_text(SOUND)
    compiler = JobCompiler([tmp_path, SHIPPED], limits=SMALL)
    assert (await compiler.job_type("echo-sleep-test")).label == "Sound"
    await compiler.close()


async def test_a_job_type_is_described_again_only_if_its_etag_was_refused(
    compiler: JobCompiler, tmp_path: Path
) -> None:
    (tmp_path / "dice.js").write_text(SOUND.replace('"Sound"', "`${Math.random()}`"))
    first = await compiler.job_type("dice")
    assert await compiler.job_type("dice") == first
    with pytest.raises(Outdated):
        await names_of_tasks(compiler, "dice", type_etag=first.etag)
    assert await compiler.job_type("dice") != first
