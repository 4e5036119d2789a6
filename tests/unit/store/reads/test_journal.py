"""The journal tells who did what, and can be searched."""

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.journal import JournalEntry, Requester
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.rules.journal import Topic
from flamenco_p2p.store.reads.journal import Journal, JournalQuery
from tests.unit.store.branches import Branch, replicated_rows
from tests.unit.store.in_memory_farm import FarmOnPaper
from tests.unit.store.reads.test_task_history import run_query

ANA = Requester("ana@studio", "studio")


def lines(farm: FarmOnPaper, **wanted: object) -> list[JournalEntry]:
    """Return journal entries, newest first."""
    query = JournalQuery(**wanted)  # type: ignore[arg-type]
    return run_query(farm, lambda reads: Journal(reads).lines(query))


def texts(farm: FarmOnPaper, **wanted: object) -> list[str]:
    """Return the entries as people read them."""
    return [f"{line.who} {line.what}" for line in lines(farm, **wanted)]


def test_it_has_peoples_actions_and_the_ends_of_jobs(farm: FarmOnPaper) -> None:
    anna, job = farm.worker(), farm.job(name="shot 7")
    farm.decide(jd.SetPriority(job=job, priority=80), asker=ANA)
    farm.render(job, 1, worker=anna)
    farm.decide(jd.SetDeleted(job=job, deleted=True), asker=Requester("", "10.0.0.7"))
    assert texts(farm) == [
        "somebody at 10.0.0.7 deleted “shot 7”",
        "the farm finished “shot 7”",
        "ana@studio set the priority of “shot 7” to 80",
    ]


def test_it_has_no_refused_or_automatic_decisions(farm: FarmOnPaper) -> None:
    job = farm.job()
    farm.want(job, DesiredState.PAUSED)
    farm.try_decision(jd.FailJob(job=job, epoch=0, activity=""), asker=ANA)
    assert texts(farm) == []


def test_it_contains_no_secrets(farm: FarmOnPaper) -> None:
    values = {"mqtt.client.password": '"hush"', "worker_timeout": '"5m0s"', "callers": None}
    farm.decide(d.ChangeSettings(values=values), asker=ANA)
    (line,) = texts(farm)
    assert "hush" not in line
    assert "mqtt.client.password, worker_timeout to 5m0s, callers back" in line


def test_entries_are_found_by_person_action_and_time_in_pages(farm: FarmOnPaper) -> None:
    one, other, anna = farm.job(name="one"), farm.job(name="other"), farm.registered_worker()
    for priority, job in enumerate((one, other, one)):
        farm.decide(jd.SetPriority(job=job, priority=priority), asker=ANA)
    farm.decide(d.RemoveWorker(worker=anna), asker=Requester("bert", "cellar"))
    assert len(lines(farm, about=one)) == 2
    assert len(lines(farm, topics=(Topic.JOBS,))) == 3
    assert len(lines(farm, who="CELLAR")) == 1
    assert len(lines(farm, search="“other”")) == 1
    everything = lines(farm)
    assert lines(farm, limit=2) == everything[:2]
    assert lines(farm, after=everything[1].id) == everything[2:]
    assert lines(farm, since_ms=everything[1].at_ms) == everything[:2]
    assert lines(farm, until_ms=everything[2].at_ms) == everything[2:]
    with pytest.raises(Refused, match="no longer exists"):
        lines(farm, after=b"gone")


def test_the_oldest_entries_are_deleted(farm: FarmOnPaper, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("flamenco_p2p.store.apply.farm.MAX_ENTRIES", 2)
    job = farm.job()
    for priority in range(5):
        farm.decide(jd.SetPriority(job=job, priority=priority), asker=ANA)
    newest = lines(farm)[:2]
    farm.decide(d.ForgetRequests(before=1))
    assert lines(farm) == newest


def test_after_a_merge_it_has_the_entries_of_both_parts(farm: FarmOnPaper) -> None:
    worker, job = farm.worker(), farm.job(name="shot")
    anna, bert = Branch(farm, 1), Branch(farm, 2)
    for part, priority in ((anna, 1), (bert, 2)):
        part.decide(jd.SetPriority(job=job, priority=priority), asker=ANA)
        part.render(job, 1, worker=worker)  # both parts did it, but the job ended once
    rows = anna.payloads(anna.known)
    anna.join(bert, bert.known)
    bert.take(rows)
    assert replicated_rows(anna)["journal"] == replicated_rows(bert)["journal"]
    assert sorted(line.what for line in lines(anna)) == [
        "finished “shot”", "set the priority of “shot” to 1", "set the priority of “shot” to 2",
    ]  # fmt: skip
    anna.close()
    bert.close()


def test_it_has_the_new_values_of_settings(farm: FarmOnPaper) -> None:
    farm.decide(d.ChangeSettings(values={"fair_shares": "false", "machine_watts": "9"}), asker=ANA)
    assert texts(farm) == ["ana@studio set fair_shares to false, machine_watts to 9"]
