"""`/get`: download this program for another machine, from the machines of the farm.

A node that was installed from a download keeps that file; the page lists the files of all nodes.
Every node also offers itself as a Python package.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from html import escape
from typing import Final, NamedTuple

import msgspec
from aiohttp import hdrs, web

from flamenco_p2p.api.machines import fetch_machines
from flamenco_p2p.api.pages.farm_page import text_page
from flamenco_p2p.api.request_context import DOWNLOADS_PATH, FARM, Farm, is_stranger
from flamenco_p2p.api.streaming import FileResponse
from flamenco_p2p.distribution.archives import build_wheel, wheel_name
from flamenco_p2p.distribution.installation import setup_files
from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system.networks import url_for_others
from flamenco_p2p.wire.machines import Machines

TITLE: Final = "Render on this machine, too"
_NEXT_STEP: Final = (
    "<p>Once it runs, it finds this farm by itself and renders with it. If the farm is locked, "
    "let it in on the farm's page first.</p>"
)
_KEEP: Final = (
    "Download the file. If the browser calls it an <i>insecure download</i>, choose <b>Keep</b>: "
    "it says so of programs from any address without HTTPS."
)
_SMART_SCREEN: Final = (
    "If <i>Windows protected your PC</i> appears, click <b>More info</b>, then <b>Run anyway</b>: "
    "Windows says so of programs that it does not know. With <i>Smart App Control</i>, it runs "
    "only signed ones; use Python then."
)
_STEPS: Final = {
    "-setup.exe": (
        _KEEP,
        f"Open the file. {_SMART_SCREEN}",
        "Allow the change that Windows asks about: it lets the farm through the firewall.",
    ),
    "-windows-x64.zip": (
        _KEEP,
        "Right-click the file, and choose <b>Extract All</b>.",
        f"Open <code>Render Farm.exe</code> in the new folder. {_SMART_SCREEN}",
        "If the firewall asks, allow private networks.",
    ),
    "-macos-arm64.zip": (
        _KEEP,
        "Unpack it, and drag <i>Render Farm</i> into <b>Applications</b>.",
        "Open it there. If macOS says <i>Apple could not verify</i> it, or that its developer is "
        "unknown, click <b>Done</b>. Then open <b>System Settings &gt; Privacy &amp; Security</b>, "
        "scroll down, and click <b>Open Anyway</b>.",
        "If macOS calls it <i>damaged</i> instead, run this in Terminal and open it again: "
        "<code>xattr -dr com.apple.quarantine '/Applications/Render Farm.app'</code>",
        "When macOS asks about devices on your <i>local network</i>, click <b>Allow</b>.",
    ),
    "-linux-x86_64": (_KEEP, "In a terminal, in the file's folder: <code>sh {name} --open</code>"),
}
"""By the end of a file's name."""

_SHELL_LINE: Final = (
    'python3 -m venv ~/.flamenco-p2p && ~/.flamenco-p2p/bin/pip install -q "{package}" && '
    "~/.flamenco-p2p/bin/flamenco-p2p --open"
)
_POWERSHELL_LINE: Final = (
    'py -m venv "$HOME\\.flamenco-p2p"; & "$HOME\\.flamenco-p2p\\Scripts\\pip" install -q '
    '"{package}"; & "$HOME\\.flamenco-p2p\\Scripts\\flamenco-p2p" --open'
)


async def get_page(request: web.Request, farm: Farm) -> web.Response:
    machines = msgspec.json.decode((await fetch_machines(request)).text or "{}", type=Machines)
    nodes = () if is_stranger(request) else farm.cluster.view().nodes
    urls = {format_id(node.id): node.url or "" for node in nodes}
    urls[format_id(farm.node_id)] = ""  # relative links lead to this node
    links = {
        name: f"{urls[machine.node]}{DOWNLOADS_PATH}/{name}"
        for machine in reversed(machines.machines)
        if machine.node in urls
        for name in machine.setup_files
    }
    wheel = await asyncio.to_thread(wheel_name)
    wheel_url = None if wheel is None else f"{_own_url(request)}{DOWNLOADS_PATH}/{wheel}"
    body = render_steps(links, wheel_url, request.headers.get(hdrs.USER_AGENT, ""))
    return await text_page(request, TITLE, body)


def _own_url(request: web.Request) -> str:
    """Return the address of this node for a command that may be pasted on another machine."""
    farm = request.app[FARM]
    if request.headers.get("X-Forwarded-Proto", "").partition(",")[0].strip().lower() == "https":
        return f"https://{request.host}"
    if request.url.host in ("localhost", "127.0.0.1", "::1"):
        for node in farm.cluster.view().nodes:
            if node.id == farm.node_id and node.url:
                return url_for_others(farm.config.host, node.url)
    return str(request.url.origin())


async def serve_installer(request: web.Request) -> web.StreamResponse:
    name, headers = request.match_info["name"], {hdrs.CONTENT_DISPOSITION: "attachment"}
    if name == await asyncio.to_thread(wheel_name):
        wheel = await asyncio.to_thread(build_wheel)
        return web.Response(body=wheel, content_type="application/zip", headers=headers)
    for path in await asyncio.to_thread(setup_files):
        if path.name == name:
            return FileResponse(path, headers=headers)
    raise Unknown("This machine does not have that file.", remedy=f"See {DOWNLOADS_PATH}.")


class _System(NamedTuple):
    """`title` is also in the `User-Agent` of its browsers. `line`: installs `{package}`."""

    title: str
    terminal: str
    line: str


_SYSTEMS: Final = {
    "windows": _System("Windows", "PowerShell", _POWERSHELL_LINE),
    "macos": _System(
        "Mac", "Terminal (Intel Macs need <code>xcode-select --install</code> first)", _SHELL_LINE
    ),
    "linux": _System(
        "Linux", "a terminal (Debian and Ubuntu need the package python3-venv)", _SHELL_LINE
    ),
}
"""By the system in a file's name."""


def render_steps(links: Mapping[str, str], wheel_url: str | None, browser: str) -> str:
    """Return the page's HTML, with the browser's system first. `links`: downloads by file name."""
    own = next((key for key, system in _SYSTEMS.items() if system.title in browser), "linux")
    others = "".join(
        f"<details><summary>{system.title}</summary>{_render(key, links, wheel_url)}</details>"
        for key, system in _SYSTEMS.items()
        if key != own
    )
    return (
        f"<h1>{TITLE}</h1>{_render(own, links, wheel_url)}{_NEXT_STEP}"
        f"<h2>Other systems</h2>{others}"
    )


def _render(key: str, links: Mapping[str, str], wheel_url: str | None) -> str:
    """Return the newest download for a system, and how to install the Python package there."""
    html = ""
    if names := [name for name in links if f"-{key}-" in name]:
        name = max(names, key=lambda one: (_version_in(one), one.endswith(".exe")))
        steps = next((steps for end, steps in _STEPS.items() if name.endswith(end)), ())
        items = "".join(f"<li>{step.format(name=escape(name))}</li>" for step in steps)
        html = f'<p><a href="{escape(links[name])}" download>{escape(name)}</a></p><ol>{items}</ol>'
    if wheel_url is not None:
        system = _SYSTEMS[key]
        line = system.line.format(package=f"flamenco-p2p[embedded] @ {wheel_url}")
        html += (
            f"<p>{'Or, with' if html else 'With'} Python 3.11 or newer, paste this line into "
            f'{system.terminal}. It takes <a href="{escape(wheel_url)}" download>the program</a> '
            "from this farm, and its libraries from the Internet.</p>"
            f'<pre class="to-paste"><code>{escape(line)}</code></pre>'
        )
    if not names:
        html += (
            f"<p>No machine of this farm has an installer for {_SYSTEMS[key].title}, which needs "
            'no Python. <a href="/docs/contributing">Contributing</a> says how to build one.</p>'
        )
    return html


def _version_in(name: str) -> tuple[int, ...]:
    version = re.search(r"-([0-9]{1,9}(?:\.[0-9]{1,9})+)-", name)
    return () if version is None else tuple(map(int, version[1].split(".")))
