"""The consensus under every fault that we can think of, in virtual time.

One process, one thread, no real clock. A heap of events, a network that loses, duplicates and
reorders messages, disks that lose unsynced writes, machines that crash, sleep and leave, and
clients that record what was acknowledged. The core under test is the real one
(`flamenco_p2p.raft`). The driver, the disk and the farm's tables are small models of the real ones.
A run depends only on its seed, so it can be repeated (`--seed N --verbose`), reduced (`--shrink`)
and compared by its trace.

`python -m tests.simulation.consensus --seeds N` runs many seeds. `checks.while_running` has the
rules that must hold at every moment, `checks.after_faults` those that must hold once the faults
have ended. Planted bugs (`mutants`) show that the checks work.
"""
