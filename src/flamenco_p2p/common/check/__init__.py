"""How many reused pictures are checked, and which differences count."""
