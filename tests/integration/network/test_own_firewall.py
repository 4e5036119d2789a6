"""A machine that others cannot reach says why, without being asked for a diagnosis."""

import json
from collections.abc import Callable
from typing import Any

import pytest

from blender_addon.core.errors import FarmClosed
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.namespaces import inside, run
from tests.integration.network.lab.studio import LONG_S, Studio
from tests.integration.network.test_get import visit

CLUSTER = "/api/p2p/v1/cluster"
WORKERS = "/api/v3/worker-mgt/workers"
ALLOW = "/api/p2p/v1/node/allow-connections"


def obstacle(machine: Machine) -> Any:
    return machine.get(CLUSTER)["obstacle"]


def test_with_firewalls_on_both_each_names_its_own_until_one_is_opened(
    make_studio: Callable[..., Studio],
) -> None:
    studio = make_studio(2)
    anna, bert = studio.machines
    for machine in studio.machines:
        machine.start(worker=True)
    studio.wait_one_farm()
    studio.wait(lambda: len(anna.get(WORKERS)["workers"]) == 2, "both have workers", LONG_S)
    studio.stop()
    for machine in studio.machines:
        studio.lan.firewall(machine.number)
        machine.start(worker=True)

    studio.wait(lambda: obstacle(anna) and obstacle(bert), "both name their firewalls")
    for machine in studio.machines:
        studio.manager([machine])
        said = machine.run("status")
        assert "firewall (nftables) blocks" in said
        assert "asleep" not in said
        assert "is off." not in said
    assert b"tcp dport 8080 accept" in anna.ask("POST", ALLOW).body

    rule = f"add rule inet firewall incoming tcp dport {PORT} accept"
    run("ip", "netns", "exec", studio.lan.namespaces[anna.number], "nft", rule)
    studio.wait(lambda: not obstacle(anna), "anna's line goes")
    studio.wait_one_farm(within_s=LONG_S)
    studio.wait(lambda: not obstacle(bert), "bert's firewall no longer matters")
    studio.wait(lambda: any(one["relayed"] for one in anna.get(CLUSTER)["nodes"]), "a call back")
    for machine in studio.machines:
        assert "No problems" in machine.run("doctor", "--farm-only")
    assert visit(studio, bert, anna, ALLOW, "POST")[0] == 403


def test_on_a_foreign_network_owner_and_strangers_learn_how_to_trust_it(
    make_studio: Callable[..., Studio],
) -> None:
    studio = make_studio(2)
    anna, bert = studio.machines
    studio.start([anna])
    studio.wait_one_farm([anna])
    studio.lan.set_router(anna.number, bert.address)
    assert studio.wait(lambda: obstacle(anna), "anna is closed")["action"] == "trust"
    assert "does not trust" in anna.run("status")

    url = f"http://{anna.address}:{PORT}"
    with inside(studio.lan.namespaces[bert.number]), pytest.raises(FarmClosed):
        FarmClient(Node(url)).cluster()
    with bert.command("--manager", url, "doctor", "--farm-only", "--json") as doctor:
        findings = json.loads(doctor.wait_output(status=1))["findings"]
    assert "Trust This Network" in findings[0]["remedy"]

    assert b"Trust This Network" in visit(studio, bert, anna, "/get")[1]

    with inside(studio.lan.namespaces[anna.number]):
        FarmClient(Node(f"http://127.0.0.1:{PORT}")).trust_networks(obstacle(anna)["fingerprints"])
    studio.wait(lambda: not obstacle(anna), "the line goes")
    assert visit(studio, bert, anna, CLUSTER)[0] == 200
