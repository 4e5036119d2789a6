"""Operations on the programs that machines get from each other."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import Operation, RoutingPolicy
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.features.software.records import (
    FarmUpdate,
    MachineSoftware,
    UpdateOrder,
    UpdateRequest,
)
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.files.peers import PortablePrograms, Storing

# fmt: off
UPDATES: Final[tuple[Operation, ...]] = (
    Operation("features.software.handlers.fetch_update", "GET", "/api/p2p/v1/update",
              "Get the versions of all machines, their update, and the programs that they copy.",
              {200: FarmUpdate}, role=Role.LOOK),
    Operation("features.software.handlers.start_update", "POST", "/api/p2p/v1/update",
              "Update the machines, one after the other, to the version of one of them.",
              {200: FarmUpdate, 404: Error, 409: Error}, body=UpdateRequest,
              routing=RoutingPolicy.MANAGER_WRITE, role=Role.EVERYTHING),
    Operation("features.software.handlers.cancel_update", "DELETE", "/api/p2p/v1/update",
              "Let no further machine begin the update.",
              {204: None}, routing=RoutingPolicy.MANAGER_WRITE, role=Role.EVERYTHING),
)

PEER_SOFTWARE: Final[tuple[Operation, ...]] = (
    Operation("features.software.handlers.describe_software", "GET", "/api/p2p/v1/peer/software",
              "Get this node's version, and how far its update is; only for connected nodes.",
              {200: MachineSoftware, 403: Error}, role=Role.NODE),
    Operation("features.software.handlers.list_portable_programs", "GET",
              "/api/p2p/v1/peer/software/portable",
              "List the Blenders and FFmpegs that can be copied; only for connected nodes.",
              {200: PortablePrograms, 403: Error}, role=Role.NODE),
    Operation("features.software.handlers.update_node", "POST", "/api/p2p/v1/peer/software/update",
              "Update this node to the version of another one; only for connected nodes.",
              {200: MachineSoftware, 403: Error}, body=UpdateOrder, role=Role.NODE),
    Operation("features.software.handlers.store_program", "POST",
              "/api/p2p/v1/peer/software/listings/{program}",
              "Make the files of a program available for download; only for connected nodes.",
              {200: Storing, 403: Error}, role=Role.NODE),
)
# fmt: on
