"""The lanes: which tests run together, and the programs that they need."""
