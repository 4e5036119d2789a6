"""Find and choose graphics cards."""
