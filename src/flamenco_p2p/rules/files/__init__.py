"""Pure rules for the files of jobs: their names, their places in folders, and their replicas."""
