"""Masking secrets, and leaving out what others have said."""

import pytest

from flamenco_p2p.farm.lock import Access
from flamenco_p2p.rules.secrets import Secrets, secrets_in, secrets_of_hook, without_quotes

PLANTED = "Apfelbaum/77"


@pytest.mark.parametrize("at", range(1, len(PLANTED)))
def test_at_most_three_characters_remain_of_a_secret_that_is_cut(at: int) -> None:
    mask = Secrets(secrets_in("smtp://farm:Apfelbaum%2F77@mail"), Access()).mask
    start, end = (part if len(part) <= 3 else "***" for part in (PLANTED[:at], PLANTED[at:]))
    assert (mask(f"a {PLANTED[:at]}"), mask(f"{PLANTED[at:]} b\n")) == (f"a {start}", f"{end} b\n")
    lines = " " * 40_960 + "{}\npid=7 > {}\n"
    assert mask(lines.format(PLANTED[:at], PLANTED[at:])) == lines.format(start, end)


def test_ordinary_output_stays_as_it_is() -> None:
    hook = '{"address": "http://tracker/webhooks/rendered", "headers": {"Show": "spring2026"}}'
    secrets = Secrets(["", "flamenco", "1234", "blender2026", *secrets_of_hook(hook)], Access())
    text = f"/usr/bin/blender\nflamenco rendered spring2026/1234.png {'ab' * 16} http://tracker"
    assert secrets.mask(text) == text


@pytest.mark.parametrize(
    "sentence",
    [
        "The hook “mine” fails, and is tried again: The command was ended after 1s: “{}”.",
        "Slack answers with status 400, “{}”. The farm tries again later.",
        "mail refuses mail for ana@studio: “{}”. Correct or remove it in mail.to.",
    ],
)
def test_quotation_marks_in_an_answer_do_not_end_its_quote(sentence: str) -> None:
    assert without_quotes(sentence.format("a”. key “b")) == sentence.format("…")
