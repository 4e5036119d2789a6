"""Put results into people's folders. Blender, the node and the add-on all use this one writer.

Everything here blocks.
"""
