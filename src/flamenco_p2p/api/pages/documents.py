"""Read the manual and the program's other documents, as HTML and in sections."""

import posixpath
import re
import tomllib
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from msgspec import Struct

from flamenco_p2p.bundled_files import bundled_file

if TYPE_CHECKING:
    from markdown_it.token import Token

MANUAL: Final = Path(__file__).parents[2] / "docs"
_MANUAL_FOLDER: Final = "src/flamenco_p2p/docs"


class Section(Struct, frozen=True):
    """A part of a document that begins with a heading."""

    heading: str
    anchor: str
    level: int  # The document's title has level 1.
    text: str


class Document(Struct, frozen=True):
    """A document of the manual, as HTML and split into sections."""

    name: str
    part: str  # The table of contents lists the document under this heading, such as "Guide".
    path: Path  # This file has the Markdown source.
    html: str
    sections: tuple[Section, ...]

    @property
    def title(self) -> str:
        return self.sections[0].heading


@cache
def documents() -> Mapping[str, Document]:
    """Return the documents by name, in the order of the table of contents. Blocks."""
    return {name: _read(name, part, source) for source, (name, part) in _sources().items()}


@cache
def read_index(name: str) -> Mapping[str, Any]:
    """Return the parsed TOML file with this name from the manual's folder `index`. Blocks."""
    return tomllib.loads((MANUAL / "index" / f"{name}.toml").read_text(encoding="utf-8"))


@cache
def pictures() -> Mapping[str, Path]:
    return {path.name: path for path in MANUAL.glob("pictures/*.png")}


@cache
def _sources() -> dict[str, tuple[str, str]]:
    """Return each document's name and its part of the manual, by its path in the repository."""
    return {
        posixpath.normpath(f"{_MANUAL_FOLDER}/{path}"): (name, part)
        for part, paths in read_index("contents").items()
        for name, path in paths.items()
    }


def _read(name: str, part: str, source: str) -> Document:
    from markdown_it import MarkdownIt

    path = bundled_file(source.removeprefix("src/flamenco_p2p/"))
    markdown = MarkdownIt("commonmark", {"html": False}).enable("table")
    tokens = markdown.parse(path.read_text(encoding="utf-8"))
    for token in (child for block in tokens for child in block.children or ()):
        if token.type == "link_open":
            token.attrSet("href", _local_link(str(token.attrGet("href")), source))
        elif token.type == "image":
            token.attrSet("src", _local_link(str(token.attrGet("src")), source))
    sections = tuple(_sections(tokens))
    html = markdown.renderer.render(tokens, markdown.options, {})
    return Document(name, part, path, html, sections)


def _sections(tokens: list[Token]) -> Iterator[Section]:
    """Yield the sections of a parsed document, and set each heading's anchor in its token."""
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
    return "".join(
        " " if child.type in ("softbreak", "hardbreak") else child.content
        for child in token.children or ()
        if child.type != "image"
    )


def _local_link(link: str, source: str) -> str:
    """Return the address on this node for a link between files of the repository."""
    path, mark, section = link.partition("#")
    target = posixpath.normpath(posixpath.join(posixpath.dirname(source), path))
    names = {source: name for source, (name, _) in _sources().items()}
    names |= {f"{_MANUAL_FOLDER}/pictures/{name}": name for name in pictures()}
    return f"/docs/{names[target]}{mark}{section}" if target in names else link
