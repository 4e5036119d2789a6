"""Import from Flamenco's manager, and export to it."""
