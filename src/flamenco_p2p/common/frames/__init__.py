"""Frame ranges, the keys of frames, and the names of their files."""
