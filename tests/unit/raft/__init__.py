"""Tests of raft/ in one given situation each, played in a small cluster.

Random faults (tests/simulation/consensus) hardly ever meet the classic mistakes of consensus; these
tests go straight to them. `small_cluster` holds nodes, disks, messages and the clock, all moved by
the test. `shorthand` creates members, logs and messages. `effect_text` describes what happened, and
`script` plays transcripts/*.txt.
"""
