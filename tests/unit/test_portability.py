"""Code that works on Linux and under Wine, but not on every Windows or Mac, and that mypy accepts.

Branches that a test of `sys.platform` or `os.name` keeps from Windows are exempt.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

BINARY = "without O_BINARY, Windows changes line ends and cuts off a last byte 0x1A"
ENCODING = "name the encoding: the default of Windows is not UTF-8"
TIME_CODE = "not every system's strftime has this code"
MOUNT = "Path.is_mount raises on Windows before Python 3.12; use disk.is_mounted"
KILL = "on Windows, signal 0 is Ctrl+C; use psutil.pid_exists"
ARGUMENT = "Windows does not support this argument"
EVENT_LOOP = "the event loop of Windows lacks this"
FORK = "Windows cannot fork, and macOS not safely"
MODE = "on Windows, 0o700 may lock out the user; use disk.PRIVATE_FOLDER_MODE"
FOLDER = "use tempfile or os.devnull"

_POSIX_ARGUMENTS = {"preexec_fn", "pass_fds", "dir_fd", "src_dir_fd", "dst_dir_fd", "reuse_port"}
_POSIX_LOOP = {"add_signal_handler", "add_reader", "add_writer", "create_unix_server"}
_BYTES_BY_DEFAULT = {"TemporaryFile", "NamedTemporaryFile", "SpooledTemporaryFile"}
_WITH_ENCODING = {  # where it is among the arguments
    "read_text": 0, "write_text": 1, "TextIOWrapper": 1, "FileHandler": 2, "RotatingFileHandler": 4,
}  # fmt: skip
_SYSTEM_TEST = re.compile(r"(sys\.platform|os\.name) ([=!])= '(\w+)'")


def faults(source: str) -> list[tuple[int, str]]:
    """Return the lines of a module that are not portable, each with the reason."""
    nodes = list(_reached_on_windows(ast.parse(source)))
    return [(node.lineno, why) for node in nodes for why in _faults_of(node)]


def _value_on_windows(test: ast.expr) -> bool | None:
    if isinstance(test, ast.BoolOp):
        decisive = isinstance(test.op, ast.Or)
        return decisive if decisive in map(_value_on_windows, test.values) else None
    if isinstance(test, ast.Compare) and (found := _SYSTEM_TEST.fullmatch(ast.unparse(test))):
        return (found[3] in ("win32", "nt")) == (found[2] == "=")
    return None


def _reached_on_windows(module: ast.Module) -> Iterator[ast.AST]:
    blocks: list[list] = [module.body]
    while blocks:
        for node in (one for one in blocks.pop() if isinstance(one, ast.AST)):
            yield node
            if isinstance(node, ast.If) and (value := _value_on_windows(node.test)) is not None:
                blocks.append(taken := node.body if value else node.orelse)
                if taken and isinstance(taken[-1], ast.Return | ast.Raise):
                    break
            elif not isinstance(node, ast.Name | ast.Constant):
                fields = (getattr(node, name) for name in node._fields)
                blocks += (one if isinstance(one, list) else [one] for one in fields if one)


def _faults_of(node: ast.AST) -> Iterator[str]:
    match node:
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name)):
            yield from _faults_of_call(node, name)
        case ast.Attribute(attr="is_mount"):
            yield MOUNT
        case ast.Attribute(attr=name) if name in _POSIX_LOOP:
            yield EVENT_LOOP
        case ast.FormattedValue(format_spec=ast.JoinedStr(values=parts)) if _has_posix_code(parts):
            yield TIME_CODE


def _faults_of_call(call: ast.Call, name: str) -> Iterator[str]:
    keywords = {one.arg: one.value for one in call.keywords}
    first = next(iter(_texts(call.args[:1])), "")
    is_of_os = getattr(getattr(call.func, "value", None), "id", "") == "os"
    if is_of_os and name == "open":
        if not re.search(r"O_BINARY|os\.devnull", ast.unparse(call)):
            yield BINARY
    elif "encoding" not in keywords and _uses_text(call, name, keywords):
        yield ENCODING
    if name in ("mkdir", "makedirs") and re.search(rf"\b{0o700}\b", ast.unparse(call)):
        yield MODE
    if name == "strftime" and _has_posix_code(call.args):
        yield TIME_CODE
    if is_of_os and name == "kill" and ast.unparse(call.args[1]) == "0":
        yield KILL
    if _POSIX_ARGUMENTS & keywords.keys() or (
        name in ("chmod", "utime") and "follow_symlinks" in keywords
    ):
        yield ARGUMENT
    if name in ("get_context", "set_start_method") and first.startswith("fork"):
        yield FORK
    if name in ("Path", "open") and re.match(r"/(tmp|dev/null)\b(?!/\.X11)", first):
        yield FOLDER


def _uses_text(call: ast.Call, name: str, keywords: dict[str | None, ast.expr]) -> bool:
    if name in _WITH_ENCODING:
        return len(call.args) <= _WITH_ENCODING[name]
    if name in ("open", "fdopen", *_BYTES_BY_DEFAULT):
        has_path = name == "fdopen" or (name == "open" and isinstance(call.func, ast.Name))
        if mode := keywords.get("mode") or next(iter(call.args[has_path:]), None):
            return any(re.fullmatch("[rwxat+]+", text) for text in _texts([mode]))
        # Many objects have a method `open`; those of paths are recognised by their names.
        return has_path or bool(re.search(r"(?i)(path|file|\))\.open$", ast.unparse(call.func)))
    flags = (keywords.get(key) for key in ("text", "universal_newlines"))
    return name in ("getoutput", "getstatusoutput", "popen") or any(
        isinstance(flag, ast.Constant) and flag.value is True for flag in flags
    )


def _texts(nodes: list[ast.expr]) -> list[str]:
    return [str(node.value) for node in nodes if isinstance(node, ast.Constant)]


def _has_posix_code(nodes: list[ast.expr]) -> bool:
    return any(re.search("%[-_0^#+klPs]", text.replace("%%", "")) for text in _texts(nodes))


def test_the_program_and_the_add_on_are_portable() -> None:
    files = [path for folder in ("src", "blender_addon") for path in (ROOT / folder).rglob("*.py")]
    assert len(files) > 100
    found = [
        f"{path.relative_to(ROOT)}:{line}: {why}"
        for path in files
        if "vendor" not in path.parts
        for line, why in faults(path.read_text(encoding="utf-8"))
    ]
    assert not found, "\n".join(found)


@pytest.mark.parametrize(
    ("why", "wrong", "right"),
    [
        (BINARY, "os.open(p, os.O_RDWR)", "os.open(p, os.O_RDWR | O_BINARY)"),
        (MOUNT, "filter(Path.is_mount, paths)", "filter(is_mounted, paths)"),
        (ENCODING, "open(p)", "open(p, 'rb')"),
        (ENCODING, "p.open(mode='a')", "p.open('a', encoding='utf-8')"),
        (ENCODING, "path.open()", "connection.open()"),
        (ENCODING, "os.fdopen(1, 'w')", "os.fdopen(1, 'wb')"),
        (ENCODING, "p.read_text()", "p.read_text('utf-8')"),
        (ENCODING, "p.write_text(t)", "p.write_text(t, encoding='utf-8')"),
        (ENCODING, "NamedTemporaryFile('w')", "NamedTemporaryFile()"),
        (ENCODING, "logging.FileHandler(p)", "logging.FileHandler(p, encoding='utf-8')"),
        (ENCODING, "run(c, text=True)", "run(c, text=True, encoding='oem')"),
        (TIME_CODE, "t.strftime('%-d')", "t.strftime('%d%%s')"),
        (TIME_CODE, "f'{t:%l}'", "f'{t:%H} {share:.0%}'"),
        (KILL, "os.kill(pid, 0)", "os.kill(pid, signal.SIGTERM)"),
        (ARGUMENT, "Popen(c, pass_fds=[3])", "Popen(c)"),
        (ARGUMENT, "os.utime(p, follow_symlinks=False)", "os.stat(p, follow_symlinks=False)"),
        (EVENT_LOOP, "loop.add_reader(f, g)", "if os.name != 'nt': loop.add_reader(f, g)"),
        (MODE, "p.mkdir(mode=0o700)", "p.mkdir(mode=PRIVATE_FOLDER_MODE)"),
        (FORK, "get_context('fork')", "get_context('spawn')"),
        (FOLDER, "Path('/tmp/x')", "Path(tempfile.gettempdir())"),
        (MOUNT, "if os.name != 'nt': return\np.is_mount", "if os.name == 'nt': return\np.is_mount"),
    ],
)
def test_each_rule_finds_its_fault_and_accepts_the_remedy(why: str, wrong: str, right: str) -> None:
    assert [one for _, one in faults(wrong)] == [why]
    assert not faults(right)
