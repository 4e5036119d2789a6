"""The API of job-type scripts gives the documented results."""

# ruff: noqa: E501 - a table of scripts and results reads best with one case per line

from pathlib import Path
from typing import Any

import msgspec
import pytest

from flamenco_p2p.compiler.job_types import Script, find_scripts
from flamenco_p2p.compiler.script_runner import Engine, ScriptError
from tests.unit.jobtypes.in_this_process import JOB_ID, LIMITS, compile_here, run, script, value

VALUES: list[tuple[str, str, Any]] = [
    ("chunks", 'frameChunker("1-10", 3)', ["1-3", "4-6", "7-9", "10"]),
    ("several ranges", 'frameChunker("1..10,20..25,40,3..8", 4)', ["1-4", "5-8", "9,10,20,21", "22-25", "40"]),
    ("spaces between frames", 'frameChunker(" 1  .. 10,\\t20..25\\n,40   ", 4)', ["1-4", "5-8", "9,10,20,21", "22-25", "40"]),
    ("one frame", 'frameChunker("47", 4)', ["47"]),
    ("a number as frames", "frameChunker(47, 1)", ["47"]),
    ("one chunk", 'frameChunker("1-3", 3)', ["1-3"]),
    ("two frames in a chunk", 'frameChunker("1-2", 10)', ["1,2"]),
    ("single frames", 'frameChunker("1,2,4,5,7", 10)', ["1,2,4,5,7"]),
    ("unsorted frames", 'frameChunker("5,3,1,4,2", 10)', ["1-5"]),
    ("repeated frames", 'frameChunker("1,1,1,2", 10)', ["1,2"]),
    ("overlapping ranges", 'frameChunker("1-10,5-15", 100)', ["1-15"]),
    ("leading zeros", 'frameChunker("007", 1)', ["7"]),
    ("plus signs", 'frameChunker("+5-+7", 9)', ["5-7"]),
    ("frame 0", 'frameChunker("0", 1)', ["0"]),
    ("a reversed range beside a frame", 'frameChunker("10-1,5", 4)', ["5"]),
    ("a fraction as chunk size", 'frameChunker("1-10", 2.9)', ["1,2", "3,4", "5,6", "7,8", "9,10"]),
    ("text as chunk size", 'frameChunker("1-10", "4")', ["1-4", "5-8", "9,10"]),
    ("chunks are an array", '(c => { let n = 0; for (const _ of c) n++; '
     'return [Array.isArray(c), c.map(x => x.length), c.slice(-1)[0], [...c].length, n]; })(frameChunker("1-4", 3))',
     [True, [3, 1], "4", 2, 2]),
    ("frameCount of ranges", 'frameCount("1..10,20..25,40,3..8")', 17),
    ("frameCount of frames", 'frameCount("9,10,20,21")', 4),
    ("frameCount of a number", "frameCount(47)", 1),
    ("frameCount of a reversed range", 'frameCount("10-1")', 0),
    ("shellSplit with quotes", "shellSplit(\"--python-expr 'print(1 + 1)'\")", ["--python-expr", "print(1 + 1)"]),
    ("shellSplit of empty text", 'shellSplit("")', []),
    ("shellSplit of nothing", "shellSplit()", []),
    ("shellSplit of null", "shellSplit(null)", []),
    ("shellSplit of spaces", 'shellSplit("   ")', []),
    ("empty quotes", "shellSplit(\"''\")", [""]),
    ("empty quotes beside a word", "shellSplit(\"'' \\\"\\\" x\")", ["", "", "x"]),
    ("quotes inside a word", "shellSplit('a\"b c\"d')", ["ab cd"]),
    ("comments", 'shellSplit("a#b #c d\\ne")', ["a#b", "e"]),
    ("backslashes", 'shellSplit("C:\\\\path\\\\to x")', ["C:pathto", "x"]),
    ("backslashes in double quotes", "shellSplit('\"C:\\\\path\\\\n\" x')", ["C:pathn", "x"]),
    ("an escaped quote", "shellSplit('\"a\\\\\"b\" x')", ['a"b', "x"]),
    ("an escaped space", 'shellSplit("a\\\\ b")', ["a b"]),
    ("an escaped newline", 'shellSplit("a\\\\\\nb")', ["a\nb"]),
    ("a backslash in single quotes", "shellSplit(\"'a\\\\'\")", ["a\\"]),
    ("shellSplit of a number", "shellSplit(47)", ["47"]),
    ("basename of nothing", '[path.basename(""), path.basename(undefined)]', [".", "."]),
    ("basename", '[path.basename("/a/b/"), path.basename("/"), path.basename("C:\\\\ü\\\\x.tar.gz")]', ["b", "/", "x.tar.gz"]),
    ("dirname", '["", "a", "/", "/f"].map((p) => path.dirname(p))', [".", ".", "/", "/"]),
    ("dirname of Windows paths", '["C:\\\\f", "C:\\\\ü\\\\is\\\\x.gz", "\\\\\\\\SRV\\\\s\\\\f"].map((p) => path.dirname(p))', ["C:", "C:/ü/is", "//SRV/s"]),
    ("dirname with extra slashes", '["/a/b/", "/a//b", "/Mixed path\\\\with/slash.txt"].map((p) => path.dirname(p))', ["/a/b", "/a/", "/Mixed path/with"]),
    ("join of empty parts", '[path.join(), path.join(""), path.join("", "a", "", "b", "")]', ["", "", "a/b"]),
    ("join", '[path.join("/a", "..", "b"), path.join("a/", "/b"), path.join("a", undefined, "b"), path.join("a", 47)]',
     ["/b", "a/b", "a/b", "a/47"]),
    ("join of Windows paths", '[path.join("C:\\\\x", "is\\\\y"), path.join("\\\\\\\\SRV", "m"), path.join("//SRV", "m")]', ["C:/x/is/y", "//SRV/m", "/SRV/m"]),
    ("stem", '["", "stem.tar.gz", ".bashrc", "/x/y.d/", "C:\\\\p\\\\to/f.txt"].map((p) => path.stem(p))', ["", "stem.tar", "", "y", "f"]),
    ("formatTimestampLocal", "formatTimestampLocal(new Date(2006, 0, 2, 15, 4, 5))", "2006-01-02_150405"),
    ("a new task", '(t => [t.name, t.type, t.priority, t.commands.length])(author.Task(" a ", "\\tb "))', ["a", "b", 50, 0]),
    ("print returns nothing", "print({a: 1}, undefined) === undefined", True),
    ("newer functions of JavaScript", '["1-3,5-7".replaceAll("-", ".."), [1, 2].at(-1), Object.hasOwn({a: 1}, "a"), [1, 2, 3].findLast(x => x < 3)]',
     ["1..3,5..7", 2, True, 2]),
]  # fmt: skip

ERRORS: list[tuple[str, str, str]] = [
    ("a reversed range", 'frameChunker("10-1", 4)', "empty range"),
    ("empty frames", 'frameChunker("", 4)', 'invalid range "": empty range'),
    ("spaces as frames", 'frameChunker("   ", 4)', 'invalid range "": empty range'),
    ("no frames", "frameChunker()", 'invalid range "": empty range'),
    ("null as frames", "frameChunker(null, 1)", 'invalid range "": empty range'),
    *(
        (f"chunk size {size}", f'frameChunker("1-3", {size})', "invalid chunk size, must be positive number: ")
        for size in ("0", "-1", "undefined", "null", "NaN", '"abc"')
    ),
    *(
        (f"frames {text}", f'frameChunker("{text}", 1)', f'"{part}" is neither a frame')
        for text, part in [
            ("-5", "-5"), ("-5..5", "-5..5"), ("-10--5", "-10--5"), ("1-2-3", "1-2-3"), ("1,,2", ""),
            ("1-", "1-"), ("a", "a"), ("1.5", "1.5"), ("1:3:2", "1:3:2"), ("1_000", "1_000"), (" 1 10", "1 10"),
        ]
    ),
    ("frameCount of empty text", 'frameCount("")', 'invalid range "": empty range'),
    ("an open single quote", "shellSplit(\"x'\")", "EOF found when expecting closing quote"),
    ("an open double quote", "shellSplit('\"a')", "EOF found when expecting closing quote"),
    ("a backslash at the end", 'shellSplit("a\\\\")', "EOF found after escape character"),
    ("a task without a name", 'author.Task("", "x")', "author.Task(name, type): name is required"),
    ("a task without a type", 'author.Task("a")', "author.Task(name, type): type is required"),
    ("an undeclared variable", "(undeclared = 1)", "ReferenceError"),
]  # fmt: skip


@pytest.mark.parametrize(
    ("expression", "expected"), [pytest.param(*row[1:], id=row[0]) for row in VALUES]
)
def test_a_script_gets_the_documented_value(expression: str, expected: Any) -> None:
    assert value(expression) == expected


@pytest.mark.parametrize(
    ("expression", "message"), [pytest.param(*row[1:], id=row[0]) for row in ERRORS]
)
def test_a_script_gets_the_documented_error(expression: str, message: str) -> None:
    with pytest.raises(ScriptError) as caught:
        value(expression)
    assert message in caught.value.answer.problem
    assert caught.value.answer.problem.endswith("(test.js, line 2)")


@pytest.mark.parametrize(
    "call", ['frameChunker("1,x", 1)', "shellSplit('x\"')"], ids=["frameChunker", "shellSplit"]
)
def test_a_script_can_catch_errors_of_the_api(call: str) -> None:
    caught = (
        f"(() => {{ try {{ {call}; }} catch (e) {{ return [e instanceof Error, e.message]; }} }})()"
    )
    is_error, message = value(caught)
    assert is_error
    assert "x" in message


def test_texts_are_sorted_by_their_code_points() -> None:
    assert value('["b", "ä", "a", "Z"].sort((one, other) => one.localeCompare(other))') == [
        *("Z", "a", "b", "ä")
    ]


@pytest.mark.parametrize("zone", ["UTC", "Asia/Kathmandu", "America/New_York"])
def test_a_local_date_does_not_depend_on_the_time_zone(zone: str) -> None:
    text = "formatTimestampLocal(new Date(2006, 0, 2, 15, 4, 5))"
    assert value(text, time_zone=zone) == "2006-01-02_150405"


@pytest.mark.posix
def test_times_are_in_the_time_zone_of_the_submitter() -> None:
    text = 'formatTimestampLocal(new Date("2006-07-02T22:30:00Z"))'
    assert value(text, time_zone="America/New_York") == "2006-07-02_183000"


def test_the_platform_of_windows_is_windows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.platform", "win32")
    assert value("process.platform") == "windows"


def parameters_of(text: str) -> Any:
    job = run(f'const t = author.Task("a", "b"); {text}; t.addCommand(c); job.addTask(t);')
    return job.tasks[0].parameters()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        pytest.param('const c = author.Command("x", {a: undefined, b: null})', {"a": None, "b": None}, id="undefined is null"),
        pytest.param('const c = author.Command("x", {a: 24.0, b: 23.976})', {"a": 24, "b": 23.976}, id="whole numbers"),
        pytest.param('const o = {a: [1]}; const c = author.Command("x", o); o.a.push(2); o.b = 3', {"a": [1]}, id="a copy of lists"),
    ],
)  # fmt: skip
def test_parameters_are_stored_as_documented(text: str, expected: Any) -> None:
    assert parameters_of(text) == expected


def test_a_command_is_lost_if_it_is_added_after_its_task() -> None:
    job = run(
        'const t = author.Task("a", "b"); job.addTask(t); t.addCommand(author.Command("late", {}));'
    )
    assert job.tasks[0].commands == []


def test_a_priority_must_be_set_before_the_task_is_added() -> None:
    job = run("""
        const early = author.Task("early", "b"); early.priority = 70; job.addTask(early);
        const late = author.Task("late", "b"); job.addTask(late); late.priority = 70;
    """)
    assert [task.priority for task in job.tasks] == [70, 50]


def test_changed_settings_are_stored() -> None:
    assert run("job.settings.x = 1; delete job.settings.y;", {"y": 2, "z": 3}).settings == {
        "z": 3,
        "x": 1,
    }


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        pytest.param("job.addTask(a); job.addTask(a)", 'task "a" was added to the job twice', id="added twice"),
        pytest.param("a.addDependency(b); a.addDependency(b); job.addTask(a); job.addTask(b)",
                     'task "a" depends on "b" twice', id="same dependency twice"),
        pytest.param("a.addDependency(b); job.addTask(a)",
                     'task "a" depends on "b", which was not added to the job', id="missing dependency"),
        pytest.param("a.addDependency(a)", 'task "a" cannot depend on itself', id="depends on itself"),
        pytest.param("a.addDependency(b); b.addDependency(a); job.addTask(a); job.addTask(b)",
                     'these tasks wait for each other: "a" → "b" → "a"', id="cycle"),
    ],
)  # fmt: skip
def test_invalid_tasks_and_dependencies_are_refused(body: str, problem: str) -> None:
    with pytest.raises(ScriptError) as caught:
        run(f'const a = author.Task("a", "t"), b = author.Task("b", "t"); {body};')
    assert caught.value.answer.problem.startswith(problem)


def test_compile_job_may_be_an_arrow_function() -> None:
    job = compile_here(script('let compileJob = (job) => { job.name = "found"; };'))
    assert job.name == "found"


def test_a_script_may_redeclare_global_names() -> None:
    text = """
        const path = require("path"); let author = require("author"); function print() { return 7; }
        function compileJob(job) { job.name = path.join("a", "b") + print(); }
    """
    assert compile_here(script(text)).name == "a/b7"


def test_defaults_are_not_filled_in() -> None:
    job_type = '{label: "T", settings: [{key: "n", type: "int32", default: 5}]}'
    text = "function compileJob(job) { job.name = String(job.settings.n); }"
    assert compile_here(script(text, job_type=job_type)).name == "undefined"


def test_the_compiler_waits_for_an_async_compile_job() -> None:
    text = 'async function compileJob(job) { await null; await 1; job.addTask(author.Task("a", "b")); }'
    assert [task.name for task in compile_here(script(text)).tasks] == ["a"]


@pytest.mark.parametrize(
    ("file", "text", "etag"),
    [
        pytest.param("min.js", 'const JOB_TYPE = { label: "Min", settings: [] };',
                     "bc59a1dcd70aa32ee46da62c1cf884b1f8e2aa45", id="smallest job type"),
        pytest.param("etag_vector.js", """var JOB_TYPE = {
            label: "Tom & <Jerry>", description: "é", name: "x", etag: "y", junk: 1, settings: [
            {key:"a", type:"string", required:true, choices:["p","q"], default:"p", visible:"web", editable:false},
            {key:"b", type:"float", default:1.5, propargs:{max:2,min:0.25}, eval:"1 > 0", evalInfo:{showLinkButton:true}},
            {key:"c", type:"int32", default:0, label:"C", subtype:null, description:undefined}]}""",
                     "28daa497fb03a9c564005dca4cb6d4614a830acb", id="all fields"),
    ],
)  # fmt: skip
def test_etags_equal_those_of_flamenco(file: str, text: str, etag: str) -> None:
    described = Engine(Script(file, text), {}, LIMITS).describe()
    assert described.etag == etag
    assert msgspec.json.decode(described.raw)["etag"] == etag


def test_tiny_files_other_suffixes_and_subfolders_are_ignored(tmp_path: Path) -> None:
    (tmp_path / "lib").mkdir()
    for name, size in {"seven.js": 7, "X.JS": 100, "lib/deep.js": 100, "eight_bytes.js": 8}.items():
        (tmp_path / name).write_text("/" * size)
    assert list(find_scripts([tmp_path])) == ["eight-bytes"]


@pytest.mark.parametrize(
    ("thrown", "problem"),
    [
        pytest.param('"boom"', "boom (test.js)", id="text"),
        pytest.param('new Error("text")', "Error: text (test.js, line 2)", id="error"),
        pytest.param('{toString() { return "custom"; }}', "custom (test.js)", id="object"),
        pytest.param("47", "47 (test.js)", id="number"),
        pytest.param("null", "null (test.js)", id="null"),
    ],
)
def test_the_problem_begins_with_the_thrown_text(thrown: str, problem: str) -> None:
    with pytest.raises(ScriptError) as caught:
        run(f"throw {thrown};")
    assert caught.value.answer.problem == problem


def test_the_uuid_of_a_task_ends_with_its_number() -> None:
    job = run('job.addTask(author.Task("a", "b")); job.name = author.Task("c", "d").uUID;')
    assert job.name == JOB_ID[:-6] + "000002"


def test_paths_on_a_share_of_windows_stay_there() -> None:
    text = """function compileJob(job) {
        const task = author.Task("t", "misc"), folder = path.dirname(job.settings.output);
        task.addCommand(author.Command("c", {folder, args: [path.join(folder, "#"), "/nas/films", "//render"]}));
        job.addTask(task);
    }"""
    (task,) = compile_here(script(text), {"output": r"\\nas\film\out\#"}).tasks
    args = [r"\\nas\film\out\#", "/nas/films", "//render"]
    assert task.parameters() == {"folder": r"\\nas\film\out", "args": args}
