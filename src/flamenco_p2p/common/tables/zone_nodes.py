"""The nodes that decide whether a simulation zone runs.

`scene/simulation_zones` follows them in the open scene, `submit/blend/simulation_zones` in a file.
"""

ZONE = "GeometryNodeSimulationOutput"
MENU_SWITCH = "GeometryNodeMenuSwitch"
SWITCHES = (MENU_SWITCH, "GeometryNodeSwitch", "NodeEnableOutput")

END_SUFFIXES = ("GroupOutput", "RepeatInput", "ElementInput", "ClosureInput")
"""Links are followed back from the nodes whose types end like this.

The inputs of other zones are among them, as no link leads from a zone's input to its output.
"""

OLDEST_BLENDER = (4, 5)
"""Older Blenders have other switches, so each of their zones counts as running."""
