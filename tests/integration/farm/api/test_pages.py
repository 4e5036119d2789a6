"""Everything besides the API: the page, icons, documents; OPTIONS, HEAD, CORS and `?pretty`."""

import hashlib
import html
import json
import re
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest

from flamenco_p2p import __version__, clock
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Farm

ROOT = Path(__file__).parents[4]
DEVELOPERS = "http://localhost:8081"
JSON = {"Content-Type": "application/json"}


class Links(HTMLParser):
    """Collects the links and ids of a page."""

    def __init__(self) -> None:
        super().__init__()
        self.targets: set[str] = set()
        self.ids: set[str] = set()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Of `HTMLParser`."""
        for name, value in attrs:
            if name == "href" and value:
                self.targets.add(value)
            if name == "id" and value:
                self.ids.add(value)


def links(html: bytes) -> Links:
    parser = Links()
    parser.feed(html.decode())
    return parser


# --- pages


@pytest.mark.parametrize("path", ["/", "/jobs", "/jobs/some/where", "/machines", "/settings"])
def test_the_page_is_served_at_each_of_its_addresses(farm: Farm, path: str) -> None:
    answer = farm.ask("GET", path).says(200)
    assert answer.headers["Content-Type"] == "text/html; charset=utf-8"
    targets = links(answer.body).targets
    assert any(target.endswith("/vendor/lit-html.js") for target in targets)
    for target in targets:
        assert "immutable" in farm.ask("GET", target).says(200).headers["Cache-Control"]


def test_the_page_runs_only_its_own_scripts(farm: Farm) -> None:
    answer = farm.ask("GET", "/")
    rules = dict(
        rule.strip().partition(" ")[::2]
        for rule in answer.headers["Content-Security-Policy"].split(";")
    )
    assert rules["default-src"] == "'none'"
    assert rules["script-src"] == rules["style-src"] == "'self'"
    assert rules["require-trusted-types-for"] == "'script'"
    page = answer.body.decode()
    assert "<style" not in page
    assert re.findall(r"<script[^>]*>", page) == re.findall(
        r"<script type=\"module\" src=[^>]*>", page
    )


def test_files_of_another_version_of_the_page_are_not_found(farm: Farm) -> None:
    farm.ask("GET", "/web/0123456789ab/app.js").says(404)
    version = farm.ask("GET", "/").body.decode().partition("/web/")[2].partition("/")[0]
    farm.ask("GET", f"/web/{version}/app.js").says(200)
    for path in ("index.html", "../api/page.py", "%2e%2e/api/page.py", "lib"):
        farm.ask("GET", f"/web/{version}/{path}").says(404)


@pytest.mark.parametrize(
    ("path", "where"),
    [
        ("/app", "/"),
        ("/app/", "/"),
        ("/app/last-rendered", "/"),
        ("/app/jobs", "/jobs"),
        ("/app/jobs/a/b", "/jobs/a/b"),
        ("/app/workers/a", "/machines/a"),
        ("/app/tags", "/machines"),
        ("/app/settings", "/settings"),
    ],
)
def test_flamencos_addresses_redirect_to_the_same_views(farm: Farm, path: str, where: str) -> None:
    answer = farm.ask("GET", path)
    assert (answer.status, answer.headers["Location"]) == (307, where)


def test_the_api_reference_lists_every_operation(farm: Farm) -> None:
    page = links(farm.ask("GET", f"{V3}/swagger-ui/").says(200).body)
    described = farm.ask("GET", "/api/p2p/v1/openapi").json()
    operations = {
        operation["operationId"]
        for methods in described["paths"].values()
        for operation in methods.values()
    }
    assert operations <= page.ids
    assert {f"shape-{name}" for name in described["components"]["schemas"]} <= page.ids
    within = {target[1:] for target in page.targets if target.startswith("#")}
    assert within <= page.ids
    farm.ask("GET", f"{V3}/swagger-ui/index.html").says(200)
    assert farm.ask("GET", f"{V3}/swagger-ui").headers["Location"] == f"{V3}/swagger-ui/"
    farm.ask("GET", f"{V3}/swagger-ui/swagger.js").says(404)


def test_blender_installs_its_add_on_from_any_node(farm: Farm) -> None:
    page = farm.ask("GET", "/").says(200).body.decode()
    link = html.unescape(re.findall(r'name="addon" content="(/blender/[^"]+)"', page)[0])
    query = parse_qs(urlsplit(link).query)
    assert query == {"repository": ["./index.json"], "blender_version_min": ["4.2.0"]}
    (entry,) = farm.ask("GET", "/blender/index.json").says(200).json()["data"]
    assert entry["archive_url"] == f".{urlsplit(link).path.removeprefix('/blender')}"
    archive = farm.ask("GET", link).says(200).body
    assert entry["archive_size"] == len(archive)
    assert entry["archive_hash"] == f"sha256:{hashlib.sha256(archive).hexdigest()}"
    assert farm.ask("GET", "/flamenco-addon.zip").headers["Location"] == urlsplit(link).path
    assert __version__ in farm.ask("GET", "/blender/flamenco_p2p-0.0.1.zip").says(404).message


def test_socket_io_requests_are_refused_with_the_address_of_events(farm: Farm) -> None:
    for method in ("GET", "POST"):
        answer = farm.ask(method, "/socket.io/?EIO=3&transport=websocket").says(404)
        assert "/api/p2p/v1/events" in answer.message


@pytest.mark.parametrize(
    ("name", "kind", "begin"),
    [
        ("favicon.png", "image/png", b"\x89PNG"),
        ("favicon.ico", "image/vnd.microsoft.icon", b"\0\0\1\0"),
    ],
)
def test_there_are_icons(farm: Farm, name: str, kind: str, begin: bytes) -> None:
    answer = farm.ask("GET", f"/{name}").says(200)
    assert answer.headers["Content-Type"] == kind
    assert answer.body.startswith(begin)


def test_the_device_description_exists_while_discovery_is_on(
    node: NodeInAThread, own_farm: Farm
) -> None:
    answer = own_farm.ask("GET", "/upnp/description.xml").says(200)
    assert answer.headers["Content-Type"] == "application/xml; charset=UTF-8"
    assert b"uuid:aa80bc5f-d0af-46b8-8630-23bd7e80ec4d" in answer.body
    off = {"autodiscoverable": False}
    node.do(node.farm.manager.settings.change(off, clock.fresh_request_id()))
    own_farm.ask("GET", "/upnp/description.xml").says(404)


# --- methods


@pytest.mark.parametrize(
    ("path", "allowed"),
    [
        (f"{V3}/version", {"GET", "HEAD", "OPTIONS"}),
        (f"{V3}/jobs", {"GET", "HEAD", "POST", "OPTIONS"}),
        (f"{V3}/jobs/check", {"POST", "OPTIONS"}),
        (f"{V3}/jobs/0d5c7f1a-0000-4000-8000-000000000001", {"GET", "HEAD", "DELETE", "OPTIONS"}),
        ("/", {"GET", "HEAD", "OPTIONS"}),
    ],
)
def test_options_lists_the_methods_of_every_address(
    farm: Farm, path: str, allowed: set[str]
) -> None:
    answer = farm.ask("OPTIONS", path).says(204)
    assert set(answer.headers["Allow"].split(",")) == allowed


def test_options_of_an_unknown_address_lists_no_methods(farm: Farm) -> None:
    assert "Allow" not in farm.ask("OPTIONS", "/nowhere").says(204).headers


@pytest.mark.parametrize("path", [f"{V3}/version", f"{V3}/jobs", "/", "/docs", f"{V3}/status"])
def test_head_returns_the_headers_of_get(farm: Farm, path: str) -> None:
    whole, head = farm.ask("GET", path).says(200), farm.ask("HEAD", path)
    assert (head.status, head.body) == (200, b"")
    assert head.headers["Content-Type"] == whole.headers["Content-Type"]
    farm.get("/version")  # the connection still works


def test_head_returns_the_status_of_an_error(farm: Farm) -> None:
    answer = farm.ask("HEAD", f"{V3}/jobs/no-job")
    assert (answer.status, answer.body) == (400, b"")


# --- pages of other origins


def test_flamencos_web_developers_may_use_the_api_from_their_own_server(farm: Farm) -> None:
    headers = {"Origin": DEVELOPERS, "Sec-Fetch-Site": "same-site"}
    answer = farm.ask("GET", f"{V3}/version", headers=headers).says(200)
    assert answer.headers["Access-Control-Allow-Origin"] == DEVELOPERS
    farm.ask("POST", f"{V3}/jobs/check", farm.submission(), headers=headers).says(204)
    options = farm.ask("OPTIONS", f"{V3}/jobs", headers=headers).says(204)
    assert options.headers["Access-Control-Allow-Origin"] == DEVELOPERS
    assert options.headers["Access-Control-Allow-Methods"] == "POST,GET,OPTIONS,PUT,DELETE"
    assert "Content-Type" in options.headers["Access-Control-Allow-Headers"]
    assert "X-Shaman" not in options.headers["Access-Control-Allow-Headers"]
    own = f"http://{farm.address.partition(':')[0]}:8081"
    answer = farm.ask("GET", f"{V3}/version", headers={"Origin": own})
    assert answer.headers["Access-Control-Allow-Origin"] == own


def test_errors_can_be_read_by_those_pages_too(farm: Farm) -> None:
    answer = farm.ask("GET", f"{V3}/jobs/no-job", headers={"Origin": DEVELOPERS}).says(400)
    assert answer.headers["Access-Control-Allow-Origin"] == DEVELOPERS


@pytest.mark.parametrize(
    "origin",
    [
        "http://localhost:8080", "https://localhost:8081", "http://localhost", "http://evil:8081",
        "http://localhost:8081.evil.example", "http://192.0.2.1:8081", "null", "http://[", "",
        "http://localhost:99999",
    ],
)  # fmt: skip
def test_other_origins_are_refused(farm: Farm, origin: str) -> None:
    for method in ("GET", "OPTIONS"):
        answer = farm.ask(method, f"{V3}/version", headers={"Origin": origin})
        assert answer.status == 403
        assert "Access-Control-Allow-Origin" not in answer.headers
        assert "Origin" in answer.headers["Vary"]
    headers = {"Origin": origin, "Sec-Fetch-Site": "cross-site"}
    farm.ask("POST", f"{V3}/jobs/check", farm.submission(), headers=headers).says(403)


# --- indented JSON


@pytest.mark.parametrize("path", [f"{V3}/version", f"{V3}/jobs/JOB", f"{V3}/jobs/no-job"])
def test_json_is_indented_on_request(farm: Farm, path: str) -> None:
    path = path.replace("JOB", farm.submit()["id"])
    plain, pretty = farm.ask("GET", path), farm.ask("GET", f"{path}?pretty")
    assert pretty.status == plain.status
    assert b"\n  " in pretty.body
    assert b"\n  " not in plain.body
    assert pretty.body.endswith(b"\n")
    assert without_times(json.loads(pretty.body)) == without_times(json.loads(plain.body))


def without_times(found: object) -> str:
    return re.sub(r"\d\d:\d\d:\d\d[.\d]*Z", "", json.dumps(found))


# --- documents


def test_every_document_in_the_readme_is_served_with_working_links(farm: Farm) -> None:
    """Links between documents of the repository lead to pages of this node."""
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    named = set(re.findall(r"\]\(([^):]+\.md)\)", readme))
    assert len(named) > 10
    found, todo = set(), {"/docs"}
    while todo - found:
        path = (todo - found).pop()
        found.add(path)
        answer = farm.ask("GET", path).says(200)
        if path.startswith("/docs"):
            targets = [target for target in links(answer.body).targets if "://" not in target]
            todo |= {target.partition("#")[0] or path for target in targets}
    pages = {path for path in found if path.startswith("/docs/") and "." not in path}
    assert len(pages) == len(named) + 1  # itself
    assert {f"{page}.md" for page in pages} < found  # as Markdown, for programs
    assert ">Architecture</h1>" in farm.ask("GET", "/docs/architecture").body.decode()


def test_the_help_finds_a_section_by_its_words(farm: Farm) -> None:
    found = farm.ask("GET", "/docs?q=trusted+networks").says(200).body.decode()
    first = re.search(r'<ul class="results"><li><a href="([^"]+)">([^<]+)', found)
    assert first is not None
    assert first.groups() == (
        "/docs/connections#use-the-farm-on-another-network", "Use the farm on another network",
    )  # fmt: skip
    assert "<mark>" in found
    nothing = farm.ask("GET", "/docs?q=%3Cxyzzy%3E").says(200).body.decode()
    assert "Nothing about “&lt;xyzzy&gt;”" in nothing


def test_each_view_of_the_page_links_to_a_section_that_exists(farm: Farm) -> None:
    source = (ROOT / "src/flamenco_p2p/web/app.js").read_text("utf-8")
    chapters = re.search(r"const HELP = \{(.+?)\};", source, re.DOTALL)
    assert chapters is not None
    links = re.findall(r": '([^']+)'", chapters[1])
    assert len(links) > 5
    for link in (*links, "jobs"):
        name, _, anchor = link.partition("#")
        page = farm.ask("GET", f"/docs/{name}").says(200).body.decode()
        assert f'id="{anchor}"' in page or not anchor


def test_pictures_in_documents_are_served(farm: Farm) -> None:
    names = ("readme", "blender", "jobs", "variants", "machines", "lock")
    pages = "".join(farm.ask("GET", f"/docs/{name}").says(200).body.decode() for name in names)
    pictures = set(re.findall(r'<img src="(/docs/[^"]+)"', pages))
    assert len(pictures) == len([*(ROOT / "src/flamenco_p2p/docs/pictures").iterdir()])
    for path in pictures:
        answer = farm.ask("GET", path).says(200)
        assert answer.headers["Content-Type"] == "image/png"
        assert answer.body.startswith(b"\x89PNG")


def test_a_document_is_also_served_as_markdown(farm: Farm) -> None:
    answer = farm.ask("GET", "/docs/connections.md").says(200)
    assert answer.headers["Content-Type"] == "text/plain; charset=utf-8"
    assert answer.body == (ROOT / "src/flamenco_p2p/docs/connections.md").read_bytes()
    farm.ask("GET", "/docs/none").says(404)
