"""Find tests that fail by chance."""
