"""Routes for machines on demand."""

from __future__ import annotations

from flamenco_p2p.features.hooks import records
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.features.provider import wire
from flamenco_p2p.wire.route import (
    Route,
    Routing,
)

# fmt: off
FETCH_PROVIDER = Route[None, wire.ProviderStatus](
    "GET", "/api/p2p/v1/provider", "features.provider.handlers.fetch_provider",
    "Get how many more machines the queue could use, and what was requested.",
    Role.LOOK, Routing.MANAGER_READ)
SET_PROVIDER = Route[records.Hook, None](
    "PUT", "/api/p2p/v1/provider", "features.provider.handlers.set_provider",
    "Set the `address` that is asked for machines, and the `node` that calls it.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="provider")
DELETE_PROVIDER = Route[None, None](
    "DELETE", "/api/p2p/v1/provider", "features.provider.handlers.delete_provider",
    "Remove the provider, so that no more machines are requested.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
RESUME_PROVIDER = Route[None, None](
    "POST", "/api/p2p/v1/provider/resume", "features.provider.handlers.resume_provider",
    "Resume after failed requests for machines, and forget silent temporary machines.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
CLAIM_MACHINE_REQUEST = Route[wire.RequestClaim, wire.MachineRequest | None](
    "POST", "/api/p2p/v1/provider/requests", "features.provider.handlers.claim_machine_request",
    "Get the request that is due, once; for the node that calls the provider.",
    Role.MACHINE, Routing.MANAGER_WRITE, body_name="claim")
REPORT_FAILED_CALL = Route[wire.FailedCall, None](
    "PUT", "/api/p2p/v1/provider/requests/{name}/failure",
    "features.provider.handlers.report_failed_call",
    "Store why a request has failed; for the node that calls the provider.",
    Role.MACHINE, Routing.MANAGER_WRITE, body_name="failure")
