"""The help finds what people look for in their own words, and problems link to a chapter."""

from __future__ import annotations

import re

import pytest

from flamenco_p2p.api.pages.documentation import documents, search, stem
from flamenco_p2p.api.pages.farm_page import FOLDER


@pytest.mark.parametrize(
    ("query", "chapter"),
    [
        ("why is my job waiting", "jobs#why-a-job-waits"),
        ("denoise", "jobs#what-blender-was-built-without"),
        ("denoi", "jobs#what-blender-was-built-without"),  # while it is being typed
        ("where are my frames", "blender#where-the-frames-are"),
        ("installing the add-on", "blender#install-it"),
        ("Sleep schedule!", "workers#sleep-schedules"),
    ],
)
def test_the_best_section_comes_first(query: str, chapter: str) -> None:
    best = search(query)[0]
    assert f"{best.document.name}#{best.section.anchor}" == chapter


@pytest.mark.parametrize(
    "forms",
    ["wait waits waited waiting", "denoise denoiser denoising", "render renders rendering",
     "stop stopped stopping", "fail fails failed failure", "memory memories"],
)  # fmt: skip
def test_forms_of_a_word_have_one_stem(forms: str) -> None:
    assert len({stem(form) for form in forms.split()}) == 1


@pytest.mark.parametrize("query", ["", "?!", "xyzzy"])
def test_nothing_is_found_for_no_known_word(query: str) -> None:
    assert search(query) == []


def test_the_manual_begins_with_the_first_steps_and_links_to_sections_that_exist() -> None:
    assert next(iter(documents())) == "first-steps"
    for document in documents().values():
        for name, anchor in re.findall(r'href="(?:/docs/([a-z-]+))?#([^"]+)"', document.html):
            sections = documents()[name or document.name].sections
            assert anchor in {one.anchor for one in sections}, document.name


def test_problems_link_to_sections_that_exist() -> None:
    source = (FOLDER / "lib/jobs/problems.js").read_text("utf-8")
    sections = {
        f"{document.name}#{section.anchor}"
        for document in documents().values()
        for section in document.sections
    }
    linked = set(re.findall(r"'([a-z-]+#[a-z-]+)'", source))
    assert linked
    assert linked <= sections
