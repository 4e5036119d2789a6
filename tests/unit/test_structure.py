"""Rules for the source tree that `lint-imports` cannot express."""

import re
import tomllib
from graphlib import TopologicalSorter
from pathlib import Path

import grimp

ROOT = Path(__file__).parents[2]


def test_no_imports_form_a_circle():
    graph = grimp.build_graph("flamenco_p2p", cache_dir=None)
    modules = graph.modules - {"flamenco_p2p"}
    imports = {one: graph.find_modules_directly_imported_by(one) & modules for one in modules}
    assert len([*TopologicalSorter(imports).static_order()]) == len(imports) > 100


def test_the_architecture_shows_the_layers_that_are_checked():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    [checked] = [one for one in project["tool"]["importlinter"]["contracts"] if "layers" in one]
    table = (ROOT / "ARCHITECTURE.md").read_text("utf-8").partition("| Layer |")[2]
    shown = []
    for row in table.partition("\n\n")[0].splitlines()[2:]:
        _, number, folders, *_ = row.split("|")
        if number.strip():
            shown.append([])
        shown[-1] += re.findall(r"`(\w+)`", folders)
    assert [" | ".join(layer) for layer in shown] == checked["layers"]


def test_design_documents_name_modules_that_exist():
    package = ROOT / "src/flamenco_p2p"
    folders = "|".join(one.name for one in package.iterdir() if one.is_dir())
    missing = [
        (document.parent.name, path)
        for document in (ROOT / "ARCHITECTURE.md", *package.rglob("README.md"))
        for path in re.findall(rf"`((?:{folders})/[\w/-]+)", document.read_text("utf-8"))
        if not any(
            (base / (path + suffix)).exists()
            for base in (package, document.parent)
            for suffix in ("", ".py", ".js", ".md", ".sql")
        )
    ]
    assert missing == []


def test_only_the_loader_is_loaded_by_its_path():
    by_path = re.compile(r'run_path|spec_from_file|SourceFileLoader|"(-P|--python)", str\(')
    found = {
        path.relative_to(ROOT).as_posix()
        for folder in ("src", "blender_addon")
        for path in (ROOT / folder).rglob("*.py")
        if by_path.search(path.read_text("utf-8"))
    }
    assert found == {
        "src/flamenco_p2p/in_blender/loader.py",
        "src/flamenco_p2p/in_blender/embedded_blender.py",
    }
