"""Rules for nodes: which may join, which vote, and how the data of a split farm is merged."""
