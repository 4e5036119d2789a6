"""The Windows lane: the program on Windows' own Python, with Wine on Linux."""
