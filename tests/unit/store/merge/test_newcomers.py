"""A newcomer brings its own jobs, and changes nothing that the farm has."""

from hypothesis import example, given

from flamenco_p2p.store.payloads import own_jobs_only
from flamenco_p2p.store.schema import JOB_TABLES
from tests.unit.store.merge.test_random_branches import LASTING, PIECES, SOME, farms
from tests.unit.store.new_tables import LAYOUTS
from tests.unit.store.random_history import WORDS

EVERYTHING = [(word, n, n, n) for n in (0, 3) for word in dict.fromkeys(WORDS) if word != "forget"]


def rows_of(farm):
    return {
        table: {*farm.query(f"SELECT {', '.join(merge.sent)} FROM {table}")}  # noqa: S608
        for table, merge in LAYOUTS.items()
    }


@SOME
@given(past=LASTING, inside=LASTING, outside=LASTING, size=PIECES)
@example(past=[], inside=[], outside=[*EVERYTHING, ("new job", 1, 1, 1)], size=150)
def test_whatever_it_did_outside_only_its_new_jobs_arrive(past, inside, outside, size):
    with farms(past) as both:
        farm, laptop = both.branch(both.trunk, inside), both.branch(both.trunk, outside)
        before, brought = rows_of(farm), rows_of(laptop)
        payloads = laptop.payloads(both.known, size)
        for payload in [*payloads[: len(payloads) // 2], *payloads]:  # interrupted, and repeated
            farm.take([own_jobs_only(farm.reader, payload, laptop.node)])

        kept = (
            "SELECT job_id FROM jobs WHERE complete AND NOT binned AND delete_requested_ms IS NULL"
        )
        own = {job for (job,) in laptop.query(kept)}
        own -= {row[0] for row in before["jobs"] | before["removed_jobs"]}
        for table, after in rows_of(farm).items():
            if table in ("workers", "worker_tags", "journal"):
                assert after >= before[table], table
            else:
                new = {row for row in brought[table] if table in JOB_TABLES and row[0] in own}
                assert after == before[table] | new, table
        working = farm.query("SELECT worker_id, node_id FROM workers WHERE deleted_ms IS NULL")
        known = {row[0] for row in before["workers"]}
        assert all(worker in known or node == laptop.node for worker, node in working)
