"""Checks that acknowledged changes survive `kill -9` at any instant.

`python -m tests.trials.restarts` runs the real replica of a farm of one node on real files. It ends
each run by SIGKILL at a random moment: at work, while starting, in a checkpoint, or while a
snapshot is made. Now and then the newest part of `farm.db` is lost, as after a power cut, or all of
it. Each run begins with a check of everything that was acknowledged. `--daemon` does the same to a
whole node with simulated workers. This needs fork. tests/simulation/consensus and
tests/integration/network test several nodes.

`killer` starts and kills the runs. `life` is one run: check, then load. `load` changes the farm.
`ledger` records what was proposed and acknowledged, and `witness` compares the files with it.
`daemon` tests the whole node.
"""
