"""The table of words, and notices that it does not know."""

import ast
import importlib
import pkgutil
from pathlib import Path
from string import Formatter

import msgspec
import pytest

import flamenco_p2p
from flamenco_p2p.api.pages.documents import documents
from flamenco_p2p.common import notices
from flamenco_p2p.common.notices import Notice, causes, said, words
from flamenco_p2p.common.notices.table import DEFAULTS, WORDS, Words
from flamenco_p2p.worker.blender.output_parser import _PATTERNS

DOCS = Path(flamenco_p2p.__file__).with_name("docs")


def test_the_package_imports_all_rows():
    known = set(WORDS)
    for module in pkgutil.iter_modules(notices.__path__):
        assert hasattr(notices, module.name)
        importlib.import_module(f"{notices.__name__}.{module.name}")
    assert set(WORDS) == known


def test_lines_are_short():
    lines = [row.line for row in WORDS.values()]
    assert [one for one in lines if not 0 < len(one.split()) <= 10 or one.endswith(".")] == []


def test_templates_have_only_plain_names():
    texts = [text for row in WORDS.values() for text in row]
    names = {name for text in texts for _, name, _, _ in Formatter().parse(text)}
    assert [name for name in names - {None} if not name.isidentifier()] == []


def test_sections_are_in_the_manual():
    for section in {row.section for row in WORDS.values()} - {""}:
        chapter, _, anchor = section.partition("#")
        anchors = {one.anchor for one in documents()[chapter].sections}
        assert anchor in {"", *anchors}, section


@pytest.fixture
def missing(monkeypatch):
    row = Words("{path} is missing", "{path} is missing {count:,} times.", "Find {path}.", "files")
    monkeypatch.setitem(WORDS, "test", row)
    return "test"


def test_values_stay_text(missing):
    shown = words(Notice(missing, {"path": "{count}<b>", "count": 1000}))
    assert shown.line == "{count}<b> is missing"
    assert shown[1:] == ("{count}<b> is missing 1,000 times.", "Find {count}<b>.", "files")


def test_a_notice_of_another_version_has_its_own_text(missing):
    assert words(said("Gone.", "of-the-future")) == Words("Gone.", "Gone.")
    assert words(said("Gone.", missing)) == Words("Gone.", "Gone.", "", "files")
    assert words(Notice("of-the-future")).line == "of-the-future"
    assert str(Notice(missing, {"path": "a", "count": "many"})) == "a is missing."


def test_a_notice_travels_and_is_a_key():
    notice = Notice(causes.STOPPED_REPORTING, {"frame": 7, "earlier": True})
    for codec in (msgspec.json, msgspec.msgpack):
        assert {codec.decode(codec.encode(notice), type=Notice)} == {notice}


def test_a_number_that_the_log_cannot_hold_is_refused():
    with pytest.raises(msgspec.ValidationError):
        msgspec.json.decode(b'{"code": "a", "values": {"frame": %d}}' % 2**64, type=Notice)


def needed(code):
    names = {name for text in WORDS[code] for _, name, _, _ in Formatter().parse(text) if name}
    return names - DEFAULTS.keys()


def test_the_patterns_of_blenders_lines_have_the_values_of_their_rows():
    for one in _PATTERNS:
        if isinstance(one.message, str) and "text" not in one.pattern.groupindex:
            assert needed(one.message) <= one.pattern.groupindex.keys(), one.message


def test_the_program_gives_each_notice_the_values_of_its_row():
    """For calls that name the code, and the names of some values."""
    texts = (path.read_text("utf-8") for path in DOCS.parent.rglob("*.py"))
    trees = (ast.parse(text) for text in texts if "common.notices import" in text)
    calls = (one for tree in trees for one in ast.walk(tree) if isinstance(one, ast.Call))
    checked = 0
    for call in calls:
        match call.args:
            case [ast.Attribute(ast.Name(module), name), *rest] if hasattr(notices, module):
                code, function = getattr(getattr(notices, module), name, ""), ast.unparse(call.func)
            case _:
                continue
        if function == "Notice" and rest and isinstance(rest[0], ast.Dict):
            given = {key.value for key in rest[0].keys if key}
        elif function.endswith("problem"):
            given = {"path", "used_by", "uses", *(one.arg for one in call.keywords)}
        else:
            continue
        assert needed(code) <= given, ast.unparse(call)
        checked += 1
    assert checked > 30
