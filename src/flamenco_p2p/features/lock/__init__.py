"""A locked farm: only admitted machines, and people with a link, may use it."""
