"""The farm's data in SQLite. All SQL of the program is here.

`raft.db` holds the log and this member's votes (`raft_log`); each commit is an fsync. `farm.db`
holds the farm's tables (`farm_state`); it may lose its newest transactions when the power fails,
and the log replays them. Only one thread writes each of the two and checkpoints it, which avoids
SQLite's WAL-reset race in versions before 3.51.3. `farm.db` records up to which entry of which
history it goes, in the same transaction as the rows, so a new member needs only a copy of it
(`snapshots`). `local` has the databases that only this machine uses.

A damaged or replaced database goes to the quarantine. A replacement is recorded in `raft.db` first,
so that the next start can finish it.

`schema` declares the farm's tables, `apply` changes them, and `reads` queries them. They migrate
when all members raise the level (`farm/levels`); the other databases migrate when they are opened.
Statuses are derived instead of stored, so pausing a job of 100,000 tasks changes one row.
"""
