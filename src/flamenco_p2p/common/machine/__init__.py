"""Where this program keeps its files on a machine, and how its node is found."""
