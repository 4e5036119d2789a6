"""Operations on the farm's machines and on this node, and those for other nodes."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import (
    ANY_JSON,
    BYTES,
    CSV,
    EVENT_STREAM,
    TEXT,
    Operation,
    RoutingPolicy,
)
from flamenco_p2p.api.operations.query_parameters import JOURNAL_PARAMETERS
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.wire.farm_info import (
    Autostart,
    Cluster,
    Error,
    FarmAcceptance,
    HomeNetworks,
    Networks,
    Reach,
)
from flamenco_p2p.wire.files.peers import ExpectedScene, SharedFolder
from flamenco_p2p.wire.journal import JournalLines
from flamenco_p2p.wire.workers.machines import (
    Examination,
    Machine,
    Machines,
    Said,
    TestFrame,
    Timeline,
    UseChange,
    UseSettings,
)

# fmt: off
MACHINES: Final[tuple[Operation, ...]] = (
    Operation("jobs.reports.fetch_timeline", "GET", "/api/p2p/v1/timeline",
              "List what each worker did in the last hours.",
              {200: Timeline}, routing=RoutingPolicy.FRESH_REPLICA,
              query={"hours": "How many hours; default 12."}, role=Role.LOOK),
    Operation("meta.fetch_journal", "GET", "/api/p2p/v1/journal",
              "List the journal's entries, newest first.",
              {200: JournalLines}, routing=RoutingPolicy.FRESH_REPLICA, query=JOURNAL_PARAMETERS,
              role=Role.LOOK),
    Operation("meta.export_journal", "GET", "/api/p2p/v1/journal.csv",
              "Export the journal as CSV.",
              {200: CSV}, routing=RoutingPolicy.FRESH_REPLICA, query=JOURNAL_PARAMETERS,
              role=Role.LOOK),
    Operation("cluster.machines.fetch_machines", "GET", "/api/p2p/v1/machines",
              "Get the hardware and load of all machines.",
              {200: Machines}, query={"past": "Include the load of the last minutes."},
              role=Role.LOOK),
    Operation("cluster.machines.fetch_machine", "GET", "/api/p2p/v1/node/machine",
              "Get the hardware and load of this node's machine.",
              {200: Machine}, query={"past": "Include the load of the last minutes."},
              role=Role.LOOK),
    Operation("cluster.membership.forget_machine", "DELETE", "/api/p2p/v1/nodes/{node_id}",
              "Remove a machine that is gone from the farm, with its workers. If it comes back, it "
              "joins again.",
              {204: None, 404: Error, 409: Error}, routing=RoutingPolicy.MANAGER_WRITE,
              query={"lose_results": "true: even if undelivered results are lost."},
              role=Role.EVERYTHING),
    Operation("cluster.machines.render_test_frame", "POST",
              "/api/p2p/v1/nodes/{node_id}/test-frame",
              "Render a frame of the bundled test scene on a machine.",
              {200: TestFrame, 404: Error, 409: Error}, role=Role.EVERYTHING),
    Operation("cluster.machines.fetch_use", "GET", "/api/p2p/v1/nodes/{node_id}/use",
              "Get when a machine renders for others.",
              {200: UseSettings, 404: Error, 409: Error}, released_as="fetchMachineUse",
              role=Role.LOOK),
    Operation("cluster.machines.change_use", "PUT", "/api/p2p/v1/nodes/{node_id}/use",
              "Change when a machine renders for others; its node keeps that in its settings file.",
              {200: UseSettings, 404: Error, 409: Error}, body=UseChange,
              released_as="changeMachineUse", role=Role.EVERYTHING),
    Operation("cluster.machines.run_doctor", "POST", "/api/p2p/v1/nodes/{node_id}/doctor",
              "Run the doctor on a machine: check everything that the farm depends on.",
              {200: Examination, 404: Error}, released_as="examineMachine", role=Role.EVERYTHING),
)

MEMBERSHIP: Final[tuple[Operation, ...]] = (
    Operation("cluster.membership.get_cluster", "GET", "/api/p2p/v1/cluster",
              "Get the farm's manager and nodes.",
              {200: Cluster}, released_as="cluster", role=Role.LOOK),
    Operation("cluster.membership.accept_farm", "POST", "/api/p2p/v1/cluster/accept",
              "Accept another farm nearby: the two farms merge.",
              {204: None}, body=FarmAcceptance, routing=RoutingPolicy.MANAGER_WRITE,
              role=Role.EVERYTHING),
    Operation("cluster.membership.add_trusted_networks", "POST", "/api/p2p/v1/cluster/homes",
              "Add trusted networks; new nodes on them join the farm by themselves.",
              {204: None}, body=HomeNetworks, routing=RoutingPolicy.MANAGER_WRITE,
              released_as="addHomes", role=Role.EVERYTHING),
    Operation("cluster.membership.fetch_networks", "GET", "/api/p2p/v1/node/networks",
              "List the networks that this node is on.",
              {200: Networks}, role=Role.LOOK),
)

NODE: Final[tuple[Operation, ...]] = (
    Operation("cluster.membership.leave_farm", "POST", "/api/p2p/v1/node/leave",
              "Remove this node from the farm, unless undelivered results need it; only for this "
              "machine's user, with the node's token.",
              {204: None, 403: Error, 409: Error},
              query={"lose_results": "true: even if undelivered results are lost."},
              role=Role.MACHINE),
    Operation("cluster.machines.install_addon", "POST", "/api/p2p/v1/node/addon",
              "Install the add-on in this machine's Blenders; only for a browser on this machine.",
              {200: Said, 403: Error}, role=Role.MACHINE),
    Operation("cluster.membership.stop_node", "POST", "/api/p2p/v1/node/stop",
              "Stop this node; only for this machine's user, with the node's token.",
              {204: None, 403: Error}, role=Role.MACHINE),
    Operation("cluster.membership.quit_node", "POST", "/api/p2p/v1/node/quit",
              "Stop this node; only for its user's browser on this machine.",
              {204: None, 403: Error}, role=Role.MACHINE),
    Operation("cluster.machines.fetch_autostart", "GET", "/api/p2p/v1/node/autostart",
              "Get whether this node starts by itself; only for a browser on this machine.",
              {200: Autostart, 403: Error}, role=Role.MACHINE),
    Operation("cluster.machines.set_autostart", "PUT", "/api/p2p/v1/node/autostart",
              "Let this node start by itself, or not; only for a browser on this machine.",
              {200: Autostart, 403: Error}, body=Autostart, role=Role.MACHINE),
    Operation("cluster.membership.check_reachability", "GET", "/api/p2p/v1/doctor/reach",
              "Check whether this node can connect to the caller's `port`.",
              {200: Reach}, released_as="reach", role=Role.MACHINE),
    Operation("events.stream_events", "GET", "/api/p2p/v1/events",
              "Stream events.",
              {200: EVENT_STREAM}, routing=RoutingPolicy.FRESH_REPLICA, released_as="events",
              role=Role.LOOK),
    Operation("events.stream_state", "GET", "/api/p2p/v1/follow",
              "Stream the state of the farm, then its changes, as `News`.",
              {200: EVENT_STREAM}, routing=RoutingPolicy.FRESH_REPLICA,
              query={"job": "Include the task changes of the job with this id.",
                     "since": "The id of the last event received: send only later changes."},
              released_as="followFarm", role=Role.LOOK),
)
# fmt: on

# --- Operations for other nodes of the farm.

# fmt: off
PEERS: Final[tuple[Operation, ...]] = (
    Operation("peers.connect_peer", "GET", "/api/p2p/v1/peer",
              "Connect as a node, over a WebSocket.",
              {101: None}, released_as="peer", role=Role.NODE),
    Operation("peers.relay_line", "GET", "/api/p2p/v1/peer/relay/{node_id}",
              "Connect with another node through this one; only for the nodes of a locked farm.",
              {101: None}, role=Role.NODE),
    Operation("peers.take_call", "GET", "/api/p2p/v1/peer/call-back/{call}",
              "Call this node back; only for the nodes of a locked farm.",
              {101: None}, role=Role.NODE),
    Operation("peers.serve_snapshot", "GET", "/api/p2p/v1/peer/snapshot",
              "Download a snapshot of the farm's database; only for connected nodes.",
              {200: BYTES, 206: BYTES, 403: Error, 404: Error}, released_as="peerSnapshot",
              role=Role.NODE),
    Operation("peers.list_parts", "GET", "/api/p2p/v1/peer/files",
              "List the logs and pictures on this node; only for connected nodes.",
              {200: TEXT, 403: Error}, released_as="peerFiles", role=Role.NODE),
    Operation("peers.receive_pieces", "POST", "/api/p2p/v1/peer/files",
              "Store copies of parts of logs and pictures; only for connected nodes.",
              {200: ANY_JSON, 403: Error}, body=BYTES, released_as="takePieces", role=Role.NODE),
    Operation("peers.serve_part", "GET", "/api/p2p/v1/peer/file",
              "Download a log or picture, as far as this node has it; only for connected nodes.",
              {200: BYTES, 206: BYTES, 403: Error, 404: Error, 416: Error}, released_as="peerFile",
              role=Role.NODE),
    Operation("peers.view_shared_folder", "GET", "/api/p2p/v1/peer/shared-folder",
              "Get what this node sees in a shared folder; only for connected nodes.",
              {200: SharedFolder, 403: Error, 404: Error},
              query={"name": "The name of its two-way variable; empty: the shared storage."},
              role=Role.NODE),
    Operation("peers.expect_scene", "POST", "/api/p2p/v1/peer/expected-scenes",
              "Start Blender for a scene that is being submitted; only for connected nodes.",
              {204: None, 403: Error}, body=ExpectedScene, role=Role.NODE),
    Operation("peers.list_available_blobs", "POST", "/api/p2p/v1/peer/blobs/which",
              "List which of these job files are on this node; only for connected nodes.",
              {200: BYTES, 403: Error}, body=BYTES, released_as="whichBlobs", role=Role.NODE),
    Operation("peers.serve_small_blobs", "POST", "/api/p2p/v1/peer/blobs/some",
              "Download several small job files; only for connected nodes.",
              {200: BYTES, 403: Error, 503: Error}, body=BYTES, released_as="someBlobs",
              role=Role.NODE),
    Operation("peers.accept_offered_blobs", "POST", "/api/p2p/v1/peer/blobs/offer",
              "Download these files of a job that is being submitted, while this request stays "
              "open; only for connected nodes. The response breaks off if that fails.",
              {200: BYTES, 403: Error}, body=BYTES,
              query={"job_bytes": "The size of all files of the job."}, role=Role.NODE),
    Operation("peers.serve_blob", "GET", "/api/p2p/v1/peer/blobs/{sha}/{size}",
              "Download a job file, or a range of it; only for connected nodes. 503: the node is "
              "busy.",
              {200: BYTES, 206: BYTES, 403: Error, 404: Error, 416: Error, 503: Error},
              released_as="peerBlob", role=Role.NODE),
)
# fmt: on
