"""This machine's settings: their sources, and the handling of invalid values."""

import os
import tomllib
from pathlib import Path

import pytest

from flamenco_p2p.config import (
    BOUNDS,
    FILE_NAME,
    PEERS_FILE,
    SETTING_NAMES,
    TEMPLATE,
    Config,
    load_config,
    parse_host,
    secrets_withheld,
    write_template,
)
from flamenco_p2p.features.software.updates import command_for


def written(folder: Path, text: str) -> Path:
    (folder / FILE_NAME).write_text(text, encoding="utf-8")
    return folder


def test_a_node_needs_no_settings(tmp_path: Path) -> None:
    settings = load_config(tmp_path, {}, {})
    assert settings.warnings == ()
    assert settings.config == Config()
    assert settings.config.name


def test_flags_override_the_environment_and_that_the_file(tmp_path: Path) -> None:
    written(tmp_path, 'port = 1\nhost = "file"\nname = "file"')
    environ = {"FLAMENCO_P2P_PORT": "2", "FLAMENCO_P2P_HOST": "environment", "PORT": "9"}
    config = load_config(tmp_path, environ, {"port": 3, "name": None}).config
    assert (config.port, config.host, config.name) == (3, "environment", "file")


@pytest.mark.parametrize(
    ("name", "text", "value"),
    [
        ("WORKER", "no", False),
        ("WORKER", " TRUE ", True),
        ("PORT", " 81 ", 81),
        ("TASK_TYPES", f"blender{os.pathsep}misc", ("blender", "misc")),
        ("TASK_TYPES", "", ()),
        ("BLENDERS", "/a b/blender", ("/a b/blender",)),
        ("NAME", "änna", "änna"),
        ("JOIN", "anna:8081,192.168.7.3", ("anna:8081", "192.168.7.3")),
        ("DISCOVERY", "off", False),
    ],
)
def test_texts_from_the_environment_are_converted(
    tmp_path: Path, name: str, text: str, value: object
) -> None:
    settings = load_config(tmp_path, {f"FLAMENCO_P2P_{name}": text}, {})
    assert settings.warnings == ()
    assert getattr(settings.config, name.lower()) == value


@pytest.mark.parametrize(
    "line",
    [
        'port = "many"', "port = -1", "port = 65536", "port = 80.5", "port = true", "port = []",
        'port = "²"', "restart_exit_code = 256", "oom_score_adjust = -2",
        "name = 5",
        'join = ["a b"]', 'join = ["anna:x"]', 'solo = "maybe"',
        "task_types = 5", "task_types = [5]", 'blenders = {a = "b"}',
    ],
)  # fmt: skip
def test_an_invalid_value_is_ignored_with_a_warning(tmp_path: Path, line: str) -> None:
    settings = load_config(written(tmp_path, line), {}, {})
    key = line.split(" ")[0]
    (warning,) = settings.warnings
    assert key in warning
    assert "is not used" in warning
    assert getattr(settings.config, key) == getattr(Config(), key)


def test_the_warning_for_an_unknown_setting_lists_the_known_ones(tmp_path: Path) -> None:
    (warning,) = load_config(written(tmp_path, "prot = 5"), {}, {}).warnings
    assert "“prot”" in warning
    assert "port" in warning


@pytest.mark.parametrize("content", [b"port =", b"port = 1\nport = 2"])
def test_an_unreadable_file_is_ignored_with_a_warning(tmp_path: Path, content: bytes) -> None:
    (tmp_path / FILE_NAME).write_bytes(content)
    settings = load_config(tmp_path, {"FLAMENCO_P2P_PORT": "81"}, {})
    (warning,) = settings.warnings
    assert FILE_NAME in warning
    assert settings.config.port == 81


def test_a_folder_instead_of_the_file_causes_a_warning(tmp_path: Path) -> None:
    (tmp_path / FILE_NAME).mkdir()
    assert len(load_config(tmp_path, {}, {}).warnings) == 1


def test_a_file_of_a_later_format_causes_a_warning(tmp_path: Path) -> None:
    (warning,) = load_config(written(tmp_path, "format = 2\nport = 81"), {}, {}).warnings
    assert "format 2" in warning


def test_the_template_contains_every_setting_with_its_default(tmp_path: Path) -> None:
    write_template(tmp_path)
    assert (tmp_path / FILE_NAME).read_text(encoding="utf-8") == TEMPLATE
    assert load_config(tmp_path, {}, {}).warnings == ()
    shown = tomllib.loads(TEMPLATE.replace("\n# ", "\n").split("\n\n", 1)[1])
    assert {*shown} == {*SETTING_NAMES, "format"}
    settings = load_config(
        written(tmp_path, TEMPLATE.replace("\n# ", "\n").split("\n\n", 1)[1]), {}, {}
    )
    assert settings.warnings == ()
    for name in {*shown} - {"format", "name", "names", "join", "blenders", "job_types"}:
        assert getattr(settings.config, name) == getattr(Config(), name), name


def test_the_template_never_replaces_a_file(tmp_path: Path) -> None:
    written(tmp_path, "port = 5")
    write_template(tmp_path)
    assert (tmp_path / FILE_NAME).read_text(encoding="utf-8") == "port = 5"


def test_defaults_are_within_their_bounds() -> None:
    for name, (least, most) in BOUNDS.items():
        assert least <= getattr(Config(), name) <= most


@pytest.mark.parametrize(
    ("text", "host", "port"),
    [
        ("anna", "anna", 8080),
        (" anna.local:81 ", "anna.local", 81),
        ("192.168.7.3:65535", "192.168.7.3", 65535),
        ("fd00::3", "fd00::3", 8080),
        ("[fd00::3]", "fd00::3", 8080),
        ("[fd00::3]:81", "fd00::3", 81),
        ("http://anna:81/", "anna", 81),
    ],
)
def test_a_node_to_join_is_a_host_with_an_optional_port(text: str, host: str, port: int) -> None:
    assert parse_host(text) == (host, port)


@pytest.mark.parametrize(
    "text",
    [
        "", ":81", "anna:", "anna:0", "anna:65536", "anna:x", "anna:²", "a b", "http://anna/jobs",
        "[fd00::3", "[fd00::3]81", "[]:81", "anna:" + "9" * 5000,
    ],
)  # fmt: skip
def test_invalid_addresses_of_nodes_to_join_are_refused(text: str) -> None:
    with pytest.raises(ValueError, match=r"port|HOST"):
        parse_host(text)


SETTINGS = 'name = "anna-büro"\r\nport = 8195\r\nworker = false\r\n'


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
def test_the_file_may_have_any_unicode_encoding(tmp_path: Path, encoding: str) -> None:
    (tmp_path / FILE_NAME).write_bytes(SETTINGS.encode(encoding))
    settings = load_config(tmp_path, {}, {})
    config = settings.config
    assert (config.name, config.port, config.worker) == ("anna-büro", 8195, False)
    assert settings.warnings == ()


@pytest.mark.parametrize("mark", [b"", b"\xef\xbb\xbf"])
def test_a_code_page_is_refused_with_its_line_and_the_remedy(tmp_path: Path, mark: bytes) -> None:
    (tmp_path / FILE_NAME).write_bytes(mark + f"\r\n{SETTINGS}".encode("cp1252"))
    (warning,) = load_config(tmp_path, {}, {}).warnings
    assert "Line 2 is not valid UTF-8 text. Save it as UTF-8. Until then" in warning


def test_windows_paths_and_typographic_quotes_are_accepted(tmp_path: Path) -> None:
    text = 'blenders = ["C:\\blender\\b.exe", "D:\\\\new\\\\b.exe", "\\\\nas\\tools\\b.exe"]\n'
    settings = load_config(written(tmp_path, text + "name = \u201eanna\u201d"), {}, {})
    assert settings.warnings == ()
    assert settings.config.name == "anna"
    assert settings.config.blenders == (
        "C:\\blender\\b.exe",
        "D:\\new\\b.exe",
        "\\\\nas\\tools\\b.exe",
    )


@pytest.mark.parametrize(
    "content",
    [b"port = 81\nworker: false", b"\xff\xfea", b"# \x81\nport = 81", b"port = 1\nport = 2"],
)
def test_an_invalid_file_stops_rendering_and_serving_until_corrected(
    tmp_path: Path, content: bytes
) -> None:
    (tmp_path / FILE_NAME).write_bytes(content)
    settings = load_config(tmp_path, {}, {})
    config = settings.config
    assert (config.worker, config.host, config.discovery) == (False, "127.0.0.1", False)
    (warning,) = settings.warnings
    assert "line " in warning.lower()
    assert "does not render" in warning
    assert load_config(tmp_path, {}, {"host": "::1"}).config.host == "::1"
    (tmp_path / PEERS_FILE).touch()  # other nodes know this one, so it must stay reachable
    member = load_config(tmp_path, {}, {}).config
    assert (member.worker, member.host, member.discovery) == (False, Config().host, True)


@pytest.mark.parametrize("line", ['worker = "perhaps"', "wroker = false", "task_types = 5"])
def test_an_invalid_setting_that_may_forbid_rendering_stops_it(tmp_path: Path, line: str) -> None:
    settings = load_config(written(tmp_path, f"{line}\nWorker = true"), {}, {})
    assert not settings.config.worker
    assert "does not render" in settings.warnings[0]


def test_names_are_normalized_but_paths_are_not(tmp_path: Path) -> None:
    text = 'name = " anna  2 "\nfarm = " "\njob_types = "/a  b"'
    config = load_config(written(tmp_path, text), {}, {}).config
    assert (config.name, config.farm, config.job_types) == ("anna 2", Config().farm, "/a  b")


def test_settings_may_be_below_a_heading(tmp_path: Path) -> None:
    settings = load_config(written(tmp_path, "port = 81\n[node]\nworker = false"), {}, {})
    assert (settings.config.port, settings.config.worker, settings.warnings) == (81, False, ())


def test_only_the_node_and_its_next_version_get_the_code(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FLAMENCO_P2P_CODE", "7KQ2-M9XD")
    monkeypatch.setenv("FLAMENCO_P2P_MANAGER", "http://127.0.0.1:8080")
    with secrets_withheld() as environ:
        assert load_config(tmp_path, environ, {}).config.code == "7KQ2-M9XD"
        assert "FLAMENCO_P2P_CODE" not in os.environ
        assert "FLAMENCO_P2P_MANAGER" in os.environ  # it is no link
    assert command_for(tmp_path, None, [])[1]["FLAMENCO_P2P_CODE"] == "7KQ2-M9XD"
