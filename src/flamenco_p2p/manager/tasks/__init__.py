"""Tasks while they run: reports of workers, failures, timeouts and pauses."""
