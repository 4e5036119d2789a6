"""Prove which frames two versions of a .blend have in common, from digests and F-curves."""
