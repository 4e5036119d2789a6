"""Which worker gets which task: the index of ready tasks, batches, and ranges of images."""
