"""Answer questions about the open scene, each in one place."""
