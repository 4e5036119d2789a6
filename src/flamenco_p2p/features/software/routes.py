"""Routes for updates, and for the programs that machines get from each other."""

from __future__ import annotations

from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.features.software import records
from flamenco_p2p.wire.route import Only, Route, Routing

# fmt: off
FETCH_UPDATE = Route[None, records.FarmUpdate](
    "GET", "/api/p2p/v1/update", "features.software.handlers.fetch_update",
    "Get the versions of all machines, their update, and the programs that they copy.",
    Role.LOOK)
START_UPDATE = Route[records.UpdateRequest, records.FarmUpdate](
    "POST", "/api/p2p/v1/update", "features.software.handlers.start_update",
    "Update the machines, one after the other, to the version of one of them.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, errors=(404, 409), body_name="update")
CANCEL_UPDATE = Route[None, None](
    "DELETE", "/api/p2p/v1/update", "features.software.handlers.cancel_update",
    "Stop the update before the next machine begins it.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
DESCRIBE_SOFTWARE = Route[None, records.MachineSoftware](
    "GET", "/api/p2p/v1/peer/software", "features.software.handlers.describe_software",
    "Get this node's version, and how far its update is.",
    Role.NODE, only=Only.PEERS, errors=(403,))
LIST_PORTABLE_PROGRAMS = Route[None, records.PortablePrograms](
    "GET", "/api/p2p/v1/peer/software/portable",
    "features.software.handlers.list_portable_programs",
    "List the Blenders and FFmpegs that can be copied.",
    Role.NODE, only=Only.PEERS, errors=(403,))
UPDATE_NODE = Route[records.UpdateOrder, records.MachineSoftware](
    "POST", "/api/p2p/v1/peer/software/update", "features.software.handlers.update_node",
    "Update this node to the version of another one.",
    Role.NODE, only=Only.PEERS, errors=(403,), body_name="order")
STORE_PROGRAM = Route[None, records.Storing](
    "POST", "/api/p2p/v1/peer/software/listings/{program}",
    "features.software.handlers.store_program",
    "Make the files of a program available for download.",
    Role.NODE, only=Only.PEERS, errors=(403,))
