"""The zip file of Blender's add-on."""

import ast
import io
import subprocess
import sys
import tomllib
import zipfile

import pytest

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.distribution.archives import (
    FOLDER,
    addon_archive,
    addon_name,
    write_addon_with_node,
)

SOURCE = bundled_folder("blender_addon")
FILES_WITH_VERSION = ("blender_manifest.toml", "__init__.py", "core/__init__.py")


def test_old_and_new_metadata_agree_and_contain_the_programs_version(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("flamenco_p2p.distribution.archives.__version__", "0.1.2345")
    addon_archive.cache_clear()
    archive = addon_archive()
    addon_archive.cache_clear()
    assert archive.name == "flamenco_p2p-0.1.2345.zip"
    with zipfile.ZipFile(io.BytesIO(archive.content)) as zipped:
        texts = [zipped.read(f"{FOLDER}/{name}").decode() for name in FILES_WITH_VERSION]
    manifest = tomllib.loads(texts[0])
    (bl_info,) = (
        ast.literal_eval(one.value)
        for one in ast.parse(texts[1]).body
        if isinstance(one, ast.Assign)
    )
    assert manifest == archive.manifest
    assert manifest["version"] == "0.1.2345"
    assert bl_info["version"] == (0, 1, 2345)
    assert 'VERSION = "0.1.2345"' in texts[2]
    assert (manifest["name"], manifest["tagline"]) == (bl_info["name"], bl_info["description"])


def test_the_archive_has_one_folder_and_is_always_the_same() -> None:
    archive = addon_archive()
    with zipfile.ZipFile(io.BytesIO(archive.content)) as zipped:
        names = set(zipped.namelist())
    assert {f"{FOLDER}/__init__.py", f"{FOLDER}/blender_manifest.toml"} <= names
    assert {name for name in names if not name.startswith(f"{FOLDER}/program/")} == {
        f"{FOLDER}/{path.relative_to(SOURCE).as_posix()}"
        for pattern in ("*.py", "*.toml")
        for path in SOURCE.rglob(pattern)
    }
    addon_archive.cache_clear()
    assert addon_archive().content == archive.content


def test_the_addon_with_a_node_has_the_download_as_one_plain_file(tmp_path) -> None:
    (download := tmp_path / "flamenco-p2p-0.3.0-windows-x64.zip").write_bytes(b"the program")
    first, second = io.BytesIO(), tmp_path / addon_name(download.name)
    for target in (first, second):
        write_addon_with_node(download, target, "http://10.0.0.7:8080")
    assert second.name == "flamenco-p2p-0.3.0-windows-x64-addon.zip"
    assert first.getvalue() == second.read_bytes()
    plain = zipfile.ZipFile(io.BytesIO(addon_archive("", "http://10.0.0.7:8080").content))
    with zipfile.ZipFile(first) as zipped:
        assert {name: zipped.read(name) for name in zipped.namelist()} == {
            **{name: plain.read(name) for name in plain.namelist()},
            f"{FOLDER}/node/{download.name}": b"the program",
        }


def test_a_search_for_farm_finds_the_addon() -> None:
    """Blender searches names; only for extensions also what they do."""
    assert "farm" in addon_archive().manifest["name"].lower()


def test_the_core_and_the_copied_modules_import_only_the_standard_library() -> None:
    imported = set()
    with zipfile.ZipFile(io.BytesIO(addon_archive().content)) as zipped:
        names = [name for name in zipped.namelist() if "/core/" in name or "/program/" in name]
        texts = [zipped.read(name) for name in names if "/in_blender/" not in name]
    for text in texts:
        for node in ast.walk(ast.parse(text, feature_version=(3, 10))):
            if isinstance(node, ast.Import):
                imported |= {alias.name.partition(".")[0] for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and not node.level:
                imported.add(str(node.module).partition(".")[0])
    assert imported <= sys.stdlib_module_names


def test_the_core_runs_without_this_program(tmp_path) -> None:
    with zipfile.ZipFile(io.BytesIO(addon_archive().content)) as zipped:
        zipped.extractall(tmp_path)
    (tmp_path / FOLDER / "__init__.py").write_text("")  # it needs Blender
    modules = ", ".join(one.stem for one in (SOURCE / "core").glob("[a-z]*.py"))
    script = f"from {FOLDER}.core import {modules}"
    subprocess.run([sys.executable, "-S", "-E", "-c", script], cwd=tmp_path, check=True)
