"""Copying the files of jobs between nodes, and results into the artists' output folders.

Whenever a node needs blobs, it asks the other nodes which of these blobs they have. So there is no
table to keep up to date, and a change of managers loses nothing. The price is a small request to
every member for each few hundred files.

`file_locations` chooses a source, `download` fetches blobs and `uploads` serves them. On top of
these, `local_task_files` gives workers their files, `delivery` puts results into output folders,
`result_recovery` gets lost results back, and `replication` makes second copies. `disk_cache` keeps
the node within its share of the disk, without deleting the files that `retention` finds to be
needed. `transfer_service` runs all of these parts.

Threads move the bytes between connection and file. On the event loop, this would take twice the
processor time and block everything else.
"""
