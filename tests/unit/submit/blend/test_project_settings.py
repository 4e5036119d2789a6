"""Finding the files that a Blender project's settings name."""

from pathlib import Path

import pytest

from flamenco_p2p.submit.blend.paths import project_settings_files

pytestmark = pytest.mark.on_windows


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / ".blender_project").mkdir()
    for table in ("luts/film.cube", "icc/screen.icc"):
        (tmp_path / "colour" / table).parent.mkdir(parents=True)
        (tmp_path / "colour" / table).touch()
    return tmp_path


def named(project: Path, settings: str) -> set[str]:
    (project / ".blender_project/project.toml").write_text(settings)
    paths = project_settings_files(project.as_posix())
    return {Path(path).relative_to(project).as_posix() for path in paths}


@pytest.mark.parametrize("folders", ['"luts:icc"', "\n  - luts\n  - icc", "[luts, ../colour/icc]"])
def test_a_color_configuration_is_found_with_its_tables(project: Path, folders: str) -> None:
    uses = "a: !<FileTransform> {src: film.cube}\nb: !<FileTransform> {src: screen.icc}\n"
    (project / "colour/config.ocio").write_text(f"search_path: {folders}\n{uses}")
    settings = 'schema_version = 1\nocio_config = "{project_root}/colour/config.ocio"\n'
    expected = {
        ".blender_project/project.toml",
        "colour/config.ocio",
    }
    assert named(project, settings) == expected | {"colour/luts/film.cube", "colour/icc/screen.icc"}


@pytest.mark.parametrize("name", ["ACES_2_0_STUDIO", "ocio://default"])
def test_a_color_configuration_of_blender_is_not_a_file(project: Path, name: str) -> None:
    assert named(project, f'ocio_config = "{name}"') == {".blender_project/project.toml"}


def test_unreadable_settings_name_no_files(project: Path) -> None:
    assert named(project, "ocio_config = ") == set()
