"""Rules for the source tree that `lint-imports` cannot express."""

import re
from graphlib import TopologicalSorter
from pathlib import Path

import grimp
import pytest

LAYERS = (
    "farm rules wire raft records routes",
    "bundled_files clock system config data_folder distribution event_bus presence autostart "
    "store compiler files client _version executables updates",
    "manager cluster worker submit transfers state applicant",
    "api integrations library",
    "node cli commands plan supervisor hand_over",
)
"""Folders, and the modules of features by their names. Their other modules are beside `api`."""


@pytest.fixture(scope="module")
def imports():
    graph = grimp.build_graph("flamenco_p2p", cache_dir=None)
    modules = graph.modules - {"flamenco_p2p", "flamenco_p2p.features"}
    return {one: graph.find_modules_directly_imported_by(one) & modules for one in modules}


def layer_of(module):
    parts = module.split(".")
    name = parts[-1] if parts[1] == "features" else parts[1]
    return next((n for n, names in enumerate(LAYERS) if name in names.split()), 3)


def test_no_imports_form_a_circle(imports):
    assert len([*TopologicalSorter(imports).static_order()]) == len(imports) > 100


def test_features_keep_to_the_layers_of_the_core(imports):
    pairs = [(module, other) for module, others in imports.items() for other in others]
    assert [pair for pair in pairs if layer_of(pair[0]) < layer_of(pair[1])] == []


def test_design_documents_name_modules_that_exist():
    root = Path(__file__).parents[2]
    package = root / "src/flamenco_p2p"
    folders = "|".join(one.name for one in package.iterdir() if one.is_dir())
    missing = [
        (document.parent.name, path)
        for document in (root / "ARCHITECTURE.md", *package.rglob("README.md"))
        for path in re.findall(rf"`((?:{folders})/[\w/-]+)", document.read_text("utf-8"))
        if not any(
            (base / (path + suffix)).exists()
            for base in (package, document.parent)
            for suffix in ("", ".py", ".js", ".md", ".sql")
        )
    ]
    assert missing == []
