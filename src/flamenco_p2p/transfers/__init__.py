"""Copying the files of jobs between nodes, and results into the artists' output folders.

Nodes ask each other which blobs they have, each time they need some. So there is no table to keep
up to date, and a change of managers loses nothing. The price: a small request to every member per
few hundred files.

`file_locations` asks and chooses a source, `download` is the entry point for downloads:
`batch_download` fetches many small blobs in one request, `multi_source_download` assembles others
from parts. `uploads` serves other nodes. On top of these, `local_task_files` gives workers their
files, `delivery` puts results into output folders, `result_recovery` takes them back from there if
later tasks need them, `replication` makes second copies, `disk_cache` stays within its share of the
disk without deleting what `retention` finds to be needed, and `location_reports` tells the farm
which node has which files. `transfer_service` runs all of them.

Bytes of files pass through threads, which write them from the connection straight into the file
(client/blob_line) and send them by system call (api/peers). On the event loop this took
twice the processor time and blocked everything else.
"""
