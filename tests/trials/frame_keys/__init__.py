"""Keys of frames against real pictures: if the pixels differ, so must the key."""
