"""Hooks and updates are stored as settings, but have entries of their own in the journal."""

import pytest

from flamenco_p2p.farm.decisions import ChangeSettings
from flamenco_p2p.farm.hooks import PROVIDER
from flamenco_p2p.rules.journal import describe_action, journal_action
from flamenco_p2p.store.migrations.sentences import read_deed


@pytest.mark.parametrize(
    ("values", "words"),
    [
        ({"hook.mine": "{}"}, "saved the hook “mine”"),
        ({"hook.mine": None}, "deleted the hook “mine”"),
        ({f"hook.{PROVIDER}": "{}"}, "saved the provider of machines"),
        ({"update_to": '"0.10.0 abcdef"'}, "asked for the update to 0.10.0"),
        ({"update_to": '"stopped"'}, "stopped the update"),
        ({"machine_watts": "300"}, "set machine_watts to 300"),
    ],
)
def test_the_journal_words_a_changed_setting(values: dict[str, str | None], words: str) -> None:
    action = journal_action(ChangeSettings(values=values), by_person=True)
    assert describe_action(action.deed, action.name, action.detail)[1] == words


@pytest.mark.parametrize(
    ("detail", "words"),
    [
        ("hook.mine", "saved the hook “mine”"),
        ("hook.mine back to what it is without being set", "deleted the hook “mine”"),
        (f"hook.{PROVIDER}", "saved the provider of machines"),
        ("update_to to 0.5.0 abcdef", "asked for the update to 0.5.0"),
        ("update_to to stopped", "stopped the update"),
        ("machine_watts to 300", "set machine_watts to 300"),
    ],
)
def test_a_migrated_entry_keeps_its_words(detail: str, words: str) -> None:
    deed, detail = read_deed("settings", detail)
    assert describe_action(deed, "", detail)[1] == words
