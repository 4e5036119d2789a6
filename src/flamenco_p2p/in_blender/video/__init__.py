"""Make videos of frames that were rendered before."""
