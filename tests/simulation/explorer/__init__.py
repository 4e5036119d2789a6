"""Explores everything that can happen to three nodes within a small scope.

Random walks (tests/simulation/consensus) go far and see little beside their way. The explorer does
not go far, but sees every order of messages, every loss, and every crash between two writes, up to
a number of terms, crashes, proposals and messages in flight. Time is left out: an election timeout
may end at any moment, which is more than real clocks can do. The nodes are the real core.

`python -m tests.simulation.explorer [--depth N] [--seconds S] [--scene NAME]` explores. `--mutants`
plants classic mistakes and shows what finds them: the explorer, or a test in tests/unit/raft.
"""
