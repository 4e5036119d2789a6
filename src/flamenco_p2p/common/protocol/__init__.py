"""What passes between a node and its Blender. Both sides import these declarations."""
