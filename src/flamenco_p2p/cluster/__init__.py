"""This node's part in the cluster: consensus, connections, discovery and membership.

`service` builds the parts and connects them. `replication` drives the consensus core in `raft`,
`persistence` writes its databases, and `snapshots` exchanges copies of the tables. `network` keeps
the connections to other nodes and finds their addresses, and `membership` knows who
belongs to the farm. `manager_role` starts the manager on the node that leads.

Each pair of nodes has one connection, on the node's HTTP port, so one firewall rule is enough.
Consensus shares the event loop with the API, so a stall of the loop stalls the node. That is why no
large data is decoded on the event loop.
"""
