"""Operations for machines on demand."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import Operation, RoutingPolicy
from flamenco_p2p.features.hooks.records import Hook
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.features.provider.wire import (
    FailedCall,
    MachineRequest,
    ProviderStatus,
    RequestClaim,
)

# fmt: off
PROVIDER: Final[tuple[Operation, ...]] = (
    Operation("features.provider.handlers.fetch_provider", "GET", "/api/p2p/v1/provider",
              "Get how many more machines the queue could use, and what was requested.",
              {200: ProviderStatus}, routing=RoutingPolicy.MANAGER_READ,
              role=Role.LOOK),
    Operation("features.provider.handlers.set_provider", "PUT", "/api/p2p/v1/provider",
              "Set the `address` that is asked for machines, and the `node` that calls it.",
              {204: None}, body=Hook, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("features.provider.handlers.delete_provider", "DELETE", "/api/p2p/v1/provider",
              "Ask for no more machines.",
              {204: None}, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("features.provider.handlers.resume_provider", "POST", "/api/p2p/v1/provider/resume",
              "Go on after failed requests for machines, and forget silent temporary machines.",
              {204: None}, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("features.provider.handlers.claim_machine_request", "POST",
              "/api/p2p/v1/provider/requests",
              "Get the request that is due, once; for the node that calls the provider.",
              {200: MachineRequest, 204: None}, body=RequestClaim,
              routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.MACHINE),
    Operation("features.provider.handlers.report_failed_call", "PUT",
              "/api/p2p/v1/provider/requests/{name}/failure",
              "Store why a request has failed; for the node that calls the provider.",
              {204: None}, body=FailedCall, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.MACHINE),
)
# fmt: on
