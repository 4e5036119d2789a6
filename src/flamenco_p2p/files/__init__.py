"""Files on this node's disk: task logs, preview pictures, and the files of jobs.

None of these files is replicated through the farm's log. Each kind is written in threads of its
own, in the order of the calls, so that a slow disk never holds up the event loop.

`artifacts` holds the logs and pictures that tasks leave behind. A log consists of parts, one for
each period in which a node managed the farm, and a picture is a part of its own. Each part has one
writer and only grows. So copies on different nodes cannot contradict each other, the longer copy is
the newer one, and a new manager needs no agreement with others. The price is more files, and a log
must be joined when it is read.

`blobs` stores the files of jobs under their digests, each only once. For a job on the shared
storage, they are laid out as a folder of links (`checkouts`), in the layout that Flamenco's workers
expect. The record of each checkout lies on the storage itself, so any later manager knows what it
may delete without the farm's database. `workspaces` are the folders in which tasks work if the farm
copies their job's files.
"""
