"""Write the page `/get`, which tells a visitor how to add their machine to the farm."""

import re
import shlex
from collections.abc import Mapping
from html import escape
from typing import Final, NamedTuple

from flamenco_p2p import routes
from flamenco_p2p.api.request_context import DOWNLOADS_PATH
from flamenco_p2p.distribution.archives import addon_name

TITLE: Final = "Add this machine to the farm"
_IN_BLENDER: Final = (
    "Drag the file into Blender, and click <b>OK</b>. Or choose it in <b>Preferences &gt; Add-ons "
    "&gt; Install from Disk</b>. Do not unpack it.",
    "Click <b>Render Farm</b> in Blender's status bar, then <b>Add This Machine to the Farm</b>.",
)
_ONLY_SUBMITTING: Final = (
    '<p>To only send scenes to the farm, drag <a href="/flamenco-addon.zip" download>the add-on '
    "without the program</a> from your downloads into Blender. {first_step}</p>"
)
_KEEP: Final = (
    "Download the file. If the browser calls it an <i>insecure download</i>, choose <b>Keep</b>: "
    "it says so of programs from any address without HTTPS."
)
_SMART_SCREEN: Final = (
    "If <i>Windows protected your PC</i> appears, click <b>More info</b>, then <b>Run anyway</b>: "
    "Windows says so of programs that it does not know. With <i>Smart App Control</i>, it runs "
    "only signed ones, so switch that off."
)
_LOCAL_NETWORK: Final = (
    "If macOS asks about your <i>local network</i>, click <b>Allow</b>. If it refuses without "
    "asking, this Mac's page says so, with a button that opens the settings."
)
_SAFARI: Final = (
    "Safari unpacks zip files, so there right-click the download, and choose <b>Download Linked "
    "File</b>."
)
_FIREWALL: Final = "If Windows asks about <i>Python</i>, allow public and private networks."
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
        _FIREWALL,
    ),
    "-macos-arm64.zip": (
        _KEEP,
        "Unpack it, and drag <i>Render Farm</i> into <b>Applications</b>.",
        "Open it there. If macOS says <i>Apple could not verify</i> it, or that its developer is "
        "unknown, click <b>Done</b>. Then open <b>System Settings &gt; Privacy &amp; Security</b>, "
        "scroll down, and click <b>Open Anyway</b>.",
        "If macOS calls it <i>damaged</i> instead, run this in Terminal and open it again: "
        "<code>xattr -dr com.apple.quarantine '/Applications/Render Farm.app'</code>",
        _LOCAL_NETWORK,
    ),
    "-linux-x86_64": (_KEEP, "In a terminal, in the file's folder: <code>sh {name} --open</code>"),
}
"""The steps to install each kind of installer. The keys are the endings of the files' names."""

_SHELL_LINE: Final = (
    'python3 -m venv ~/.flamenco-p2p && ~/.flamenco-p2p/bin/pip install -q "{package}" && '
    "~/.flamenco-p2p/bin/flamenco-p2p --open"
)
_POWERSHELL_LINE: Final = (
    'py -m venv "$HOME\\.flamenco-p2p"; & "$HOME\\.flamenco-p2p\\Scripts\\pip" install -q '
    '"{package}"; & "$HOME\\.flamenco-p2p\\Scripts\\flamenco-p2p" --open'
)


class Offer(NamedTuple):
    """What the page `/get` can offer to one visitor."""

    url: str  # The address of the node that serves the page.
    # Maps a system, such as "linux-x86_64", to the file name of this program's download for it.
    downloads: Mapping[str, str]
    installers: Mapping[str, str]  # Maps each installer's file name to its link.
    wheel: str | None  # The file name of the Python package, or None if there is no package.
    # True if the visitor may make the node fetch a missing download from the Internet.
    may_fetch: bool
    is_locked: bool
    is_closed: bool = False  # True if the farm does not trust the visitor's network.


class _System(NamedTuple):
    title: str
    last_step: str  # The page shows this step after those that are done in Blender.
    terminal: str  # The system's name for its command window, such as "PowerShell".
    # The command that installs on a server. `{sh}` and `{ps1}` stand for the URLs of the scripts.
    server_line: str
    python_line: str
    other_machines: str  # These kinds of machines can only use the Python package.
    hint: str  # This advice is shown with `python_line`.
    first_step: str = ""  # The page shows this step before those that are done in Blender.


_LINUX: Final = _System(
    "Linux", "", "a terminal", "u={sh}; (curl -fsS $u || wget -qO- $u) | sh", _SHELL_LINE,
    "older systems and ARM", "Debian and Ubuntu need the package python3-venv.",
)  # fmt: skip
_SYSTEMS: Final = {
    "windows-x64": _System(
        "Windows", _FIREWALL, "PowerShell",
        "irm {ps1} | iex", _POWERSHELL_LINE,
        "Windows on ARM", "On ARM, use Windows 11 and the Python for x64.",
    ),
    "macos-arm64": _System(
        "Mac", _LOCAL_NETWORK, "Terminal",
        "", _SHELL_LINE,
        "Intel Macs", "Intel Macs need <code>xcode-select --install</code> first.", _SAFARI,
    ),
    "linux-x86_64": _LINUX,
}  # fmt: skip


def render_steps(offer: Offer, browser: str) -> str:
    """Return the page's HTML. `browser` is the `User-Agent`, and its system is shown first."""
    systems = {
        key: _LINUX._replace(title=f"Linux {escape(key.partition('-')[2])}")
        for key in offer.downloads
        if key.startswith("linux-") and key not in _SYSTEMS
    } | _SYSTEMS
    own = next((key for key, one in systems.items() if one.title in browser), "linux-x86_64")
    others = "".join(
        f'<details id="{escape(key)}"><summary>{system.title}</summary>'
        f"{_render(key, system, offer)}</details>"
        for key, system in systems.items()
        if key != own
    )
    then = "asks to join: let it in on the farm's page" if offer.is_locked else "joins this farm"
    if offer.is_closed:
        then += ", once you press <b>Trust This Network</b> in the farm's Settings"
    return (
        f'<h1>{TITLE}</h1><p class="dim">All it needs is Blender. It then {then}.</p>'
        f"{_render(own, systems[own], offer)}<h2>Other systems</h2>{others}"
    )


def _render(key: str, system: _System, offer: Offer) -> str:
    if (name := offer.downloads.get(key)) is None:
        html = f"<p>This farm does not have the program for {system.title} yet.</p>"
        html += _fetch_button(key, offer, "primary")
        html += _ONLY_SUBMITTING.format(first_step=system.first_step)
    else:
        link = escape(f"{DOWNLOADS_PATH}/{addon_name(name)}")
        html = (
            f'<p><a class="button primary" href="{link}" download>Download the add-on for '
            f'{system.title}</a></p><p class="dim small">It can take a minute to begin. If the '
            "browser calls it <i>insecure</i>, choose <b>Keep</b>.</p>"
            f"{_list((system.first_step, *_IN_BLENDER, system.last_step))}"
        )
        if system.server_line:
            page = f"{offer.url}{DOWNLOADS_PATH}"
            line = system.server_line.format(sh=shlex.quote(f"{page}.sh"), ps1=f"{page}.ps1")
            html += f"<p>On a server without a screen, paste this into {system.terminal}:</p>"
            html += _to_paste(line)
    summary = f"Other ways, also for {system.other_machines}"
    return f"{html}<details><summary>{summary}</summary>{_other_ways(key, system, offer)}</details>"


def _fetch_button(key: str, offer: Offer, style: str = "") -> str:
    if not offer.may_fetch:
        return "<p>Whoever may change the farm can fetch it on this page.</p>"
    return (
        f'<p><button class="{style}" data-fetch="{routes.FETCH_DOWNLOAD.url(key)}">Fetch it from '
        'the Internet</button></p><p class="dim" role="status">The node at this address downloads '
        "up to 70 MB from PyPI and conda-forge, once for all machines.</p>"
    )


def _other_ways(key: str, system: _System, offer: Offer) -> str:
    """Return HTML with a system's newest installer, and the command for the Python package."""
    html = ""
    if names := [name for name in offer.installers if f"-{key}" in name]:
        name = max(names, key=lambda one: (_version_in(one), one.endswith(".exe")))
        steps = next((steps for end, steps in _STEPS.items() if name.endswith(end)), ())
        html = f'<p><a href="{escape(offer.installers[name])}" download>{escape(name)}</a></p>'
        html += _list(tuple(step.format(name=escape(name)) for step in steps))
    if offer.wheel is not None:
        wheel_url = f"{offer.url}{DOWNLOADS_PATH}/{offer.wheel}"
        html += (
            f"<p>{'Or, with' if html else 'With'} Python 3.14 or newer, paste this line into "
            f'{system.terminal}. It takes <a href="{escape(wheel_url)}" download>the program</a> '
            f"from this farm, and its libraries from the Internet. {system.hint}</p>"
        )
        html += _to_paste(
            system.python_line.format(package=f"flamenco-p2p[embedded] @ {wheel_url}")
        )
    # The farm's download may contain a Python that was copied from a new Linux, and that an old
    # Linux cannot run.
    if system is _LINUX and key in offer.downloads:
        html += "<p>If the program does not start on an older Linux, there is one that does.</p>"
        html += _fetch_button(key, offer)
    return html


def _list(steps: tuple[str, ...]) -> str:
    return f"<ol>{''.join(f'<li>{step}</li>' for step in steps if step)}</ol>"


def _to_paste(line: str) -> str:
    return (
        f'<div class="to-paste"><pre><code>{escape(line)}</code></pre>'
        '<button data-copy aria-live="polite">Copy</button></div>'
    )


def _version_in(name: str) -> tuple[int, ...]:
    version = re.search(r"-([0-9]{1,9}(?:\.[0-9]{1,9})+)-", name)
    return () if version is None else tuple(map(int, version[1].split(".")))
