"""Operations on the farm's machines, and on this node."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import CSV, EVENT_STREAM, Operation, RoutingPolicy
from flamenco_p2p.api.operations.query_parameters import JOURNAL_PARAMETERS
from flamenco_p2p.farm.access import Role
from flamenco_p2p.wire.farm_info import (
    Autostart,
    Cluster,
    Error,
    FarmAcceptance,
    HomeNetworks,
    Networks,
    Reach,
)
from flamenco_p2p.wire.journal import JournalLines
from flamenco_p2p.wire.workers.machines import (
    Examination,
    Machine,
    Machines,
    Said,
    TestFrame,
    UseChange,
    UseSettings,
)
from flamenco_p2p.wire.workers.timeline import Timeline

# fmt: off
MACHINES: Final[tuple[Operation, ...]] = (
    Operation("jobs.reports.fetch_timeline", "GET", "/api/p2p/v1/timeline",
              "List what each worker did in the last hours.",
              {200: Timeline}, routing=RoutingPolicy.FRESH_REPLICA,
              query={"hours": "How many hours; default 12."}, role=Role.LOOK),
    Operation("journal.fetch_journal", "GET", "/api/p2p/v1/journal",
              "List the journal's entries, newest first.",
              {200: JournalLines}, routing=RoutingPolicy.FRESH_REPLICA, query=JOURNAL_PARAMETERS,
              role=Role.LOOK),
    Operation("journal.export_journal", "GET", "/api/p2p/v1/journal.csv",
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
    Operation("cluster.machine_use.fetch_use", "GET", "/api/p2p/v1/nodes/{node_id}/use",
              "Get when a machine renders for others.",
              {200: UseSettings, 404: Error, 409: Error}, released_as="fetchMachineUse",
              role=Role.LOOK),
    Operation("cluster.machine_use.change_use", "PUT", "/api/p2p/v1/nodes/{node_id}/use",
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
    Operation("cluster.autostart.fetch_autostart", "GET", "/api/p2p/v1/node/autostart",
              "Get whether this node starts by itself; only for a browser on this machine.",
              {200: Autostart, 403: Error}, role=Role.MACHINE),
    Operation("cluster.autostart.set_autostart", "PUT", "/api/p2p/v1/node/autostart",
              "Let this node start by itself, or not; only for a browser on this machine.",
              {200: Autostart, 403: Error}, body=Autostart, role=Role.MACHINE),
    Operation("cluster.reachability.check_reachability", "GET", "/api/p2p/v1/doctor/reach",
              "Check whether this node can connect to the caller's `port`.",
              {200: Reach}, released_as="reach", role=Role.MACHINE),
    Operation("events.event_stream.stream_events", "GET", "/api/p2p/v1/events",
              "Stream events.",
              {200: EVENT_STREAM}, routing=RoutingPolicy.FRESH_REPLICA, released_as="events",
              role=Role.LOOK),
    Operation("events.state_sync.stream_state", "GET", "/api/p2p/v1/follow",
              "Stream the state of the farm, then its changes, as `News`.",
              {200: EVENT_STREAM}, routing=RoutingPolicy.FRESH_REPLICA,
              query={"job": "Include the task changes of the job with this id.",
                     "since": "The id of the last event received: send only later changes."},
              released_as="followFarm", role=Role.LOOK),
)
# fmt: on
