"""The manual stays short and current, and every link to it leads to a section."""

import re
from pathlib import Path

import pytest

from flamenco_p2p.api.pages.documents import MANUAL, documents, pictures, read_index
from tests.tools.manual import generate

ROOT = Path(__file__).parents[3]
WEB = MANUAL.parent / "web"


def read(path):
    return path.read_text("utf-8")


def written(part):
    chapters = (one.path for one in documents().values() if one.part == part)
    return [path for path in chapters if path.parent.name != "generated"]


def anchors(name):
    return {section.anchor for section in documents()[name].sections}


def exists(address):
    name, _, anchor = address.partition("#")
    return name in documents() and (not anchor or anchor in anchors(name))


def sources(*patterns):
    folders = ("src", "blender_addon", "jobtypes", "examples", "downloads", ".github")
    for pattern in patterns:
        yield from ROOT.glob(pattern)
        for folder in folders:
            yield from (one for one in (ROOT / folder).rglob(pattern) if "vendor" not in one.parts)


def test_no_chapter_is_left_out_of_the_contents():
    assert {*MANUAL.rglob("*.md")} <= {one.path for one in documents().values()}


def test_each_version_in_the_changelog_is_short_and_begins_with_the_upgrade():
    *versions, first = re.split(r"(?m)^## ", read(ROOT / "CHANGELOG.md"))[1:]
    for text in (*versions, first):
        assert len(f"## {text}".split()) <= 600, text.partition("\n")[0]
    for text in versions:
        assert re.findall(r"(?m)^### (.*)", text) == ["Upgrade", "New", "Fixed"]


@pytest.mark.linux  # help texts may differ between systems
def test_the_generated_chapters_are_current():
    for name, text in generate.chapters().items():
        is_current = read(MANUAL / "generated" / name) == text
        assert is_current, "Run `python -m tests.tools.manual.generate`."


def test_the_guide_names_buttons_that_exist():
    """Bold words are labels. Those with "…" have a number in them."""
    files = (
        *WEB.rglob("*.js"),
        *ROOT.glob("blender_addon/*/*.py"),
        *WEB.parent.glob("rules/jobs/*.py"),
        WEB.parent / "rules/network_obstacles.py",
    )
    labels = "".join(map(read, files))
    for path in written("Guide"):
        bold = {" ".join(one.split()) for one in re.findall(r"\*\*([^*]+)\*\*", read(path))}
        assert {one for one in bold if "…" not in one and one not in labels} == set(), path.name


def test_links_between_documents_lead_to_sections():
    for document in documents().values():
        links = re.findall(r'href="(?!https?:|/api/)([^"]+)"', document.html)
        links = [document.name + one if one[0] == "#" else one for one in links]
        assert [one for one in links if not exists(one.removeprefix("/docs/"))] == [], document.name


def test_all_pictures_are_shown_and_small():
    html = "".join(document.html for document in documents().values())
    assert set(re.findall(r'<img src="(?:/docs/)?([^"]+)"', html)) == pictures().keys()
    assert sum(path.stat().st_size for path in pictures().values()) < 700_000


def test_links_from_page_panel_messages_and_comments_lead_to_sections():
    link = re.compile(r"(?<![\w.])(?:[./\w]*/)?docs/(?:generated/)?([a-z-]+)(?:\.md)?(#[\w-]+)?")
    texts = [read(path) for path in sources("*.py", "*.js", "*.md", "*.sh", "*.yml")]
    found = {"".join(one) for text in texts for one in link.findall(text)}
    found -= {"pictures", "index", "libraries"}  # folders, and a page of lit.dev
    for script in ("app.js", "lib/jobs/problems.js"):  # these put "/docs/" in front later
        found |= set(re.findall(r"'([a-z-]+#[a-z-]+)'", read(WEB / script)))
    assert len(found) > 40
    assert sorted(one for one in found if not exists(one)) == []


def test_the_search_knows_only_sections_that_exist():
    assert [one for one in read_index("search") if not exists(one)] == []
