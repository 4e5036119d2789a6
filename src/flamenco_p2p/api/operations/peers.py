"""Operations for other nodes of the farm."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import ANY_JSON, BYTES, TEXT, Operation
from flamenco_p2p.farm.access import Role
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.files.peer_blobs import ExpectedScene
from flamenco_p2p.wire.files.shared_folders import SharedFolder

# fmt: off
PEERS: Final[tuple[Operation, ...]] = (
    Operation("peers.transport.connect_peer", "GET", "/api/p2p/v1/peer",
              "Connect as a node, over a WebSocket.",
              {101: None}, released_as="peer", role=Role.NODE),
    Operation("peers.transport.relay_line", "GET", "/api/p2p/v1/peer/relay/{node_id}",
              "Connect with another node through this one; only for the nodes of a locked farm.",
              {101: None}, role=Role.NODE),
    Operation("peers.transport.take_call", "GET", "/api/p2p/v1/peer/call-back/{call}",
              "Call this node back; only for the nodes of a locked farm.",
              {101: None}, role=Role.NODE),
    Operation("peers.transport.serve_snapshot", "GET", "/api/p2p/v1/peer/snapshot",
              "Download a snapshot of the farm's database; only for connected nodes.",
              {200: BYTES, 206: BYTES, 403: Error, 404: Error}, released_as="peerSnapshot",
              role=Role.NODE),
    Operation("peers.artifact_server.list_parts", "GET", "/api/p2p/v1/peer/files",
              "List the logs and pictures on this node; only for connected nodes.",
              {200: TEXT, 403: Error}, released_as="peerFiles", role=Role.NODE),
    Operation("peers.artifact_server.receive_pieces", "POST", "/api/p2p/v1/peer/files",
              "Store copies of parts of logs and pictures; only for connected nodes.",
              {200: ANY_JSON, 403: Error}, body=BYTES, released_as="takePieces", role=Role.NODE),
    Operation("peers.artifact_server.serve_part", "GET", "/api/p2p/v1/peer/file",
              "Download a log or picture, as far as this node has it; only for connected nodes.",
              {200: BYTES, 206: BYTES, 403: Error, 404: Error, 416: Error}, released_as="peerFile",
              role=Role.NODE),
    Operation("peers.shared_folders.view_shared_folder", "GET", "/api/p2p/v1/peer/shared-folder",
              "Get what this node sees in a shared folder; only for connected nodes.",
              {200: SharedFolder, 403: Error, 404: Error},
              query={"name": "The name of its two-way variable; empty: the shared storage."},
              role=Role.NODE),
    Operation("peers.expected_scenes.expect_scene", "POST", "/api/p2p/v1/peer/expected-scenes",
              "Start Blender for a scene that is being submitted; only for connected nodes.",
              {204: None, 403: Error}, body=ExpectedScene, role=Role.NODE),
    Operation("peers.blob_server.list_available_blobs", "POST", "/api/p2p/v1/peer/blobs/which",
              "List which of these job files are on this node; only for connected nodes.",
              {200: BYTES, 403: Error}, body=BYTES, released_as="whichBlobs", role=Role.NODE),
    Operation("peers.blob_server.serve_small_blobs", "POST", "/api/p2p/v1/peer/blobs/some",
              "Download several small job files; only for connected nodes.",
              {200: BYTES, 403: Error, 503: Error}, body=BYTES, released_as="someBlobs",
              role=Role.NODE),
    Operation("peers.blob_server.accept_offered_blobs", "POST", "/api/p2p/v1/peer/blobs/offer",
              "Download these files of a job that is being submitted, while this request stays "
              "open; only for connected nodes. The response breaks off if that fails.",
              {200: BYTES, 403: Error}, body=BYTES,
              query={"job_bytes": "The size of all files of the job."}, role=Role.NODE),
    Operation("peers.blob_server.serve_blob", "GET", "/api/p2p/v1/peer/blobs/{sha}/{size}",
              "Download a job file, or a range of it; only for connected nodes. 503: the node is "
              "busy.",
              {200: BYTES, 206: BYTES, 403: Error, 404: Error, 416: Error, 503: Error},
              released_as="peerBlob", role=Role.NODE),
)
# fmt: on
