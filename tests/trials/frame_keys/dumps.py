"""What the dump of a key's inputs says of an edit. Each case checks by itself."""

from contextlib import contextmanager

import bpy

from tests.trials.frame_keys import stage
from tests.trials.frame_keys.stage import animate, assign, cube, dumped_key, of_farm, shade


@contextmanager
def _only_changes(*starts):
    """Require that an edit changes or adds exactly the lines with these starts."""
    before = dumped_key(2)[1]
    yield
    changed = [line for line in dumped_key(2)[1] if line not in before]
    assert len(changed) == len(starts), changed
    assert all(map(str.startswith, changed, starts)), changed


def a_moved_object_has_another_location(_):
    with _only_changes('Object "cube" > location = (1, 0, 0.25)'):
        cube().location = 1, 0, 0.25


def a_moved_vertex_changes_the_shape_and_only_minor_lines_besides(_):
    def major_lines():
        with of_farm("keys.dump").dumping(lines := []):
            stage.key(2)
        return {line for line in lines[:-1] if not line.is_minor}

    before = major_lines()
    cube().data.vertices[0].co.x = 3
    cube().data.update()
    places = {line.place[-1] for line in major_lines() - before}
    assert places == {"shape" if bpy.app.version >= (3, 5) else "co"}, places


def an_input_of_a_node_has_its_value(_):
    node = assign(shade(cube(), "BsdfDiffuse"), name="paint")
    start = 'Material "BsdfDiffuse" > node "paint" > input "Roughness" > default_value'
    with _only_changes(f"{start} = 0.3"):
        node.inputs["Roughness"].default_value = 0.3


def a_file_is_a_digest(_):
    shade(cube(), "TexImage", image=bpy.data.images.load(stage.save_image("wall.png", 0.5)))
    with _only_changes('Image "wall.png" > file = <'):
        stage.save_image("wall.png", 0.9)


def the_seed_and_the_storage_have_lines(scene):
    with _only_changes("Scene > channels_depth_compression = ", "Scene > seed = (7)"):
        scene.cycles.seed, scene.render.image_settings.compression = 7, 90


def motion_blur_adds_lines_only_for_what_moves(scene):
    scene.render.use_motion_blur = True
    animate(cube(), "location", {2: (0, 0, 0), 3: (0, 0, 0)})
    with _only_changes('Object "cube" > location [motion step 2] = '):
        animate(cube(), "location", {3: (9, 0, 0)})


def a_new_object_changes_no_line_of_the_others(scene):
    before = dumped_key(2)[1]
    stage.add_cube("box")
    scene.collection.objects.unlink(cube())
    scene.collection.objects.link(cube())
    assert set(before) < set(dumped_key(2)[1])


def a_new_reader_shows_by_its_name(_):
    def _add_secret_glow(reading, _light):
        reading.add(0.5, "warm")

    readers = of_farm("keys.readers").READERS
    with _only_changes('Light "sun" > secret glow = (0.5, "warm")'):
        readers["SunLight"] = _add_secret_glow
    del readers["SunLight"]


def any_name_stays_on_one_line(_):
    cube().name = 'a "ü"\nb'
    assert any(line.startswith(r'Object "a \"ü\"\nb" > ') for line in dumped_key(2)[1])
