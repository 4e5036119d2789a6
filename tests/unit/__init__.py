"""Tests of single rules and modules. They need no Blender, and no other program."""
