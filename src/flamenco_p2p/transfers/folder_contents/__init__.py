"""Find out which versions of a shot the files in an output folder belong to.

This package reads the folder. `rules/files/folder_contents` turns the findings into words.
"""
