"""The fixtures, and the flag `--rewrite-transcripts`, which records the transcripts anew."""

import pytest

from tests.unit.raft.small_cluster import SmallCluster


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the flag."""
    parser.addoption(
        "--rewrite-transcripts", action="store_true", help="record the transcripts anew"
    )


@pytest.fixture
def cluster() -> SmallCluster:
    """A cluster without nodes."""
    return SmallCluster()


@pytest.fixture
def trio(cluster: SmallCluster) -> SmallCluster:
    """Anna, Bert and Carl, the voters of a farm in its first generation, without a leader."""
    for name in ("anna", "bert", "carl"):
        cluster.add(name)
    return cluster


@pytest.fixture
def led(trio: SmallCluster) -> SmallCluster:
    """The trio, led by Anna in term 2."""
    trio.elect("anna")
    trio.propose("anna", "first")
    trio.settle()
    trio.wait(0.2)
    return trio
