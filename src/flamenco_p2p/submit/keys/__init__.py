"""Finds the frames of a new version for whose keys the farm has pictures."""
