"""The part of the add-on that works without Blender.

It is plain Python 3.10 without `bpy` and other packages, so it can be tested like any other code,
and its threads cannot touch Blender's data. The few modules that it imports from the program are
copied into the add-on's archive.

`watch` keeps a `View` of the farm up to date in a thread; the user interface only reads it.
Everything else that waits runs in a `Background`.
"""

# The add-on's archive has the program's version in place of this import.
from flamenco_p2p import __version__ as VERSION  # noqa: N812

__all__ = ["VERSION"]
