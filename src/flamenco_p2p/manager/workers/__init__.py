"""Workers: sessions, administration, sleep schedules, history, and who can run a task."""
