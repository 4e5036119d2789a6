"""Page and panel show the node's sentences to people who have no terminal.

So a text that names a command also names a control, and that control exists.
"""

import ast
import re
from pathlib import Path

import pytest

from flamenco_p2p.cli.command_list import COMMANDS

ROOT = Path(__file__).parents[3]
PACKAGE = ROOT / "src" / "flamenco_p2p"
ADDON = ROOT / "blender_addon"

COMMAND = re.compile(
    rf"[`“]flamenco-p2p[`”]|flamenco-p2p (?:--|(?:{'|'.join(COMMANDS)})\b)"
    r"|(?<!\()--join\b|[Ii]n a terminal"
)
QUOTED = re.compile(r"“([^”{]+)”|<strong>([^<$]+)</strong>")

FOR_TERMINALS = {
    "only commands and scripts print it": (
        "cli/", "library/", "client/errors.py", "features/*/commands.py",
        "files/blend_file.py", "submit/preflight.py", "autostart/",
    ),
    "it answers a request that neither page nor panel sends": (
        "features/hooks/handlers.py", "features/provider/manager.py: Choose one of",
        "api/access.py: on the machine itself", "rules/settings/farm_settings.py",
    ),
    "it is about a node or a provider that was set up in a terminal": (
        "features/provider/rules.py: No farm was found", "web/pages/settings/sections.js",
    ),
    "it is the way for servers and scripts, beside the one with buttons": (
        "api/pages/install_steps.py", "web/pages/start.js",
    ),
    "it follows where the button that opens the firewall is missing or has failed": (
        "rules/firewalls/remedies.py",
    ),
}  # fmt: skip


def python_texts(path):
    """Yield the texts of a module that people may be shown: no docstrings, and no log lines."""
    tree, hidden = ast.parse(path.read_text("utf-8")), set()
    for node in ast.walk(tree):  # from the outside in
        is_log = isinstance(node, ast.Call) and ast.unparse(node.func).startswith("log.")
        if is_log or (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
            hidden.update(ast.walk(node))
        elif node not in hidden and isinstance(node, ast.JoinedStr):
            hidden.update(ast.walk(node))
            yield "".join(p.value if isinstance(p, ast.Constant) else "{}" for p in node.values)
        elif node not in hidden and isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value


def texts_of(path):
    source = path.read_text("utf-8")
    if path.suffix == ".js":
        return re.split(r"</p>|</pre>|;\n", source)
    return python_texts(path) if COMMAND.search(re.sub(r'"\s+f?"', "", source)) else ()


def is_sentence(text):
    """Other texts are arguments of a program, or parts that an API's error fills in."""
    return " " in text and not re.fullmatch(r"`[^`]*`", text)


@pytest.fixture(scope="module")
def controls():
    """The source of everything that draws a control, without the words that only name one."""
    paths = (*(PACKAGE / "web").rglob("*.js"), *(ADDON / "ui").glob("*.py"))
    paths += (PACKAGE / "rules/jobs/job_views.py", PACKAGE / "rules/jobs/repairs.py")
    return QUOTED.sub("", "\n".join(path.read_text("utf-8") for path in paths))


def lacks_control(text, controls):
    labels = [one or other for one, other in QUOTED.findall(text)]
    is_drawn = (re.search(rf"""['">] ?{re.escape(one)} ?['"<$]""", controls) for one in labels)
    return is_sentence(text) and bool(COMMAND.search(text)) and not any(is_drawn)


def applies(exception, name, text):
    place, _, words = exception.partition(": ")
    return (name.startswith(place) or Path(name).match(place)) and words in text


def test_no_text_for_page_or_panel_names_only_a_command(controls):
    paths = {path.relative_to(ROOT).as_posix(): path for path in ADDON.rglob("*.py")}
    for path in (*PACKAGE.rglob("*.py"), *(PACKAGE / "web").rglob("*.js")):
        paths[path.relative_to(PACKAGE).as_posix()] = path
    found = [
        (name, text)
        for name, path in paths.items()
        for text in texts_of(path)
        if lacks_control(text, controls)
    ]
    exceptions = [one for some in FOR_TERMINALS.values() for one in some]
    wrong = [one for one in found if not any(applies(each, *one) for each in exceptions)]
    assert not wrong, "\n".join(f"{name}: {text}" for name, text in wrong)
    assert [each for each in exceptions if not any(applies(each, *one) for one in found)] == []


@pytest.mark.parametrize(
    ("text", "is_refused"),
    [
        ("Run `flamenco-p2p doctor` there.", True),
        ("Press “Heal” or run `flamenco-p2p doctor`.", True),
        ("Name it with --join HOST.", True),
        ("Press “Run diagnostics”, or run `flamenco-p2p doctor`.", False),
        ("Start flamenco-p2p there.", False),
    ],
)
def test_a_command_needs_a_control_that_exists(controls, text, is_refused):
    assert lacks_control(text, controls) is is_refused
