"""The types that are known not to read the time, for the keys of frames and for comparing files.

The lists cover Blender 3.4 to 5.3. A type that is missing here only costs renders; a wrong entry
costs wrong frames, so try it in `tests/trials/holds` first.
"""

from .common_nodes import FUNCTION_NODES, OTHER_NODES
from .compositor_nodes import COMPOSITOR_NODES
from .geometry_nodes import GEOMETRY_NODES
from .modifiers import MODIFIERS
from .node_inputs import DEFAULT_INPUTS, INPUT_TYPES
from .shader_nodes import SHADER_NODES
from .textures import TEXTURES

__all__ = [
    "DEFAULT_INPUTS",
    "INPUT_TYPES",
    "MODIFIERS",
    "NODES",
    "TEXTURES",
]

NODES = SHADER_NODES | GEOMETRY_NODES | FUNCTION_NODES | COMPOSITOR_NODES | OTHER_NODES
