"""A machine that moves between networks, and a stranger who tries every route of its node."""

import json
import re
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection, IncompleteRead

from flamenco_p2p import routes
from flamenco_p2p.api.request_context import OPEN_PAGES
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.wire.files.artifacts import URL_PREFIX
from tests.integration.network.lab.machine import PORT, Answer, Machine, NoAnswer
from tests.integration.network.lab.namespaces import run
from tests.integration.network.lab.studio import Studio
from tests.integration.network.lab.vpn import vpn

FARM_NAME = "Moonlight"
JOBS = "/api/v3/jobs"
SILENT_ROUTER = "10.77.0.200"


class Travel:
    """A laptop, its farm's desk, a guest, and two routers whose networks have equal addresses."""

    def __init__(self, studio: Studio) -> None:
        self.studio, self.lan = studio, studio.lan
        self.laptop, self.desk, self.guest, self.home, self.cafe = studio.machines
        self.visited = ""  # the laptop's address for the guest, if not that of its card

    def go_to(self, router: Machine, *machines: Machine) -> None:
        for machine in machines or (self.laptop,):
            self.lan.set_router(machine.number, router.address)

    def visit(self, method: str, path: str, headers: dict[str, str] | None = None) -> Answer:
        """Send a request from the guest to the laptop. Raises `NoAnswer`."""
        try:
            with closing(HTTPConnection(self.visited or self.laptop.address, PORT)) as http:
                http.sock = self.lan.connect(self.guest.number, http.host, PORT, 60)
                http.request(method, path, headers=headers or {})
                response = http.getresponse()
                return Answer(response.status, response.read())
        except IncompleteRead as cut:  # a laptop that moves cuts a running answer
            return Answer(response.status, cut.partial)
        except OSError as error:
            raise NoAnswer(repr(error)) from None

    def first_status(self) -> int:
        """Return the laptop's very first answer to the guest."""
        return self.studio.wait(lambda: self.visit("GET", JOBS), "the laptop answers").status

    def wait_status(self, status: int) -> None:
        self.studio.wait(lambda: self.visit("GET", JOBS).status == status, f"guests get {status}")

    @contextmanager
    def vpn(
        self, interface: str, *addresses: str, to: Machine | None = None, **kind: bool
    ) -> Iterator[None]:
        """Connect the laptop with the guest, who then visits it there, or with another machine."""
        machines = self.laptop.number, (to or self.guest).number
        with vpn(self.lan, interface, machines, addresses, **kind):
            self.visited = addresses[0].partition("/")[0]
            yield
            self.visited = ""

    def rename_card(self, name: str, machine: Machine | None = None) -> None:
        """Rename a card, by default the laptop's; nodes take `wlan0` for Wi-Fi."""
        namespace = self.lan.namespaces[(machine or self.laptop).number]
        steps = ["link set eth0 down", f"link set eth0 name {name}", f"link set {name} up"]
        run("ip", "-n", namespace, "-batch", "-", stdin=steps)
        self.studio.wait(lambda: "state UP" in run("ip", "-n", namespace, "link"), "the card is up")

    def restart(self) -> None:
        self.laptop.stop()
        self.laptop.start()


def doors() -> Iterator[tuple[str, str, bool]]:
    """Yield the method and path of every route, and whether it only shows the program."""
    for route in routes.ROUTES:
        is_open = route.role is Role.OPEN and route.method == "GET" and not route.worker_auth
        yield route.method, route.path, is_open
    yield "GET", URL_PREFIX + "/x", False
    yield from (("GET", path, True) for path in sorted(OPEN_PAGES))


def check_every_door(travel: Travel, headers: dict[str, str] | None = None) -> None:
    for method, path, is_open in doors():
        answer = travel.visit(method, re.sub(r"\{\w+\}", "x", path), headers)
        assert FARM_NAME.encode() not in answer.body, path
        if not is_open:
            assert answer.status == 401, f"{method} {path}"
            assert "Trust This Network" in json.loads(answer.body)["message"]
