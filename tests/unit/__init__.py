"""Tests of single rules and modules. They need no Blender; a few call tools of the system."""
