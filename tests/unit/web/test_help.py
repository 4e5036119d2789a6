"""The help finds what people look for in their own words."""

from collections import Counter
from pathlib import Path

import pytest

from flamenco_p2p.api.pages.documents import read_index
from flamenco_p2p.api.pages.help_search import search
from flamenco_p2p.api.pages.help_words import stem, stems

QUESTIONS = Path(__file__).with_name("help_questions.txt").read_text("utf-8").splitlines()


def test_the_best_section_comes_first() -> None:
    wrong = {}
    for wanted, _, query in (line.partition(" ") for line in QUESTIONS):
        best = search(query)[0]
        if (found := f"{best.document.name}#{best.section.anchor}") != wanted:
            wrong[query] = found
    assert wrong == {}


@pytest.mark.parametrize(
    ("query", "answer"),
    [
        ("Where are my frames?", "Open Folder"),
        ("Will it use my graphics card?", "GPU Compute"),
        ("How do I stop rendering on my laptop?", "Renders to Never"),
        ("Can I close my laptop while it renders?", "once another machine has the job's files"),
        ("How do I render again after changing the scene?", "a change needs a new job"),
        ("Why does my job wait?", "the reason is below its name"),
        ("How do I add a machine?", "press Add a machine"),
        ("How do I set a password?", "Lock the farm"),
        ("How do I update?", "Install the new version"),
        ("My disk is full.", "lower its Disk limit"),
        ("command not found", "You do not need the command"),
        ("go back to the previous version of my shot", "Back to This Version"),
        ("is it safe on hotel Wi-Fi", "is closed to all but its own machines"),
        ("Diagnostics", "press Run diagnostics"),
        ("my desktop does not show up", "run diagnostics"),
    ],
)
def test_the_first_hit_answers_in_its_first_80_words(query: str, answer: str) -> None:
    best = search(query)[0]
    assert best.document.part == "Guide"
    assert answer in " ".join(f"{best.section.heading} {best.section.text}".split()[:80])


@pytest.mark.parametrize(
    "forms",
    ["wait waits waited waiting", "denoise denoiser denoising", "render renders rendering",
     "stop stopped stopping", "fail fails failed failure", "memory memories"],
)  # fmt: skip
def test_forms_of_a_word_have_one_stem(forms: str) -> None:
    assert len({stem(form) for form in forms.split()}) == 1


@pytest.mark.parametrize("wording", ["shut down the {}", "{} is missing", "{} is slow"])
def test_a_rare_word_for_a_common_thing_does_not_change_the_answer(wording: str) -> None:
    best = {search(wording.format(word))[0].section for word in ("machine", "PC", "workstation")}
    assert len(best) == 1


def test_an_expression_finds_what_its_synonym_finds() -> None:
    assert search("get rid of it")[0].section == search("uninstall")[0].section


def test_no_word_has_two_meanings() -> None:
    groups = (line.split(",") for line in read_index("words")["synonyms"])
    uses = Counter(word for group in groups for word in {" ".join(stems(one)) for one in group})
    assert [word for word, count in uses.items() if count > 1] == []


@pytest.mark.parametrize("query", ["", "?!", "xyzzy", "how do I xyzzy"])
def test_nothing_is_found_for_no_known_word(query: str) -> None:
    assert search(query) == []
