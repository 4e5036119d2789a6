"""Reads what an output folder has; `rules/files/folder_contents` compares and words it."""
