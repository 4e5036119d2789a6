"""Lead all files of a render into the folder that is delivered."""
