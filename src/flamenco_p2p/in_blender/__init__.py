"""The code that runs inside Blender, for the worker, for submissions and for the add-on.

It needs only Blender and the standard library of Python 3.10. Its imports are relative, as it has
another name in each Blender: see `loader`, and README.md.
"""
