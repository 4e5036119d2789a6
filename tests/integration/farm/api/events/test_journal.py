"""The journal, as people and programs read it."""

from tests.integration.farm.api.requests import V3, Farm

JOURNAL = "/api/p2p/v1/journal"


def test_the_journal_names_the_person_and_machine(own_farm: Farm) -> None:
    job = own_farm.made_to_measure({})
    body, headers = {"priority": 70}, {"From": "An%C3%A4"}
    own_farm.ask("POST", f"{V3}/jobs/{job}/setpriority", body, headers=headers).says(204)
    own_farm.ask("DELETE", f"{V3}/jobs/{job}").says(204)
    lines = own_farm.ask("GET", f"{JOURNAL}?about={job}").says(200).json()["lines"]
    assert [line["deed"] for line in lines] == ["deleted", "priority", "submitted"]
    assert (lines[1]["name"], lines[1]["machine"]) == (
        "Anä",
        own_farm.ask("GET", "/api/p2p/v1/cluster").json()["nodes"][0]["name"],
    )
    older = own_farm.ask("GET", f"{JOURNAL}?limit=1&after={lines[0]['id']}").says(200).json()
    assert older["lines"] == lines[1:2]


def test_the_journal_can_be_exported_as_csv(own_farm: Farm) -> None:
    own_farm.made_to_measure({})
    head, line = own_farm.ask("GET", f"{JOURNAL}.csv?topic=jobs").says(200).body.splitlines()
    assert head.startswith(b"time,who,")
    assert b"submitted" in line


def test_invalid_journal_filters_are_refused(own_farm: Farm) -> None:
    for wrong in ("topic=weather", "since=yesterday", "after=x", "after=00", "about=x", "limit=0"):
        own_farm.ask("GET", f"{JOURNAL}?{wrong}").says(400)
