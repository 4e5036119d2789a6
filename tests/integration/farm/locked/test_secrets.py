"""A farm has a secret in every place that takes one, and everything fails. Who can read them?"""

import asyncio
import json
import os
import re
import stat
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from http.client import HTTPResponse
from itertools import product
from pathlib import Path
from secrets import token_urlsafe

import pytest

from flamenco_p2p.api.request_context import role_of
from flamenco_p2p.config import PREFIX, SECRET_SETTINGS
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.rules.settings.farm_settings import SETTINGS
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.farm.studio import ONE_TRY, P2P, Studio, patiently
from tests.integration.farm.terminal import LIMIT_S, command, environment
from tests.integration.farm.test_hooks import Receiver
from tests.integration.farm.test_mqtt import Broker, Subscriber, broker_needed
from tests.support.forked_nodes import start_process

pytestmark = [pytest.mark.usefixtures("forked_blender", "forked_nodes"), broker_needed]

PUBLIC = {"address", "shared-storage", "programs", "updates", "reserve"}
STREAMS = (f"{P2P}/events", f"{P2P}/follow")


class Planted(dict[str, str]):
    """Secrets by their place; each is made with its first use."""

    def __missing__(self, place: str) -> str:
        return self.setdefault(place, "s" + token_urlsafe(18) + "7")

    def found_in(self, text: str) -> set[str]:
        return {place for place, one in self.items() if one[:12] in text or one[-12:] in text}


@dataclass
class Scene:
    """Anna manages. The farm can know the `known` secrets; only others say the `foreign` ones."""

    stack: ExitStack
    node: NodeInAThread
    anna: Studio
    known: Planted
    foreign: Planted

    def link(self, role: str) -> str:
        made = self.anna.ask("POST", f"{P2P}/access/links", {"name": role, "role": role})
        return str(made.json()["url"].rpartition("/")[2])


@pytest.fixture
def scene(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Scene]:
    monkeypatch.setattr("flamenco_p2p.features.provider.manager.PATIENCE_S", 0.0)
    monkeypatch.setattr("flamenco_p2p.features.provider.service.ROUND_S", 0.1)
    monkeypatch.setattr("flamenco_p2p.integrations.notifier.GATHER_S", 0.0)
    monkeypatch.setattr("flamenco_p2p.features.hooks.runner._PROBLEM_AFTER_S", 0.0)
    with ExitStack() as stack:
        stack.callback(os.umask, os.umask(0o022))
        node = stack.enter_context(NodeInAThread(tmp_path / "anna", name="anna"))
        anna = stack.enter_context(closing(Studio(node.url)))
        anna.data_dir = tmp_path / "anna"
        anna.run("lock", "--yes")
        anna.run(*ONE_TRY)
        yield Scene(stack, node, anna, Planted(), Planted())


def refusing_address(scene: Scene, name: str, status: int = 500) -> str:
    receiver, said = Receiver(), scene.foreign[f"answer to {name}"]
    receiver.accepts = lambda _: False
    receiver.refusal = status, {"Location": f"/{said}"}, f"“no”.\n{said}".encode()
    scene.stack.enter_context(receiver.listening())
    path, query = (scene.known[f"{name} {part}"] for part in ("path", "query"))
    user = "" if name == "chat" else f"farm:{scene.known[f'{name} user']}@"
    return f"http://{user}127.0.0.1:{receiver.port}/{path}?token={query}"


def refusing_mail_server(scene: Scene) -> str:
    def refuse(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(f"554 {said}\r\n".encode())
        writer.close()

    said = scene.foreign["answer to mail"]
    server = scene.node.do(asyncio.start_server(refuse, "127.0.0.1", 0))
    scene.stack.callback(server.get_loop().call_soon_threadsafe, server.close)
    return f"smtp://farm:{scene.known['mail']}@127.0.0.1:{server.sockets[0].getsockname()[1]}"


def failing_command(scene: Scene, name: str) -> tuple[str, ...]:
    said = f"{scene.known['mail']} {scene.foreign[f'output of {name}']}"
    return "--", "sh", "-c", f"echo {said}; exit 75"


def plant_in_farm(scene: Scene, broker: Broker) -> None:
    anna = scene.anna
    settings = {
        "mqtt.client.broker": f"tcp://127.0.0.1:{broker.port}",
        "mqtt.client.username": "farm",
        "mqtt.client.password": scene.known["mqtt"],
        "mqtt.client.enabled": "true",
        "mail.to": "ana@studio.example",
        "mail.server": refusing_mail_server(scene),
        "chat.webhook": refusing_address(scene, "chat"),
        "provider.cooling_time": "0s",
    }
    assert {key for key, one in SETTINGS.items() if one.secret} <= settings.keys()
    for key, value in settings.items():
        anna.run("settings", key, value)
    for name, receiver in {
        "command": failing_command(scene, "hook"),
        "refused": (refusing_address(scene, "hook"), "--header", f"Key: {scene.known['header']}"),
        "moved": (refusing_address(scene, "moved hook", 301),),
    }.items():
        anna.run("hooks", "add", name, "--event", "job-failed", *receiver)


def let_providers_fail(scene: Scene) -> None:
    anna = scene.anna
    anna.run("provider", "set", *failing_command(scene, "provider"))
    patiently(lambda: "status 75" in str(anna.own("/provider")))
    anna.run("provider", "set", refusing_address(scene, "provider"))
    patiently(lambda: "status 500" in str(anna.own("/provider")))


def start_ben(scene: Scene, folder: Path) -> None:
    known, url = scene.known, scene.anna.url
    variables = {
        PREFIX + "CODE": f"{url}/as/{known['code']}",
        PREFIX + "MANAGER": f"{url}/as/{known['link']}",
        PREFIX + "WARNING_URL": f"{url}/?key={known['warning']}",
        "ftp_proxy": f"http://ben:{known['proxy']}@{scene.anna.address}",
    }
    assert {PREFIX + key.upper() for key in SECRET_SETTINGS} <= variables.keys()
    options = ("--host", "127.0.0.1", "--port", "0", "--no-discovery", "--join", url)
    ben = start_process(command("--name", "ben", *options), env=environment(folder) | variables)
    scene.stack.enter_context(ben)
    scene.stack.callback(ben.terminate)


def open_stream(farm: Farm, path: str) -> HTTPResponse:
    (connection := farm.connect(LIMIT_S)).request("GET", path)
    answer = connection.getresponse()
    assert answer.status == 200
    return answer


def read_until(stream: HTTPResponse, words: str) -> str:
    text = ""
    while words not in text:
        line = stream.readline()
        assert line
        text += line.decode()
    return text


def paths_for_look(scene: Scene, job: str) -> Iterator[str]:
    """Yield the addresses of all routes with the role; a new kind of parameter needs values."""
    anna = scene.anna
    tasks = [one["id"] for one in anna.tasks(job)]
    logs = [anna.ask("GET", f"/api/v3/tasks/{task}/log") for task in tasks]
    values = {
        "job_id": [job], "task_id": tasks,
        "attempt_id": [
            one["id"] for task in tasks for one in anna.own(f"/tasks/{task}/attempts")["attempts"]
        ],
        "worker_id": [one["id"] for one in anna.get("/worker-mgt/workers")["workers"]],
        "node_id": [one["id"] for one in anna.own("/cluster")["nodes"]],
        "path": [one.json()["url"].split("/", 2)[2] for one in logs if one.status == 200],
        "audience": ["workers", "users"], "platform": ["linux"], "typeName": ["made-to-measure"],
        "tag_id": [job], "set_id": [job], "frame": ["1"],
    }  # fmt: skip
    for route in scene.node.app.router.routes():
        assert route.resource is not None
        path, role = route.resource.canonical, role_of(route)
        has_data = role is Role.LOOK or (role is Role.OPEN and "{" not in path and "/api/" in path)
        if route.method == "GET" and has_data and path not in STREAMS:
            names = re.findall(r"\{(\w+)\}", path)
            for chosen in product(*(values[name] for name in names)):
                yield path.format(**dict(zip(names, chosen, strict=True)))
    yield f"{P2P}/jobs/{job}/logs?text=pid"


def answers_to(link: str, scene: Scene, job: str, *nodes: Farm) -> dict[str, str]:
    answers = {
        node.url + path: node.ask("GET", link + path)
        for path, node in product(paths_for_look(scene, job), nodes)
    }
    assert not [at for at, one in answers.items() if one.status == 401 or one.status >= 500]
    return {at: one.body.decode(errors="replace") for at, one in answers.items()}


def test_no_secret_reaches_the_role_look_or_other_users(scene: Scene, tmp_path: Path) -> None:
    anna, known, foreign, stack = scene.anna, scene.known, scene.foreign, scene.stack
    broker = stack.enter_context(Broker(tmp_path))
    subscriber = stack.enter_context(Subscriber(broker.port))
    known.update(code=scene.link("everything"), link=scene.link("submit"))
    look = f"/as/{scene.link('look')}"
    plant_in_farm(scene, broker)
    script = (
        f"cd {tmp_path}; env | tee inherited; cat known ben/node.json ben/worker/credentials.json; "
        'printf "\\n%40930s" ""; cat ben/token; exit 1'  # the worker cuts the line in the token
    )
    prints = {"name": "exec", "parameters": {"exe": "sh", "args": ["-c", script]}}
    job = anna.made_to_measure({"type": "old", "steps": [1]}, {"commands": [prints]})
    first, second = (one["id"] for one in anna.tasks(job))
    streams = [open_stream(anna, f"{look}{path}?job={job}") for path in STREAMS]
    let_providers_fail(scene)
    while_waiting = answers_to(look, scene, job, anna)

    old = anna.worker("flamenco", "old")
    assert old.gets()["uuid"] == first
    for secret in known.values():
        for piece in (f"whole {secret}, and cut {secret[:13]}", f"{secret[13:]} there\n"):
            old.report(first, log=piece, activity=f"At {secret}").says(204)
    of_farm = " ".join(known.values())
    (tmp_path / "known").write_text(f"{of_farm} {known['warning']}\n")
    start_ben(scene, tmp_path / "ben")
    patiently(lambda: anna.task(second)["status"] == "failed")
    old.report(first, taskStatus="failed", activity=f"Failed: {of_farm}")
    known["token"] = (tmp_path / "ben/token").read_text()
    known["key"] = json.loads((tmp_path / "ben/node.json").read_text())["private_key"]
    known["worker"] = json.loads((tmp_path / "ben/worker/credentials.json").read_text())["secret"]

    def for_owner() -> str:
        return str([anna.own(path) for path in ("/cluster", "/journal", "/provider")])

    patiently(lambda: foreign.found_in(for_owner()) == {*foreign}, 60)
    patiently(lambda: str(anna.own("/journal")).count("is tried again") == 3)
    ben = stack.enter_context(closing(Farm((tmp_path / "ben/address").read_text().strip())))
    seen = answers_to(look, scene, job, anna, ben)
    seen |= {f"{at} while waiting": text for at, text in while_waiting.items()}
    last = anna.submit(name="the last job")["id"]
    streams.append(open_stream(anna, look + STREAMS[1]))
    seen |= {f"stream {at}": read_until(one, last) for at, one in enumerate(streams)}
    seen["MQTT"] = str(subscriber.until("flamenco/jobs", id=last))

    everything = Planted(known | foreign)
    assert {at: found for at, text in seen.items() if (found := everything.found_in(text))} == {}
    for words in ("PATH=", "whole ***, and cut ***", "status 75: “…”", "answers “…”"):
        assert words in "".join(seen.values())
    assert "PATH=" in seen["stream 0"]
    assert "status 500: “…”" in while_waiting[f"{anna.url}{P2P}/jobs/{job}/why"]
    guess = f"{P2P}/journal?search={foreign['output of hook']}"
    assert [len(anna.ask("GET", who + guess).json()["lines"]) for who in ("", look)] == [1, 0]
    assert known.found_in(for_owner()) == set()
    assert known.found_in((tmp_path / "inherited").read_text()) == {"proxy"}
    assert stat.S_IMODE((tmp_path / "inherited").stat().st_mode) & 0o044
    for name in ("anna", "ben"):
        assert {*open_entries(tmp_path / name)} <= PUBLIC


def open_entries(folder: Path) -> Iterator[str]:
    for entry in folder.iterdir():
        with suppress(FileNotFoundError):
            if entry.stat().st_mode & 0o077:
                yield entry.name
