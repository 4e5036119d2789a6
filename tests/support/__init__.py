"""Stand-ins, scenes and quick starts that several kinds of tests use."""
