"""Render and merge the parts of an image that several machines share."""
