"""A farm without Internet gives itself to new machines, at `/get`."""

import hashlib
import io
import json
import re
import shutil
import subprocess
import tarfile
import threading
import zipfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from html import unescape
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import psutil
import zstandard

from flamenco_p2p.distribution.packing import zipped
from tests.integration.network.lab.bare import BareMachine, install_as_pipx_does, pipx_node
from tests.integration.network.lab.machine import PORT, Machine
from tests.integration.network.lab.namespaces import inside
from tests.integration.network.lab.studio import LONG_S, Studio

WINDOWS = "Mozilla/5.0 (Windows NT 10.0; Win64; x64)"
FETCH = "/api/p2p/v1/node/downloads/windows-x64"
INDEX_PORT = 3141
OF_EVERY_LINUX = re.compile(r"ld-linux|lib(c|m|dl|rt|pthread|util|resolv|nss_\w+)\.so|gconv/")
SCENE = (
    "import bpy; render = bpy.context.scene.render; render.engine = 'CYCLES'; "
    "render.resolution_percentage = 1; cycles = bpy.context.scene.cycles; cycles.samples = 1; "
    "cycles.use_denoising = False; "
    "bpy.ops.wm.save_as_mainfile(filepath='{}')"
)


def visit(studio: Studio, visitor: Machine, node: Machine, path: str, method: str = "GET"):
    """Return the status and the body that a browser on Windows gets from another machine."""
    head = f"{method} {path} HTTP/1.0\r\nHost: {node.address}:{PORT}\r\nUser-Agent: {WINDOWS}"
    with studio.lan.connect(visitor.number, node.address, PORT, 200) as connection:
        connection.sendall(f"{head}\r\n\r\n".encode())
        with connection.makefile("rb") as answer:
            headers, _, body = answer.read().partition(b"\r\n\r\n")
    return int(headers.split()[1]), body


def test_one_pasted_line_makes_a_server_without_python_render(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(2)
    anna, bert = studio.machines
    shots = tmp_path / "shots"
    shots.mkdir()
    pipx_node(anna, tmp_path / "pipx", "--no-discovery")  # so the line has to name the farm
    blender = str(shutil.which("blender"))
    scene = SCENE.format(shots / "shot.blend")
    subprocess.run((blender, "-b", "--python-expr", scene), check=True, capture_output=True)
    studio.wait_one_farm([anna])
    server = BareMachine(bert, tmp_path / "server", hidden=(tmp_path / "pipx", anna.folder, shots))
    (unpacked := server.home / "Downloads" / "blender-3.4").mkdir(parents=True)
    (unpacked / "blender").symlink_to(blender)

    page = unescape(visit(studio, bert, anna, "/get")[1].decode())
    (line,) = re.findall(r"<pre><code>(.*?get\.sh.*?)</code>", page.replace("<div", "\n"))
    assert len(line) < 80
    said = server.run(line)
    assert "2 of 2" in said
    assert "runs as root" in said  # without systemd, as in a container
    anna.run("submit", str(shots / "shot.blend"), "--frames", "1")

    (program,) = server.home.glob(".local/share/flamenco-p2p/program/*")
    (node,) = (
        one
        for one in psutil.process_iter(["exe", "cmdline"])
        if str(one.info["exe"]).startswith(str(program))
        and "flamenco_p2p.cli" in one.info["cmdline"]
    )
    loaded = {one.path for one in node.memory_maps() if ".so" in one.path}
    assert {
        one for one in loaded if not one.startswith(str(program)) and not OF_EVERY_LINUX.search(one)
    } == set()
    (python,) = program.glob("python/bin/python3.??")
    asked = f"LD_LIBRARY_PATH=/cuda {python} -c \"import os; print(os.environ['LD_LIBRARY_PATH'])\""
    assert server.run(asked) == "/cuda\n", "Blender would load the node's libraries"
    packages = {path.name.lower() for path in program.glob("python/packages/*")}
    assert "aiohttp" in packages
    assert packages.isdisjoint({"pytest", "bpy", "numpy", "pip", "mypy"})
    assert not [*program.rglob("direct_url.json")]
    (kept,) = program.glob("flamenco-p2p-*")
    assert visit(studio, anna, bert, "/get/linux-x86_64") == (200, kept.read_bytes())

    assert visit(studio, bert, anna, "/get/linux-x86_64") == (200, kept.read_bytes())
    assert (anna.folder / "logs/node.log").read_text().count(f"preparing {anna.folder}") == 1
    studio.wait(lambda: [*shots.rglob("*.png")], "the frame arrives", 2 * LONG_S)


def conda_package(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return zipped({"pkg-python.tar.zst": zstandard.compress(buffer.getvalue())})


def pinned_files(package: Path) -> dict[str, bytes]:
    """Let an installation expect a tiny Python and one package; return an index that has them."""
    wheels = {
        f"click-1-{tags}.whl": zipped({"click/core.py": tags.encode()})
        for tags in ("py3-none-any", "cp314-cp314-win_amd64", "cp314-cp314t-win_amd64",
                     "cp313-cp313-win_amd64", "cp314-cp314-win32", "cp314-abi3-win_amd64")
    }  # fmt: skip
    hashes = {name: hashlib.sha256(content).hexdigest() for name, content in wheels.items()}
    pinned = "".join(
        f" \\\n    --hash=sha256:{sha}" for name, sha in hashes.items() if "abi3" not in name
    )
    (package / "downloads/packages.txt").write_text(
        f"click==1{pinned}\ndbus-fast==1 ; sys_platform == 'linux'{pinned}\n"
    )
    python = conda_package(
        {"python.exe": b"MZ", "Library/bin/ffi.dll": b"MZ", "Lib/test/a.py": b""}
    )
    pin = f"windows-x64 win-64/python.conda {hashlib.sha256(python).hexdigest()}\n"
    (package / "downloads/pythons.txt").write_text(pin)
    links = "".join(f'<a href="../../{name}#sha256={sha}">' for name, sha in hashes.items())
    files = {"simple/click/": links.encode(), "conda-forge/win-64/python.conda": python}
    return {f"/{name}": content for name, content in (files | wheels).items()}


@contextmanager
def index_on(studio: Studio, machine: Machine, files: dict[str, bytes]) -> Iterator[list[str]]:
    """Serve files on a machine's loopback interface; yield the paths that were asked for."""
    asked: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            asked.append(self.path)
            self.send_response(200 if self.path in files else 404)
            self.end_headers()
            self.wfile.write(files.get(self.path, b""))

    with inside(studio.lan.namespaces[machine.number]):
        server = HTTPServer(("127.0.0.1", INDEX_PORT), Handler)
    with server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield asked
        finally:
            server.shutdown()


def test_one_click_fetches_another_system_for_all_members_of_a_locked_farm(
    make_studio: Callable[..., Studio], tmp_path: Path
) -> None:
    studio = make_studio(3)
    anna, bert, visitor = studio.machines
    files = pinned_files(install_as_pipx_does(tmp_path / "pipx"))
    url = f"http://127.0.0.1:{INDEX_PORT}"
    anna.environ = {"PIP_INDEX_URL": f"{url}/simple", "CONDA_CHANNEL_ALIAS": url}
    pipx_node(anna, tmp_path / "pipx")
    bert.start()
    studio.wait_one_farm([anna, bert])

    def page(node: Machine) -> str:
        return visit(studio, visitor, node, "/get")[1].decode().partition("Other systems")[0]

    def refusal() -> str:
        answer = anna.ask("POST", FETCH, within_s=200)
        assert answer.status == 409
        return json.loads(answer.body)["message"]

    assert "has Internet" in refusal()
    with index_on(studio, anna, files) as asked:
        assert FETCH in page(anna)
        anna.run("lock", "--yes")
        assert FETCH not in page(anna)
        assert visit(studio, visitor, anna, FETCH, "POST")[0] == 401
        assert visit(studio, visitor, anna, "/get/windows-x64")[0] == 404
        assert asked == []
        for path in ("/conda-forge/win-64/python.conda", "/click-1-cp314-cp314-win_amd64.whl"):
            files[path] += b"changed"
            assert f"{path.rpartition('/')[2]} has arrived with another hash" in refusal()
            files[path] = files[path].removesuffix(b"changed")
        assert "x64-addon.zip" not in page(anna)
        assert anna.ask("POST", FETCH, within_s=200).status == 204

    anna.kill()
    pipx_node(anna, tmp_path / "pipx")
    (link,) = studio.wait(lambda: re.findall(r'"(\S+64-addon.zip)"', page(bert)), "bert offers it")
    studio.wait_one_farm([anna, bert])
    assert anna.address not in page(bert)
    status, content = visit(studio, visitor, bert, link)
    assert status == 200
    addon = zipfile.ZipFile(io.BytesIO(content))
    origin = json.loads(addon.read("flamenco_p2p_addon/core/origin.json"))
    assert origin["url"] == f"http://{bert.address}:{PORT}"
    (name,) = (one for one in addon.namelist() if one.endswith("-windows-x64.zip"))
    python = zipfile.Path(io.BytesIO(addon.read(name)), "flamenco-p2p/python/")
    assert (python / "packages/click/core.py").read_text() == "cp314-cp314-win_amd64"
    for path in ("python.exe", "DLLs/ffi.dll", "packages/flamenco_p2p/cli/__init__.py"):
        assert (python / path).is_file()
    assert not (python / "Lib/test/a.py").is_file()
