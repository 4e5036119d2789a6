"""The farm's data in SQLite. All SQL of the program is here.

`raft.db` holds the replicated log and this member's votes (`raft_log`), and each of its commits
waits for the disk. `farm.db` holds the farm's tables (`farm_state`). It may lose its newest
transactions when the power fails, because the log replays them. Each of the two files is written
and checkpointed by only one thread, which avoids SQLite's WAL-reset race in versions before 3.51.3.

`farm.db` records the last log entry that it includes, in the same transaction as the rows. So a new
member needs only a copy of that file (`snapshots`). `local` has the databases that only this
machine uses.

A damaged or replaced database goes to the quarantine. A replacement is recorded in `raft.db` first,
so that the next start can finish it.

`schema` declares the farm's tables, `apply` changes them, and `reads` queries them. Each database
is upgraded when it is opened; `migrations` knows the older formats of the farm's data.
Statuses are derived instead of stored, so pausing a job of 100,000 tasks changes one row.
"""
