"""Prove which frames two versions of a .blend have in common, from the files' inventories."""
