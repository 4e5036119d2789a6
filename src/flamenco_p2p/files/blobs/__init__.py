"""Content-addressed files: each is stored once, and laid out for the jobs that need it."""
