"""Routes of a locked farm."""

from flamenco_p2p.farm.lock import Role
from flamenco_p2p.wire import lock as wire
from flamenco_p2p.wire.route import Route, Routing

# fmt: off
FETCH_ACCESS = Route[None, wire.FarmAccess](
    "GET", "/api/p2p/v1/access", "lock.fetch_access",
    "Get whether the farm is locked, who is admitted, and who asks to join.",
    Role.LOOK, Routing.MANAGER_READ)
LOCK_FARM = Route[wire.Locking, wire.LockedFarm](
    "POST", "/api/p2p/v1/access/lock", "lock.lock_farm",
    "Lock the farm: only its present machines stay in.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
UNLOCK_FARM = Route[None, None](
    "POST", "/api/p2p/v1/access/unlock", "lock.unlock_farm",
    "Unlock the farm and revoke its access links.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
REMOVE_MACHINE = Route[None, None](
    "DELETE", "/api/p2p/v1/access/machines/{key}", "lock.remove_machine",
    "Remove a machine from the locked farm, at once and for good.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
ADD_LINK = Route[wire.LinkWanted, wire.NewLink](
    "POST", "/api/p2p/v1/access/links", "lock.add_link",
    "Create an access link with a role.",
    Role.EVERYTHING, Routing.MANAGER_WRITE, body_name="link")
REVOKE_LINK = Route[None, None](
    "DELETE", "/api/p2p/v1/access/links/{link}", "lock.revoke_link",
    "Revoke an access link.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
RECORD_LINK_USE = Route[None, None](
    "POST", "/api/p2p/v1/access/links/{link}/used", "lock.record_link_use",
    "Record the use of an access link; for the node at which it was used.",
    Role.MACHINE, Routing.MANAGER_WRITE)
CREATE_CODE = Route[wire.CodeWanted, wire.NewCode](
    "POST", "/api/p2p/v1/access/codes", "lock.create_code",
    "Make a code with which one machine can join within ten minutes.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
ADMIT_APPLICANT = Route[None, None](
    "POST", "/api/p2p/v1/access/requests/{applicant}", "lock.admit_applicant",
    "Admit a machine or worker that asks to join.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
DECLINE_APPLICANT = Route[None, None](
    "DELETE", "/api/p2p/v1/access/requests/{applicant}", "lock.decline_applicant",
    "Decline a machine or worker that asks to join.",
    Role.EVERYTHING, Routing.MANAGER_WRITE)
ASK_TO_JOIN = Route[wire.Application, wire.Invitation | None](
    "POST", "/api/p2p/v1/access/applications", "lock.ask_to_join",
    "Ask to join; for nodes. 202: nobody has admitted it yet.",
    Role.OPEN, Routing.MANAGER_WRITE, statuses=(200, 202), across_versions=True)
JOIN_WITH_CODE = Route[wire.Application, wire.Invitation](
    "POST", "/api/p2p/v1/access/applications/with-code", "lock.join_with_code",
    "Join with the proof of a code; for nodes, from any network.",
    Role.OPEN, Routing.MANAGER_WRITE, across_versions=True)
JOIN_FARM = Route[wire.Joining, wire.JoinedFarm](
    "POST", "/api/p2p/v1/node/join", "lock.join_farm",
    "Let this node join a locked farm with a code; only from this machine.",
    Role.MACHINE, limit_s=90)
