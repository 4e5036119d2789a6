"""Prove from their inventories which frames two versions of a .blend have in common."""
