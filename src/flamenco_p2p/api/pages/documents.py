"""The program's documents as HTML, in sections.

They are parsed when somebody first reads them, since Markdown's parser is slow to import.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from flamenco_p2p.bundled_files import bundled_file

if TYPE_CHECKING:
    from markdown_it.token import Token

MANUAL: Final = Path(__file__).parents[2] / "docs"
_MANUAL_FOLDER: Final = "src/flamenco_p2p/docs"
_FIRST: Final = (
    "first-steps",
    "page",
    "blender",
    "jobs",
    "queue",
    "workers",
    "farm",
    "trust",
    "programs",
    "files",
    "settings",
    "journal",
)
"""The chapters that people read most; the others follow by name."""

_OTHER_DOCUMENTS: Final = {
    "readme": "README.md",
    "job-types": "jobtypes/README.md",
    "changelog": "CHANGELOG.md",
    "architecture": "ARCHITECTURE.md",
    "contributing": "CONTRIBUTING.md",
}
"""Documents outside the manual's folder, by name: their paths in the repository."""


class Section(Struct, frozen=True):
    """A part of a document that begins with a heading. `level`: 1 is the document's title."""

    heading: str
    anchor: str
    level: int
    text: str


class Document(Struct, frozen=True):
    """A document as HTML and in sections. `path`: the file with its Markdown."""

    name: str
    path: Path
    html: str
    sections: tuple[Section, ...]

    @property
    def title(self) -> str:
        """The first heading."""
        return self.sections[0].heading


@cache
def documents() -> Mapping[str, Document]:
    """Return all documents by name, in the order of the contents. Blocks."""
    return {name: _read(name, path, source) for name, (path, source) in _sources().items()}


@cache
def _sources() -> dict[str, tuple[Path, str]]:
    """Return the file of each document and its path in the repository, by name."""
    manual = {path.stem: path for path in sorted(MANUAL.glob("*.md"))}
    order = [*_FIRST, *(name for name in manual if name not in _FIRST)]
    found = {name: (manual[name], f"{_MANUAL_FOLDER}/{name}.md") for name in order}
    return found | {name: (bundled_file(path), path) for name, path in _OTHER_DOCUMENTS.items()}


@cache
def pictures() -> frozenset[str]:
    """Return the names of the pictures in the documents."""
    return frozenset(path.name for path in MANUAL.glob("*.png"))


def _read(name: str, path: Path, source: str) -> Document:
    from markdown_it import MarkdownIt

    markdown = MarkdownIt("commonmark", {"html": False}).enable("table")
    tokens = markdown.parse(path.read_text(encoding="utf-8"))
    for token in _all_tokens(tokens):
        if token.type == "link_open":
            token.attrSet("href", _local_link(str(token.attrGet("href")), source))
        elif token.type == "image":
            token.attrSet("src", _local_link(str(token.attrGet("src")), source))
    sections = tuple(_sections(tokens))
    return Document(name, path, markdown.renderer.render(tokens, markdown.options, {}), sections)


def _sections(tokens: list[Token]) -> Iterator[Section]:
    """Yield the sections, and give each heading its anchor."""
    anchors: set[str] = set()
    heading, anchor, level = "", "", 1
    parts: list[str] = []
    for number, token in enumerate(tokens):
        if token.type == "heading_open":
            if heading:
                yield Section(heading, anchor, level, " ".join(parts))
            heading, level, parts = _text(tokens[number + 1]), int(token.tag[1:]), []
            anchor = re.sub(r"\W+", "-", heading.casefold()).strip("-")
            while anchor in anchors:
                anchor += "-2"
            anchors.add(anchor)
            token.attrSet("id", anchor)
        elif token.type == "inline" and tokens[number - 1].type != "heading_open":
            parts.append(_text(token))
        elif token.type in ("fence", "code_block"):
            parts.append(token.content)
    yield Section(heading, anchor, level, " ".join(parts))


def _text(token: Token) -> str:
    """Return the text of a paragraph or heading without its markup."""
    return "".join(
        " " if child.type in ("softbreak", "hardbreak") else child.content
        for child in token.children or ()
    )


def _all_tokens(tokens: list[Token]) -> Iterator[Token]:
    for token in tokens:
        yield token
        yield from token.children or ()


def _local_link(link: str, source: str) -> str:
    """Return the address on this node for a link between files of the repository."""
    path, mark, section = link.partition("#")
    target = posixpath.normpath(posixpath.join(posixpath.dirname(source), path))
    names = {source: name for name, (_, source) in _sources().items()}
    names |= {f"{_MANUAL_FOLDER}/{name}": name for name in pictures()}
    return f"/docs/{names[target]}{mark}{section}" if target in names else link
