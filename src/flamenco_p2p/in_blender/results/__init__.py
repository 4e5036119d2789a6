"""Put results into people's folders. Blender, the node and the add-on all use this one writer.

Everything here blocks, needs no `bpy`, and uses only the standard library of Python 3.10.
"""
