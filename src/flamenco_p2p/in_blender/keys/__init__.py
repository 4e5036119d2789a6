"""Keys of frames: digests of everything that the engine and the later steps are given."""
