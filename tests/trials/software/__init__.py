"""Long trials: machines get Blender and new versions from each other."""
