"""Invalid requests are refused with a message, and the node keeps running."""

import gzip
import json
import socket
from collections.abc import Iterator

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.integration.farm.api.requests import V3, Answer, Farm, Worker

NOBODY = "0d5c7f1a-0000-4000-8000-000000000001"
JSON = {"Content-Type": "application/json"}
LARGE = 256 * 1024

TAKING_JSON = [
    ("POST", "/jobs"),
    ("POST", "/jobs/check"),
    ("POST", f"/jobs/{NOBODY}/setstatus"),
    ("POST", f"/jobs/{NOBODY}/setpriority"),
    ("POST", f"/jobs/{NOBODY}/settag"),
    ("DELETE", f"/jobs/{NOBODY}/blocklist"),
    ("DELETE", "/jobs/mass-delete"),
    ("POST", f"/tasks/{NOBODY}/setstatus"),
    ("POST", "/worker/register-worker"),
    ("POST", "/worker/sign-on"),
    ("POST", "/worker/state-changed"),
    ("POST", f"/worker/task/{NOBODY}"),
    ("POST", f"/worker-mgt/workers/{NOBODY}/setstatus"),
    ("POST", f"/worker-mgt/workers/{NOBODY}/settags"),
    ("POST", f"/worker-mgt/workers/{NOBODY}/sleep-schedule"),
    ("POST", "/worker-mgt/tags"),
    ("PUT", f"/worker-mgt/tag/{NOBODY}"),
]


@pytest.fixture(scope="module")
def worker(farm_url: str) -> Iterator[Worker]:
    """A worker whose credentials are valid for every operation; requests may change its status."""
    farm = Farm(farm_url)
    yield farm.worker()
    farm.close()


@pytest.fixture(autouse=True)
def _the_node_lives_on(farm: Farm) -> Iterator[None]:
    yield
    farm.get("/version")


def refused(answer: Answer) -> None:
    """Fail unless the response is a client error in the usual format."""
    assert 400 <= answer.status < 500, (answer.status, answer.body[:300])
    answer.says(answer.status)


# --- invalid JSON


@pytest.mark.parametrize(
    "raw",
    [
        b"",
        b"{",
        b"nonsense",
        b"null",
        b"5",
        b'"text"',
        b"[]",
        b"[1,2]",
        b"NaN",
        b'{"name": NaN}',
        b'{"name": Infinity}',
        b"\xff\xfe\x00",
        b'{"name": "\xff"}',
        b'{"name": "\\ud800"}',
        b"\xef\xbb\xbf{}",
        b"[" * 100_000,
        b'{"a":' * 40_000,
        b'{"settings":' + b"[" * 5_000 + b"]" * 5_000 + b"}",
        b"1" * 100_000,
        b'{"priority": 1' + b"0" * 5_000 + b"}",
        b'{"priority": 1e999}',
        b'{"status": {"status": "awake"}}',
    ],
    ids=lambda raw: repr(raw[:20]),
)
def test_invalid_json_is_refused(farm: Farm, worker: Worker, raw: bytes) -> None:
    for method, path in TAKING_JSON:
        answer = farm.ask(method, V3 + path, raw=raw, headers=worker.proof | JSON)
        assert 400 <= answer.status < 500, (path, answer.body[:300])
        answer.says(answer.status)


@pytest.mark.parametrize(
    "kind", ["", "text/plain", "text/json", "application/x-www-form-urlencoded", "nonsense", ";"]
)
def test_another_content_type_than_json_is_refused(farm: Farm, worker: Worker, kind: str) -> None:
    headers = worker.proof | ({"Content-Type": kind} if kind else {})
    for method, path in TAKING_JSON:
        answer = farm.ask(method, V3 + path, raw=b"{}", headers=headers)
        assert answer.status == 400, path
        answer.says(400)


def test_a_content_type_with_a_charset_is_accepted(farm: Farm) -> None:
    raw = json.dumps(farm.submission()).encode()
    headers = {"Content-Type": "application/json; charset=utf-8"}
    farm.ask("POST", f"{V3}/jobs/check", raw=raw, headers=headers).says(204)


# --- strange values


@pytest.mark.parametrize(
    "text",
    [
        "1" + "0" * 30,
        "-" + "9" * 25,
        "18446744073709551616",
        "1e308",
        "1e999",
        "-1e-400",
        "0.1e1",
        '"\\u0000"',
        '"\\ud83c\\udfac"',
        '"\\ud800"',
        "[" * 200 + "]" * 200,
        "[" * 900 + "]" * 900,
        "[" * 50_000 + "]" * 50_000,
        '{"__proto__": 1, "constructor": null}',
        '"' + "x" * 100_000 + '"',
    ],
    ids=lambda text: text[:20],
)
def test_strange_settings_are_accepted_or_refused(farm: Farm, text: str) -> None:
    body = json.dumps(farm.submission()).replace('"hi"', text).encode()
    answer = farm.ask("POST", f"{V3}/jobs", raw=body, headers=JSON)
    if answer.status == 200:
        job = answer.json()["id"]
        farm.jobs.append(job)
        assert farm.job(job)["settings"] == answer.json()["settings"]
    else:
        refused(answer)


@pytest.mark.parametrize(
    ("name", "kept"),
    [
        ("", "echo-sleep-test"),
        ("\0", "echo-sleep-test"),
        ("a\nb", "a b"),
        *((name, name) for name in ("x" * 100_000, "🎬" * 1000, "../../etc")),
    ],
    ids=lambda name: ascii(name[:10]),
)
def test_a_job_may_have_a_strange_name(farm: Farm, name: str, kept: str) -> None:
    job = farm.submit(name=name)
    assert farm.job(job["id"])["name"] == kept


@pytest.mark.parametrize("blend", ["\0", "/" * 5000, "/dev/zero", "/proc/self/mem", "/", "\ud83c"])
def test_a_strange_file_name_opens_nothing(farm: Farm, blend: str) -> None:
    settings = {"message": "hi", "sleep_repeats": 0, "blendfile": blend}
    answer = farm.ask("POST", f"{V3}/jobs/check", farm.submission(settings=settings))
    assert answer.status in (204, 400)


# --- size


@pytest.mark.parametrize(("method", "path"), TAKING_JSON)
def test_more_than_256_kib_is_refused(farm: Farm, worker: Worker, method: str, path: str) -> None:
    large = b'{"name":"' + b"x" * LARGE + b'"}'
    farm.ask(method, V3 + path, raw=large, headers=worker.proof | JSON).says(413)


def test_a_body_of_256_kib_is_accepted(farm: Farm) -> None:
    worker = farm.worker()
    farm.submit()
    task = worker.gets()["uuid"]
    worker.report(task, log="x" * (LARGE - 100)).says(204)


def test_a_long_body_without_content_length_is_refused(farm: Farm) -> None:
    connection = farm.connect()
    chunks = iter([b" " * 65536] * 5)
    connection.request("POST", f"{V3}/jobs", chunks, JSON, encode_chunked=True)
    response = connection.getresponse()
    Answer(response.status, response.headers, response.read()).says(413)


@pytest.mark.parametrize("encoding", ["gzip", "deflate", "br", "zstd", "nonsense"])
def test_a_compressed_body_is_refused(farm: Farm, encoding: str) -> None:
    packed = gzip.compress(json.dumps(farm.submission()).encode())
    headers = JSON | {"Content-Encoding": encoding}
    farm.ask("POST", f"{V3}/jobs", raw=packed, headers=headers).says(400)


# --- random input

ANY_JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=20),
    lambda inner: (
        st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=8), inner, max_size=4)
    ),
    max_leaves=12,
)
KEYS = (
    "name", "type", "priority", "settings", "metadata", "submitter_platform", "storage", "status",
    "worker_tag", "initial_status", "reason", "is_lazy", "taskStatus", "activity", "log", "secret",
    "steps_completed", "attempt", "outputs", "supported_task_types", "software_version", "blenders",
    "platform", "blender", "type_etag", "time_zone",
)  # fmt: skip
VALUES = (
    ANY_JSON
    | st.sampled_from(["echo-sleep-test", "linux", "awake", "completed", "paused", 50, True])
    | st.lists(st.text(max_size=5), max_size=3)
)
FUZZ = settings(
    max_examples=150,
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)


def try_body(farm: Farm, worker: Worker, raw: bytes, *routes: tuple[str, str]) -> None:
    """Send a body to these operations; each must accept or refuse it."""
    for method, path in routes:
        answer = farm.ask(method, V3 + path, raw=raw, headers=worker.proof | JSON)
        assert answer.status < 500, (path, raw, answer.body)
        if answer.status >= 400:
            answer.says(answer.status)


@FUZZ
@given(raw=st.binary(max_size=200), route=st.sampled_from(TAKING_JSON))
def test_random_bytes_break_nothing(
    farm: Farm, worker: Worker, raw: bytes, route: tuple[str, str]
) -> None:
    try_body(farm, worker, raw, route)


@FUZZ
@given(body=st.dictionaries(st.sampled_from(KEYS), VALUES, max_size=8))
def test_random_records_break_nothing(farm: Farm, worker: Worker, body: dict[str, object]) -> None:
    try_body(farm, worker, json.dumps(body).encode(), *TAKING_JSON)


@pytest.mark.parametrize(
    "text",
    [
        b"nonsense\r\n\r\n",
        b"GET / HTTP/9.9\r\n\r\n",
        b"GET /api/v3/version HTTP/1.1\r\nHost: a\r\nContent-Length: -5\r\n\r\n",
        b"POST /api/v3/jobs HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
        b"GET " + b"/" * 20_000 + b" HTTP/1.1\r\nHost: a\r\n\r\n",
        b"GET / HTTP/1.1\r\nHost: a\r\nX: " + b"x" * 20_000 + b"\r\n\r\n",
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
        bytes(range(256)) * 10,
    ],
    ids=lambda text: repr(text[:30]),
)
def test_what_is_not_http_breaks_nothing(farm: Farm, text: bytes) -> None:
    host, _, port = farm.address.partition(":")
    with socket.create_connection((host, int(port or 80)), 10) as raw:
        raw.sendall(text)
        raw.shutdown(socket.SHUT_WR)
        answer = b""
        while piece := raw.recv(65536):
            answer += piece
    assert not answer.startswith((b"HTTP/1.1 2", b"HTTP/1.1 5"))


# --- access


@pytest.mark.parametrize(
    "host", ["evil.example", "evil.example:8080", "127.0.0.1.evil.example", "local.example"]
)
def test_a_page_with_a_foreign_host_name_is_refused(farm: Farm, host: str) -> None:
    headers = {"Host": host, "User-Agent": "Mozilla/5.0"}
    for method, path in (("GET", "/version"), ("POST", "/jobs")):
        farm.ask(method, V3 + path, headers=headers).says(403)


@pytest.mark.parametrize(
    "host", ["127.0.0.1", "10.0.0.7:8080", "[::1]:8080", "localhost", "anna.local", "a.studio.lan"]
)
def test_local_host_names_are_accepted(farm: Farm, host: str) -> None:
    farm.ask("GET", f"{V3}/version", headers={"Host": host}).says(200)


@pytest.mark.parametrize("site", ["same-origin", "none"])
def test_the_farms_own_page_may_send_changes(farm: Farm, site: str) -> None:
    headers = {"Origin": farm.url, "Sec-Fetch-Site": site}
    farm.ask("POST", f"{V3}/jobs/check", farm.submission(), headers=headers).says(204)


def test_forwarding_headers_of_other_clients_are_ignored(farm: Farm) -> None:
    worker = farm.registered()
    worker.call(
        "POST",
        "/worker/sign-on",
        {"name": "a", "supported_task_types": ["misc"], "software_version": "1"},
        headers={"X-Forwarded-For": "203.0.113.9", "X-Real-Ip": "203.0.113.9"},
    ).says(200)
    assert worker.shown()["ip_address"] != "203.0.113.9"
