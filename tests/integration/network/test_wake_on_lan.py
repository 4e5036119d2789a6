"""A machine that sleeps is woken through the network when a job needs it."""

import socket
from collections.abc import Callable
from select import select

from tests.integration.network.lab import namespaces
from tests.integration.network.lab.load import submit
from tests.integration.network.lab.studio import LONG_S, Studio

WORKERS = "/api/v3/worker-mgt/workers"


def test_a_member_wakes_the_machine_that_a_job_needs(make_studio: Callable[..., Studio]) -> None:
    studio = make_studio(2)
    studio.begin_time_lapse()
    anna, bert = studio.machines
    anna.start()
    bert.start(worker=True)
    studio.wait_one_farm()

    def bert_is_awake() -> bool:
        return any(worker["status"] == "awake" for worker in anna.get(WORKERS)["workers"])

    studio.wait(bert_is_awake, "bert's worker is awake")
    with namespaces.new_socket(studio.lan.namespaces[bert.number], socket.SOCK_DGRAM) as card:
        card.bind(("", 9))
        bert.pause()
        job = studio.wait(lambda: submit(anna), "anna accepts a job without bert")
        studio.wait(lambda: select([card], [], [], 0)[0], "a packet arrives", LONG_S)
        packet, (sender, _) = card.recvfrom(2048)
    assert sender == anna.address
    assert packet == b"\xff" * 6 + bytes.fromhex("02f200000002") * 16
    bert.resume()
    studio.wait(
        lambda: anna.get(f"/api/v3/jobs/{job}")["status"] == "completed", "bert does the job"
    )
