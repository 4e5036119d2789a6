"""Finding the files that a Blender project's settings name."""

from __future__ import annotations

from pathlib import Path

import pytest

from flamenco_p2p.submit.blend.paths import project_settings_files


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / ".blender_project").mkdir()
    (tmp_path / "colour").mkdir()
    (tmp_path / "colour/config.ocio").write_text('name: "x"\nsearch_path: "luts:icc"\n')
    return tmp_path


def named(project: Path, settings: str) -> set[str]:
    (project / ".blender_project/project.toml").write_text(settings)
    paths = project_settings_files(project.as_posix())
    return {Path(path).relative_to(project).as_posix() for path in paths}


def test_a_color_configuration_is_found_with_its_tables(project: Path) -> None:
    settings = 'schema_version = 1\nocio_config = "{project_root}/colour/config.ocio"\n'
    expected = {".blender_project/project.toml", "colour/config.ocio", "colour/luts", "colour/icc"}
    assert named(project, settings) == expected


def test_a_color_configuration_of_blender_is_not_a_file(project: Path) -> None:
    assert named(project, 'ocio_config = "ACES_2_0_STUDIO"') == {".blender_project/project.toml"}


def test_unreadable_settings_name_no_files(project: Path) -> None:
    assert named(project, "ocio_config = ") == set()
