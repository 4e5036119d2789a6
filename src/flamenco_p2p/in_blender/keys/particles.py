"""Read particle systems and smoke, which engines take from an object beside its geometry."""

from __future__ import annotations

from typing import Any

from .files import file_digest, number_in, path_of
from .geometry import add_weights
from .reading import Reading

# All strands follow from the keys, settings, weights and forces, which count in full. Python reads
# a strand point by point, so only a sample stands for whatever else bends them.
_SAMPLED_STRANDS = 500


def add_particles(reading: Reading, obj: Any) -> None:
    """Add an object's hair, and the values that shaders read. Instances count by themselves."""
    for modifier in obj.modifiers:
        if modifier.type != "PARTICLE_SYSTEM" or not modifier.show_render:
            continue
        system = modifier.particle_system
        reading.add_struct(system)
        if reading.walk.survey.reads_particles:
            reading.is_lasting = False
            reading.add_columns(system.particles, "birth_time", "lifetime", "size", "location")
            reading.add_columns(system.particles, "rotation", "velocity", "angular_velocity")
        if system.settings.type == "HAIR":
            _add_forces(reading)
            # With Persistent Data, uncombed hair grows in the first frame instead of each.
            reading.add(system.is_edited or reading.walk.graph.scene.render.use_persistent_data)
        if system.settings.render_type == "PATH":
            _add_strands(reading, obj, system)


def _add_strands(reading: Reading, obj: Any, system: Any) -> None:
    groups = {getattr(system, name) for name in dir(system) if name.startswith("vertex_group_")}
    add_weights(reading, obj, obj.data, groups)
    for particle in system.particles:
        reading.add_columns(particle.hair_keys, "co_local")
    count = len(system.particles) + len(system.child_particles)
    reading.add(count)
    steps = range(2**system.settings.render_step + 1)
    point = system.co_hair
    for strand in range(0, count, 1 + count // _SAMPLED_STRANDS):
        reading.add([point(obj, particle_no=strand, step=step)[:] for step in steps])


def _add_forces(reading: Reading) -> None:
    """Add the force fields, in which Cycles grows uncombed hair anew for each frame."""
    forces = (obj for obj in reading.walk.survey.objects if obj.field and obj.field.type != "NONE")
    for obj in sorted(forces, key=lambda one: one.name):
        evaluated = obj.evaluated_get(reading.walk.graph)
        if evaluated.is_evaluated:
            reading.is_lasting = False
            reading.add(evaluated.matrix_world)
            reading.add_struct(evaluated.field)
            if evaluated.field.noise:
                reading.add_frame_number(f"the noise of the force field “{obj.name}”")


def add_smoke(reading: Reading, domain: Any) -> None:
    """Add baked smoke by the files that Blender may load for this frame."""
    reading.add_frame_number(f"the smoke of “{domain.id_data.name}”")
    reading.add_struct(domain)
    frames = reading.present_frames()
    numbers = {*frames, *(frame - domain.cache_frame_offset for frame in frames)}
    numbers |= {min(max(one, domain.cache_frame_start), domain.cache_frame_end) for one in numbers}
    wanted = set(map(abs, numbers))
    for path in sorted(path_of(domain, domain.cache_directory).glob("*/*")):
        if number_in(path) in wanted:
            reading.add(path.name, file_digest(path))
