"""Machines turn off when the queue is done: real nodes, and a logind on a private bus."""

import asyncio
import json
import math
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest.mock import Mock
from uuid import uuid4

import pytest
from click.testing import CliRunner, Result
from dbus_fast import Message

from blender_addon.core import when_done as addon
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node
from flamenco_p2p import clock
from flamenco_p2p.cli.program import program
from flamenco_p2p.config import load_config
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.features.power import machine, service
from flamenco_p2p.presence import sensor
from flamenco_p2p.rules.workers.machine_use import Presence, UnknownUse
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, eventually
from tests.integration.farm.desktops import dbus_daemon, on_bus
from tests.integration.farm.test_hooks import Receiver

pytestmark = [getattr(pytest.mark, "dbus-daemon"), pytest.mark.linux]

P2P = "/api/p2p/v1"
LATER = {"conditions": {"not_before": "2035-01-01T00:00:00Z"}}
ECHO = {"commands": [{"name": "echo", "parameters": {"message": "hi"}}]}


class System:
    """Answers as logind does. People and programs are made up: the real ones run these tests."""

    def __init__(self) -> None:
        self.calls: list[str] = []
        self.inhibitors: list[Any] = []
        self.programs: list[Mock] = []
        self.refuses = False
        self.presence = Presence(idle_s=math.inf)
        self.cores = 0.0

    def __call__(self, call: Message) -> Message | None:
        if call.member == "ListInhibitors":
            return Message.new_method_return(call, "a(ssssuu)", [self.inhibitors])
        if call.interface != "org.freedesktop.login1.Manager" or call.body != [False]:
            return None
        self.calls.append(call.member)
        if self.refuses:
            return Message.new_error(call, "org.freedesktop.DBus.Error.AccessDenied", "Denied.")
        return Message.new_method_return(call)

    async def look(self, _: object) -> Presence:
        return self.presence

    def sample(self) -> sensor.Sample:
        now_s = clock.steady_s()
        return sensor.Sample(now_s, {-2: sensor.Program(0, self.cores * now_s)})


@pytest.fixture
def system(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[System]:
    system = System()
    monkeypatch.setattr(service, "ROUND_S", 0.05)
    monkeypatch.setattr(service, "WARNING_S", 0)
    monkeypatch.setattr(sensor, "PERIOD_S", 0.0)
    monkeypatch.setattr(sensor, "sample", system.sample)
    monkeypatch.setattr(sensor, "is_graphics_card_busy", bool)
    monkeypatch.setattr(sensor.PresenceSensor, "look", system.look)
    monkeypatch.setattr(machine.psutil, "users", list)
    monkeypatch.setattr(machine.psutil, "process_iter", lambda: system.programs)
    with dbus_daemon(tmp_path) as address, ExitStack() as stack:
        monkeypatch.setenv("RENDER_FARM_POWER_BUS", address)
        loop, offered = asyncio.new_event_loop(), on_bus(address, "org.freedesktop.login1", system)
        stack.callback(loop.close)
        loop.run_until_complete(offered.__aenter__())
        stack.callback(loop.run_until_complete, offered.__aexit__(None, None, None))
        stack.enter_context(ThreadPoolExecutor()).submit(loop.run_forever)
        stack.callback(loop.call_soon_threadsafe, loop.stop)
        yield system


class Machine(NodeInAThread):
    api: Farm

    def run(self, *words: str) -> Result:
        variables = {"FLAMENCO_P2P_MANAGER": None, "FLAMENCO_P2P_DATA_DIR": str(self._folder)}
        return CliRunner().invoke(program, words, env=variables)

    def says(self, words: str) -> None:
        eventually(lambda: words in self.farm.power.plan.text)

    def rounds(self) -> None:
        """Give it the chance to go."""
        for _ in range(5):
            self.do(self.farm.power._round())

    def wake(self) -> None:
        async def let_its_clock_jump() -> None:
            self.farm.power._suspended_s -= 100

        self.do(let_its_clock_jump())
        eventually(lambda: not self.farm.power.plan.is_down)

    def cluster(self) -> Any:
        return self.api.ask("GET", f"{P2P}/cluster").json()

    def stops_the_systems_timer(self) -> bool:
        own = self.farm.power._machine
        return own is not None and own.keep_awake._needed.is_set()

    def end_a_queue(self, *others: Machine) -> None:
        job = self.api.made_to_measure(ECHO, **LATER)
        for one in (self, *others):
            one.says("starts later")
        eventually(self.stops_the_systems_timer)
        self.api.set_job(job, "paused").says(204)

    def render(self, **fields: Any) -> None:
        job = self.api.made_to_measure(ECHO, **fields)
        eventually(lambda: self.api.job(job)["status"] == "completed")


Start = Callable[..., Machine]


@pytest.fixture
def start(system: System, tmp_path: Path, forked_blender: None) -> Iterator[Start]:
    def start(name: str, other: Machine | None = None, **settings: Any) -> Machine:
        usual = {"name": name, "away_after": "0s", "discovery": False, "use": "always"}
        joins = {} if other is None else {"solo": False, "join": (other.api.address,)}
        one = stack.enter_context(Machine(tmp_path / name, **usual | joins | settings))
        one.api = Farm(one.url)
        stack.callback(lambda: [each.close() for each in one.api._connections])
        eventually(lambda: one.farm.power._has_caught_up)
        return one

    with ExitStack() as stack:
        yield start


def test_a_machine_sleeps_after_work_and_its_messages_but_not_after_a_person_woke_it(
    start: Start, system: System
) -> None:
    anna = start("anna", when_done="sleep", worker=True)
    anna.rounds()
    assert not system.calls
    hook, chat = Receiver(), Receiver()
    hook.accepts = lambda _: False
    with hook.listening(), chat.listening():
        assert not anna.run("hooks", "add", "tracker", hook.url).exit_code
        assert not anna.run("settings", "chat.webhook", chat.url).exit_code
        eventually(lambda: chat.accepted)
        anna.render()
        anna.says("messages to “chat” are not delivered")
        anna.says("messages to “tracker” are not delivered")
        assert not system.calls
        hook.accepts = lambda _: True
        eventually(lambda: system.calls)
    assert (len(hook.accepted), len(chat.accepted)) == (1, 2)
    anna.wake()
    anna.rounds()
    assert system.calls == ["Suspend"]
    assert "power." not in anna.run("journal").output + anna.run("settings").output


def test_people_and_programs_keep_it_on_and_a_warning_can_be_cancelled(
    start: Start, system: System, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(service, "WARNING_S", 60)
    anna = start("anna")
    system.presence = Presence(idle_s=1)
    assert "anna shuts down when" in anna.run("when-done", "shut-down", "ANNA").output
    anna.end_a_queue()
    anna.says("somebody uses it")
    system.presence = Presence(idle_s=None, unknown=UnknownUse.SERVICE)
    anna.says(UnknownUse.SERVICE)
    system.cores, system.presence = 1.0, Presence(idle_s=math.inf)
    anna.says("another program works")
    system.inhibitors, system.cores = [["shutdown", "Backup", "", "block", 0, 1]], 0.0
    anna.says("“Backup” keeps it awake")
    system.inhibitors = []
    anna.says("within a minute")
    assert "anna shuts down within a minute" in anna.run("status").output
    assert "anna stays on" in anna.run("when-done", "--cancel").output
    anna.rounds()
    addon.choose(FarmClient(Node(anna.url)), addon.read_plans(anna.cluster()), {"once": "sleep"})
    anna.end_a_queue()
    anna.says("sleeps within a minute")
    system.presence = Presence(idle_s=1)
    eventually(lambda: anna.farm.power.plan.once == "auto")
    assert not system.calls


def test_cancelling_a_warning_leaves_the_plans_for_the_next_queue_alone(
    start: Start, system: System, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(service, "WARNING_S", 600)
    anna = start("anna", when_done="sleep")
    anna.end_a_queue()
    anna.says("within a minute")
    ben = start("ben", anna, when_done="sleep")  # switched on after the queue
    eventually(lambda: "ben sleeps when the next queue" in anna.run("when-done").output)
    anna.says("within a minute")
    assert "anna stays on" in anna.run("when-done", "--cancel").output
    assert ben.farm.power.plan.action == "sleep"
    assert not system.calls


def test_a_machine_that_cannot_be_reached_is_not_called_off(start: Start, tmp_path: Path) -> None:
    def is_bens_vote(node: Any) -> bool:
        return (node["name"], node["role"]) == ("ben", "voter")

    anna = start("anna")
    joins = {"solo": False, "discovery": False, "join": (anna.api.address,)}
    with Machine(tmp_path / "ben", name="ben", when_done="sleep", **joins):
        eventually(lambda: any(map(is_bens_vote, anna.cluster()["nodes"])))
    eventually(lambda: "ben is not connected (" in anna.run("when-done").output)
    assert "ben is not connected, so its choice stays" in anna.run("when-done", "--cancel").output


def test_a_choice_before_submitting_holds_for_the_whole_set(start: Start, system: System) -> None:
    anna = start("anna", when_done="sleep", worker=True)
    system.programs = [Mock(cmdline=lambda: ["blender", "-b"], **{"name.return_value": "blender"})]
    for choice in ("stay-on", "shut-down"):
        anna.run("when-done", choice, "anna")
        chair = {"id": str(uuid4()), "name": "chair", "size": 2}
        for camera in "AB":
            anna.rounds()
            assert (anna.farm.power.plan.once, system.calls) == (choice, [])
            anna.render(set=chair | {"labels": {"camera": camera}})
        anna.rounds()
    eventually(lambda: system.calls == ["PowerOff"])


def test_a_choice_holds_for_a_job_that_arrives_while_the_machine_decides(
    start: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, jobs = start("anna", when_done="sleep", worker=True), []

    async def submit_meanwhile() -> str:
        if not jobs:
            jobs.append(await asyncio.to_thread(anna.api.made_to_measure, ECHO, **LATER))
        return ""

    anna.run("when-done", "stay-on")
    first = anna.api.made_to_measure(ECHO, **LATER)
    eventually(lambda: anna.farm.power._is_due)
    monkeypatch.setattr(anna.farm.power, "_submission_reason", submit_meanwhile)
    anna.api.set_job(first, "paused").says(204)
    eventually(lambda: jobs)
    anna.rounds()
    assert anna.farm.power.plan.once == "stay-on"


def test_a_choice_holds_while_the_last_job_of_a_set_is_stored_but_not_yet_announced(
    start: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, chair = start("anna", worker=True), {"id": str(uuid4()), "name": "chair", "size": 2}
    anna.run("when-done", "stay-on")
    anna.render(set=chair | {"labels": {"camera": "A"}})
    eventually(lambda: not anna.farm.power._has_work())
    monkeypatch.setattr(EventBus, "publish", lambda *_: None)
    anna.api.made_to_measure(ECHO, set=chair | {"labels": {"camera": "B"}}, **LATER)
    anna.rounds()
    assert anna.farm.power.plan.once == "stay-on"


def test_an_open_blender_is_not_shut_down(start: Start, system: System) -> None:
    anna = start("anna", when_done="shut-down")
    system.programs = [Mock(cmdline=lambda: ["blender"], **{"name.return_value": "Blender.exe"})]
    anna.end_a_queue()
    eventually(lambda: system.calls)
    assert system.calls == ["Suspend"]
    anna.says("is asleep since the queue was done (no shutdown: Blender is open")


def test_a_refusal_is_explained_and_not_repeated(
    start: Start, system: System, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, system.refuses = start("anna"), True
    anna.run("when-done", "sleep", "anna", "--always")
    assert load_config(tmp_path / "anna", {}, {}).config.when_done == "sleep"
    anna.run("when-done", "shut-down", "--all")
    anna.end_a_queue()
    anna.says("refuses (Denied). Allow org.freedesktop.login1.power-off")
    anna.says("and org.freedesktop.login1.power-off-multiple-sessions")
    anna.rounds()
    assert system.calls == ["PowerOff"]
    assert json.loads(anna.run("when-done", "--json").output)[0]["state"] == "refused"
    assert "No machine is called “bob”" in anna.run("when-done", "sleep", "bob").output
    system.refuses = False
    monkeypatch.setattr(service, "GOES_WITHIN_S", 0.0)
    anna.run("when-done", "sleep")  # the only machine needs no name
    anna.end_a_queue()
    anna.says("has accepted, but not acted")


def test_a_choice_for_once_outlasts_a_restart_and_waits_for_its_person(
    start: Start, system: System, tmp_path: Path
) -> None:
    with Machine(tmp_path / "anna", name="anna") as before:
        job = (api := Farm(before.url)).made_to_measure(ECHO)
        api.jobs.clear()
        api.close()
        before.run("when-done", "shut-down", "anna")
        before.rounds()
    anna = start("anna", away_after="5m")
    anna.says("shuts down when the queue is done")
    anna.api.set_job(job, "paused").says(204)
    anna.says("just switched on")
    assert not system.calls


@pytest.mark.blender
def test_the_artists_machine_and_the_one_that_rendered_stay_on_until_the_frame_is_delivered(
    start: Start, system: System, small_scene: Path, tmp_path: Path
) -> None:
    anna, output = start("anna", when_done="sleep"), tmp_path / "frames"
    done = anna.run("submit", str(small_scene), "--frames", "1", "--output", str(output))
    assert not done.exit_code, done.output
    output.mkdir(exist_ok=True)
    away = output.rename(tmp_path / "away")
    output.touch()
    ben = start("ben", anna, when_done="sleep", worker=True)
    for one in (anna, ben):
        one.says("stays on for now: results of")
    assert not system.calls
    output.unlink()
    away.rename(output)
    anna._loop.call_soon_threadsafe(anna.farm.transfers.delivery.check_soon)
    eventually(lambda: system.calls)
    assert [*output.rglob("*.png")]


def three(start: Start, **settings: Any) -> list[Machine]:
    anna = start("anna", **settings)
    machines = [anna, start("ben", anna, **settings), start("cleo", anna, **settings)]
    eventually(lambda: all(len(one.cluster()["voters"]) == 3 for one in machines))
    return machines


def test_one_machine_stays_on_and_manages_and_those_that_it_wakes_sleep_again(
    start: Start, system: System, monkeypatch: pytest.MonkeyPatch
) -> None:
    card = NetworkCard("02:00:00:00:00:01", "192.0.2.0/24")
    called: list[object] = []
    monkeypatch.setattr("flamenco_p2p.system.power.own_cards", lambda _: (card,))
    monkeypatch.setattr("flamenco_p2p.system.power.send_magic_packets", lambda *_: called.append(1))
    anna, ben, cleo = three(start, worker=True)
    state, manager = cleo.farm.manager.live_state, cleo.farm.manager
    eventually(lambda: len(state.awake_workers()) == 3)
    for one in (anna, ben):
        one.run("when-done", "sleep", one.config.name)
        one.end_a_queue()
        eventually(lambda one=one: one.farm.cluster.replica.status.has_left)
    cleo.run("when-done", "sleep", "cleo")
    cleo.end_a_queue()
    cleo.says("the last machine that can wake")
    eventually(cleo.stops_the_systems_timer)
    eventually(lambda: len(state.turned_off) == len(system.calls) == 2)
    cluster = cleo.cluster()
    assert (cluster["manager"]["name"], len(cluster["voters"])) == ("cleo", 1)
    assert "anna is asleep since the queue was done" in cleo.run("status").output
    cleo.render()

    cleo.run("worker", "cleo", "sleep")
    job, waker = cleo.api.made_to_measure(ECHO, ECHO), manager.machine_waker
    monkeypatch.setattr(waker, "_nodes", tuple)  # their processes still answer
    monkeypatch.setattr(manager.workers.files, "all_down_for", lambda *_: True)
    for later_s in (0, 20):
        cleo.do(waker.check(clock.steady_s() + later_s))
    eventually(lambda: called)
    assert "The farm will try to wake anna" in cleo.run("why", job).output
    cleo.api.made_to_measure(ECHO, **LATER)
    anna.wake()
    eventually(lambda: len(system.calls) == 3)
    assert cleo.api.job(job)["status"] == "completed"
    assert anna.farm.power.plan.once == "auto"


def test_all_machines_shut_down_and_the_manager_is_the_last(
    start: Start, system: System, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(service, "WARNING_S", 60)
    monkeypatch.setattr(service, "HAND_OVER_S", 1.0)
    anna, *others = three(start)
    anna.run("when-done", "shut-down", "--all")
    anna.end_a_queue(*others)
    eventually(lambda: all(one["power"]["state"] == "warning" for one in anna.cluster()["nodes"]))
    monkeypatch.setattr(service, "WARNING_S", 0)
    eventually(lambda: len(system.calls) == 3)
    assert all(one.farm.cluster.replica.status.has_left for one in others)
    assert anna.farm.cluster.replica.status.leader == anna.farm.node_id
