"""Consensus, farm and queue with their real rules, in virtual time."""
