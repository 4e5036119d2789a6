"""The farm stores facts, and does not work them out from names, sentences or JSON as text."""

import pytest

from tests.tools import text_matching
from tests.tools.text_matching import JSON_TEXT, SENTENCE, SQL_TEXT, TASK_NAME, findings

OURS = {
    "farm/words.py": 'LOST = "Its machine stopped reporting"\nsay(f"{name} has no Blender.")',
    "farm/codes.py": 'class State(StrEnum):\n    IN_USE = "in use"\nGONE = row("gone", "Gone")',
}


@pytest.mark.parametrize(
    ("file", "code", "what"),
    [
        ("a.py", 'if name.startswith("render-"): pass', TASK_NAME),
        ("a.py", 'if "bake" in lease.name: pass', TASK_NAME),
        ("a.py", 'if task["name"] == "video": pass', TASK_NAME),
        ("a.py", '_TEST = re.compile(r"test-([0-9]+)")', TASK_NAME),
        ("a.py", "frames = task.name.partition(separator)[2]", TASK_NAME),
        ("a.js", "rows.filter((row) => row[NAME].endsWith('video'));", TASK_NAME),
        ("a.js", "const isSlice = /^frame-(.+)-slice-\\d+$/.test(text);", TASK_NAME),
        ("a.py", "if own[-1].message != LOST: pass", SENTENCE),
        ("a.py", "if anything == words.LOST: pass", SENTENCE),
        ("a.py", 'if "no Blender" not in str(error): pass', SENTENCE),
        ("a.py", 'if job.activity.startswith(\n    ("Paused", "Frame")\n): pass', SENTENCE),
        ("a.py", 'A_B = "Waits"\nif str(job.get("activity")).startswith(A_B): pass', SENTENCE),
        ("a.py", 'if job.get("reason", "").endswith("lunch"): pass', SENTENCE),
        ("a.py", 'if entry.what.startswith("stopped"): pass', SENTENCE),
        ("a.py", 'remedy = problem.remedy.replace("choose", "run")', SENTENCE),
        ("a.py", 'match text:\n    case "Its machine stopped reporting": pass', SENTENCE),
        ("a.js", "const count = /^([\\d,]+) failed$/.exec(failures)?.[1];", SENTENCE),
        ("a.js", "html`<p>${note.includes('stopped reporting') ? a : b}</p>`;", SENTENCE),
        ("a.py", """if b'"test_first"' in settings: pass""", JSON_TEXT),
        ("a.js", """if (text.includes('"copied":')) stop();""", JSON_TEXT),
        ("store/sql/a.sql", "SELECT 1 FROM tasks WHERE tasks.name NOT GLOB 'test-*'", SQL_TEXT),
        ("store/sql/a.sql", """SELECT instr(completion, '"copied":') FROM attempts""", SQL_TEXT),
        ("store/sql/a.sql", "select 1 from jobs where activity like 'Failed%'", SQL_TEXT),
        ("store/a.py", """query = "SELECT 1 FROM tasks WHERE name = 'video'\"""", SQL_TEXT),
    ],
)
def test_each_way_to_match_our_own_text_is_found(file, code, what):
    assert {(one.file, one.what) for one in findings({**OURS, file: code})} == {(file, what)}


@pytest.mark.parametrize(
    ("file", "code"),
    [
        ("a.py", 'if attempt.cause.code == codes.GONE or one.state == "in use": pass'),
        ("a.py", 'if not job.activity or message == "": lines = message.split("\\n")'),
        ("a.py", 'if "Segmentation fault" in line: pass  # name.startswith("render-")'),
        ("a.js", "const label = `${task.name}: ${job.activity}`; // row[NAME] === 'merge'"),
        ("store/sql/a.sql", "SELECT path FROM results WHERE path GLOB '*.png' -- name LIKE 'a%'"),
    ],
)
def test_codes_and_the_words_of_others_may_be_matched(file, code):
    assert findings({**OURS, file: code}) == []


def test_the_program_matches_its_own_text_only_where_that_is_safe():
    found = findings(text_matching.program_sources())
    assert text_matching.unsafe(found) == []
    listed = (place for places in text_matching.SAFE.values() for place in places)
    assert [place for place in listed if not any(one.is_at(place) for one in found)] == []
