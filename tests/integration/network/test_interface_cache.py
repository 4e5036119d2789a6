"""The interfaces are read again after each real change, and only then."""

from collections.abc import Iterator

import pytest

from flamenco_p2p.system import networks
from flamenco_p2p.system.interface_cache import InterfaceCache
from tests.integration.network.lab import namespaces


@pytest.fixture
def network() -> Iterator[str]:
    """The name of a namespace whose interfaces do not change by themselves."""
    (name,) = namespaces.make(["cache"])
    try:
        ip(name, "link set lo up")
        yield name
    finally:
        namespaces.remove([name])


def ip(network: str, command: str) -> None:
    namespaces.run("ip", "-netns", network, *command.split())


async def test_each_change_is_seen_at_the_next_look(network: str) -> None:
    readings = 0

    def read() -> set[str]:
        nonlocal readings
        readings += 1
        with namespaces.inside(network):
            return {address for _, address in networks.addresses()} - {"127.0.0.1", "::1"}

    with InterfaceCache(read) as cache:

        async def look() -> set[str]:
            with namespaces.inside(network):
                return await cache.get()

        assert (await look(), await look(), readings) == (set(), set(), 1)
        ip(network, "address add 10.77.0.1/24 dev lo")
        assert await look() == {"10.77.0.1"}
        ip(network, "link set lo down")
        assert await look() == set()
