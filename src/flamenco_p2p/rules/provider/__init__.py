"""Machines on demand: `demand` counts them, `ledger` has the requests, `usage` what they bring."""
