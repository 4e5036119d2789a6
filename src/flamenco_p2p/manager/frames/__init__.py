"""Frames that are rendered a second time: doubtful ones, slow ones, and for a comparison."""
