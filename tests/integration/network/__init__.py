"""Tests of real nodes on a simulated LAN: each machine is a network namespace with its own address.

They show that the program keeps the promises of the protocol; tests/simulation/consensus looks for
errors in the protocol itself. Nothing leaves this machine. They need Linux with `ip` and `nft`, and
root or user namespaces.

`python -m tests.integration.network` kills managers, and prints how long each failover took.
With `--long` it runs all tests instead, which takes many minutes.
"""
