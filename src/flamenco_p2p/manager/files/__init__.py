"""Where files, results, logs and pictures are, and copies of them on a second node."""
