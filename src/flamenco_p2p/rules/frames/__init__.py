"""Rules about frames: their ranges, file names and overrides, and how they are reused or judged."""
