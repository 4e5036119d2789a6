"""Long trials of a locked farm."""
