"""The manager notifies a chat room about jobs."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import timedelta
from pathlib import Path

import msgspec
import pytest
from aiohttp import web

from flamenco_p2p import clock
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState
from flamenco_p2p.integrations.chat import ChatChannel
from flamenco_p2p.integrations.notifier import DeliveryState, Notifier
from flamenco_p2p.rules.notifications import WELCOME_MESSAGE
from tests.unit.certificates import self_signed
from tests.unit.features.provider.test_manager import ends_in_its_first_task, with_work
from tests.unit.integrations.notifying_node import speaking, until
from tests.unit.loopback import served
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm


class Room:
    """A chat room on loopback, which may refuse messages."""

    def __init__(self) -> None:
        self.messages: asyncio.Queue[str] = asyncio.Queue()
        self.status = 200

    async def receive(self, request: web.Request) -> web.Response:
        """Accept a message, as chat services do."""
        if self.status == 200:
            self.messages.put_nowait((await request.json())["text"])
        return web.Response(status=self.status)


@asynccontextmanager
async def managing(farm: SmallFarm, picture: bytes = b"") -> AsyncIterator[Notifier]:
    """Run a manager with a chat room."""
    async with speaking(farm, ChatChannel(farm.manager.settings), picture) as notifier:
        yield notifier


def reported_jobs(farm: SmallFarm) -> int:
    """Return how many reported jobs the farm has stored."""
    kept = farm.manager.settings.stored("chat.told")
    return 0 if kept is None else len(msgspec.json.decode(kept, type=DeliveryState).lines)


async def test_each_job_is_reported_once_after_a_change_of_manager(tmp_path: Path) -> None:
    room, app = Room(), web.Application()
    app.router.add_post("/hook", room.receive)
    async with small_farm(tmp_path) as farm, served(app) as url:
        worker = await farm.worker()
        await farm.job(name="before anybody listened")
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        async with managing(farm):
            assert await room.messages.get() == WELCOME_MESSAGE
            await farm.job(Task(), name="<7>")
            await farm.does_all(worker)
            assert (await room.messages.get()).startswith(
                "The farm finished “&lt;7&gt;”. http://anna"
            )
            await until(lambda: reported_jobs(farm) == 1)
        async with managing(farm):
            await farm.job(Task(), name="8")
            await farm.does_all(worker)
            message = await room.messages.get()
            assert "“8”" in message
            assert "7" not in message.partition("http")[0]


async def test_a_job_that_only_a_merge_completes_is_reported_once(tmp_path: Path) -> None:
    room, app = Room(), web.Application()
    app.router.add_post("/hook", room.receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm) as notifier:
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        assert await room.messages.get() == WELCOME_MESSAGE
        await farm.job(Task(name="first"), Task(name="second"), name="7")
        async with small_farm(tmp_path / "other") as other:
            await other.merge(farm)
            await farm.completes(anna := await farm.worker(), await farm.gets(anna))
            await other.gets(await other.worker("bert"))
            await other.completes(carl := await other.worker("carl"), await other.gets(carl))
            await farm.merge(other)
        assert (await room.messages.get()).startswith("The farm finished “7”")
        await until(lambda: reported_jobs(farm) == 1)
        await notifier._check()
        assert room.messages.empty()


async def test_a_job_that_waits_for_approval_is_reported(tmp_path: Path) -> None:
    room, app = Room(), web.Application()
    app.router.add_post("/hook", room.receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm):
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        assert await room.messages.get() == WELCOME_MESSAGE
        job = await farm.job(Task(), name="7")
        paused = jd.SetDesiredState(
            job=job, desired=DesiredState.PAUSED, activity="", cause=Cause.TEST_FRAMES
        )
        await farm.replica.propose(paused)
        assert "waits for approval of the test frames of “7”" in await room.messages.get()


async def test_the_stop_of_requests_for_machines_is_reported(tmp_path: Path) -> None:
    room, app = Room(), web.Application()
    app.router.add_post("/hook", room.receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm):
        await (await with_work(farm)).set(**{"chat.webhook": f"{url}/hook"})
        assert await room.messages.get() == WELCOME_MESSAGE
        for _ in range(3):
            await ends_in_its_first_task(farm)
        await farm.manager.provider.check(clock.now_ms())
        message = await room.messages.get()
        assert message.startswith("The farm stopped requesting machines: 3 times in a row")
        assert message.endswith("provider resume http://anna/machines")


async def test_jobs_that_end_in_quiet_hours_are_reported_afterwards(
    tmp_path: Path,
) -> None:
    room, app = Room(), web.Application()
    app.router.add_post("/{hook}", room.receive)
    now = clock.local_now()
    around = [f"{now + timedelta(hours=hours):%H:%M}" for hours in (-1, 2)]
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm) as notifier:
        await farm.set(**{"chat.webhook": f"{url}/old"})
        assert await room.messages.get() == WELCOME_MESSAGE
        await until(lambda: farm.manager.settings.stored("chat.told") is not None)
        await farm.set(quiet_hours="-".join(around))
        await farm.job(Task(), name="7")
        await farm.does_all(await farm.worker())
        await farm.set(**{"chat.webhook": f"{url}/new"})
        await notifier._check()
        assert room.messages.empty()
        await farm.set(quiet_hours="")
        assert (await room.messages.get()).startswith(f"{WELCOME_MESSAGE}\nThe farm finished “7”")


async def test_jobs_that_end_without_a_chat_room_are_not_reported_later(tmp_path: Path) -> None:
    room, app = Room(), web.Application()
    app.router.add_post("/hook", room.receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm):
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        assert await room.messages.get() == WELCOME_MESSAGE
        await until(lambda: farm.manager.settings.stored("chat.told") is not None)
        await farm.set(**{"chat.webhook": None})
        await until(lambda: farm.manager.settings.stored("chat.told") is None)
        await farm.job(Task(), name="7")
        await farm.does_all(await farm.worker())
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        assert await room.messages.get() == WELCOME_MESSAGE


async def test_a_failed_message_is_reported_as_a_problem_and_sent_again(tmp_path: Path) -> None:
    room, app = Room(), web.Application()
    room.status = 404
    app.router.add_post("/hook", room.receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm) as chat:
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        await until(lambda: "status 404" in chat.problem)
        assert url not in chat.problem
        room.status = 200
        assert await room.messages.get() == WELCOME_MESSAGE


@asynccontextmanager
async def chat_service(
    tmp_path: Path, answer: Callable[[web.Request], web.Response]
) -> AsyncIterator[tuple[SmallFarm, str, list[web.Request]]]:
    """Run a service that always gives this response; yield its URL and the received requests."""
    heard: list[web.Request] = []

    async def receive(request: web.Request) -> web.Response:
        await request.read()
        heard.append(request)
        return answer(request)

    app = web.Application()
    app.router.add_post("/{any:.*}", receive)
    async with small_farm(tmp_path) as farm, served(app) as url:
        yield farm, url, heard


async def test_discord_messages_go_to_the_plain_webhook_address(tmp_path: Path) -> None:
    async with (
        chat_service(tmp_path, lambda _: web.Response(status=204)) as (farm, url, heard),
        managing(farm) as notifier,
    ):
        await farm.set(**{"chat.webhook": f"{url}/api/webhooks/12/secret-token"})
        assert await notifier.send_test() == ""
        assert (await heard[0].json())["content"] == WELCOME_MESSAGE


async def test_discord_gets_the_newest_frame_and_without_it_if_that_is_refused(
    tmp_path: Path,
) -> None:
    accepts_files = True

    def answer(request: web.Request) -> web.Response:
        is_form = request.content_type == "multipart/form-data"
        return web.Response(status=413 if is_form and not accepts_files else 204)

    async with chat_service(tmp_path, answer) as (farm, url, heard), managing(farm, b"JPEG"):
        await farm.set(**{"chat.webhook": f"{url}/api/webhooks/12/secret-token"})
        await until(lambda: farm.manager.settings.stored("chat.told") is not None)
        worker = await farm.worker()
        await farm.job(Task(), name="7", submitter="ana@desk")
        await farm.does_all(worker)
        await until(lambda: len(heard) == 2)
        form = await heard[1].read()
        assert b"\r\n\r\nJPEG\r\n" in form
        assert "finished “7”, submitted by ana" in form.decode()
        accepts_files = False
        await farm.job(Task(), name="8")
        await farm.does_all(worker)
        await until(lambda: len(heard) == 4)
        assert "finished “8”" in (await heard[3].json())["content"]


async def test_a_message_that_is_never_accepted_does_not_hold_up_the_others(
    tmp_path: Path,
) -> None:
    accepted: list[str] = []

    async def receive(request: web.Request) -> web.Response:
        text = (await request.json())["text"]
        if "cursed" in text:
            return web.Response(status=400)
        accepted.append(text)
        return web.Response()

    app = web.Application()
    app.router.add_post("/hook", receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm) as notifier:
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        await until(lambda: accepted == [WELCOME_MESSAGE])
        worker = await farm.worker()
        for name in ("cursed", "blessed"):
            await farm.job(Task(), name=name)
            await farm.does_all(worker)
            await until(lambda: "status 400" in notifier.problem or len(accepted) == 2)
        await until(lambda: len(accepted) == 2 and not notifier.problem)
        assert "“blessed”" in accepted[1]


async def test_a_pause_among_single_messages_repeats_none_of_them(tmp_path: Path) -> None:
    accepted: list[str] = []
    is_down, pauses = False, [web.Response(status=429, headers={"Retry-After": "0"})]

    async def receive(request: web.Request) -> web.Response:
        text = (await request.json())["text"]
        if is_down or ("first" in text and "second" in text):
            return web.Response(status=503 if is_down else 413)
        if "second" in text and pauses:
            return pauses.pop()
        accepted.append(text)
        return web.Response()

    app = web.Application()
    app.router.add_post("/hook", receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm) as notifier:
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        await until(lambda: accepted == [WELCOME_MESSAGE])
        is_down, worker = True, await farm.worker()
        for name in ("first", "second"):
            await farm.job(Task(), name=name)
            await farm.does_all(worker)
        is_down = False
        await until(lambda: "second" in accepted[-1] and not notifier.problem)
        assert len(accepted) == 3


@pytest.mark.parametrize(
    "trouble", ["closed", "Microsoft Teams endpoint returned HTTP error 429: delivery failed"]
)
async def test_a_message_arrives_once_after_a_closed_connection_or_a_hidden_error(
    tmp_path: Path, trouble: str
) -> None:
    accepted: list[str] = []
    troubles = [trouble]

    async def receive(request: web.Request) -> web.Response:
        text = (await request.json())["text"]
        if not accepted or not troubles:
            accepted.append(text)
            return web.Response(text="ok")
        if troubles.pop() == "closed" and request.transport is not None:
            request.transport.close()
        return web.Response(text=trouble)

    app = web.Application()
    app.router.add_post("/hook", receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm):
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        await until(lambda: accepted == [WELCOME_MESSAGE])
        worker = await farm.worker()
        for count, name in enumerate(("first", "second"), start=2):
            await farm.job(Task(), name=name)
            await farm.does_all(worker)
            await until(lambda count=count: len(accepted) >= count)
        assert ["“first”" in text for text in accepted] == [False, True, False]


async def test_a_service_that_wants_a_pause_gets_it_and_then_the_picture(tmp_path: Path) -> None:
    answers = [web.Response(status=204), web.Response(status=429, text='{"retry_after": 0.5}')]

    heard_s: list[float] = []

    def answer(_: web.Request) -> web.Response:
        heard_s.append(clock.steady_s())
        return answers.pop(0) if answers else web.Response(status=204)

    async with chat_service(tmp_path, answer) as (farm, url, heard), managing(farm, b"JPEG"):
        await farm.set(**{"chat.webhook": f"{url}/api/webhooks/12/secret-token"})
        await until(lambda: farm.manager.settings.stored("chat.told") is not None)
        await farm.job(Task(), name="7")
        await farm.does_all(await farm.worker())
        await until(lambda: len(heard) == 3)
        assert heard_s[2] - heard_s[1] >= 0.5
        assert b"JPEG" in await heard[2].read()


@pytest.mark.parametrize(
    ("status", "reply", "explanation"),
    [
        (404, '{"message": "Unknown Webhook", "code": 10015}', "“Unknown Webhook”. Copy the"),
        (404, "Cannot POST /api/webhooks/12/secret-token", "“Cannot POST /api/…/12/…”"),
        (429, "<html><title>x</title><b>Too many</b></html>", "“Too many”. The farm tries again"),
        (400, "invalid_payload", "“invalid_payload”. Check whether"),
        (301, "", "redirects to chat.example: use"),
    ],
)
async def test_a_refused_message_explains_the_reason_and_the_remedy(
    tmp_path: Path, status: int, reply: str, explanation: str
) -> None:
    def answer(_: web.Request) -> web.Response:
        headers = {"Location": "https://chat.example/x"} if status == 301 else {}
        return web.Response(status=status, text=reply, headers=headers)

    async with chat_service(tmp_path, answer) as (farm, url, _), managing(farm) as notifier:
        await farm.set(**{"chat.webhook": f"{url}/api/webhooks/12/secret-token"})
        problem = await notifier.send_test()
        assert f"Discord answers with status {status}" in problem
        assert explanation in problem
        assert "secret-token" not in problem


async def test_the_proxy_is_used_only_for_addresses_outside_the_network(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with (
        chat_service(tmp_path, lambda _: web.Response()) as (farm, url, heard),
        managing(farm) as notifier,
    ):
        monkeypatch.setenv("http_proxy", url)
        monkeypatch.setenv("no_proxy", "near.invalid")
        await farm.set(**{"chat.webhook": "http://chat.invalid/hook"})
        assert await notifier.send_test() == ""
        assert heard[-1].url.host == "chat.invalid"
        await farm.set(**{"chat.webhook": "http://near.invalid/hook"})
        assert "near.invalid cannot be reached" in await notifier.send_test()
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        assert await notifier.send_test() == ""
        assert heard[-1].raw_path == "/hook"


async def test_an_untrusted_certificate_is_explained(tmp_path: Path) -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(self_signed(tmp_path))
    server = await asyncio.start_server(lambda *_: None, "127.0.0.1", 0, ssl=tls)
    port = server.sockets[0].getsockname()[1]
    async with small_farm(tmp_path / "farm") as farm, server, managing(farm) as notifier:
        await farm.set(**{"chat.webhook": f"https://127.0.0.1:{port}/hook"})
        problem = await notifier.send_test()
        assert "127.0.0.1 cannot be trusted: its certificate is rejected (self" in problem
        assert "SSL_CERT_FILE" in problem


async def test_a_job_that_failed_is_reported_with_its_failed_frames(tmp_path: Path) -> None:
    room, app = Room(), web.Application()
    app.router.add_post("/hook", room.receive)
    async with small_farm(tmp_path) as farm, served(app) as url, managing(farm):
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        assert await room.messages.get() == WELCOME_MESSAGE
        job = await farm.job(Task(), Task(), name="7")
        worker = await farm.worker()
        assert await farm.gets(worker) == TaskKey(job, 1)
        failed = jd.SetTaskOutcome(
            job=job, task=1, epoch=1, outcome=AttemptOutcome.FAILED, activity="it broke"
        )
        await farm.replica.propose(failed)
        await farm.does_all(worker)
        message = await room.messages.get()
        assert "could not finish “7”" in message
        assert "1 of 2 tasks, 1 failed." in message
