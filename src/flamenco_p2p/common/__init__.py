"""What the node, the code inside Blender and the add-on share.

Blender's Python runs it, so it uses only the syntax and the standard library of Python 3.10, and no
`bpy`. Its imports are relative, as it has another name in each Blender.
"""
