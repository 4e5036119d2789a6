"""The kinds of simulations, with their names in Blender's Python and in a .blend.

`scene/simulations` finds them in the open scene, and `submit/blend/file_references` in a file.
The job type `bake_then_render.js` has to bake each of them; a test compares all three.
"""

from enum import Enum


class SimulationKind(Enum):
    """A kind of simulation that an artist can bake.

    `modifier`: the type of its modifier in Python, if it has one. `structure`: the structure of a
    .blend at which reading begins.
    """

    CLOTH = ("CLOTH", b"ClothModifierData")
    SOFT_BODY = ("SOFT_BODY", b"SoftBody_Shared")
    PARTICLES = ("PARTICLE_SYSTEM", b"ParticleSystem")  # emitters, and hair with dynamics
    DYNAMIC_PAINT = ("DYNAMIC_PAINT", b"DynamicPaintModifierData")
    FLUID = ("FLUID", b"FluidDomainSettings")
    ZONE = ("NODES", b"NodesModifierData")
    RIGID_BODIES = (None, b"RigidBodyWorld")

    def __init__(self, modifier: str | None, structure: bytes) -> None:
        self.modifier = modifier
        self.structure = structure


PHYSICS_WITHOUT_BAKE = {"NO": 0, "KEYED": 2}
"""Blender offers no bake for particles with these physics. The numbers are those in a .blend."""
