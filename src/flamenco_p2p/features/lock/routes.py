"""Operations of a locked farm."""

from __future__ import annotations

from typing import Final

from flamenco_p2p.api.operations.definition import Operation, RoutingPolicy
from flamenco_p2p.features.lock import wire
from flamenco_p2p.features.lock.records import Role
from flamenco_p2p.features.lock.wire import ACCESS_PATH

_CHANGE: Final = RoutingPolicy.MANAGER_WRITE

# fmt: off
ACCESS: Final[tuple[Operation, ...]] = (
    Operation("features.lock.handlers.fetch_access", "GET", ACCESS_PATH,
              "Get whether the farm is locked, who is let in, and who asks to be.",
              {200: wire.FarmAccess}, routing=RoutingPolicy.MANAGER_READ, role=Role.LOOK),
    Operation("features.lock.handlers.lock_farm", "POST", f"{ACCESS_PATH}/lock",
              "Lock the farm: only its present machines stay in.",
              {200: wire.LockedFarm}, body=wire.Locking, routing=_CHANGE, role=Role.EVERYTHING),
    Operation("features.lock.handlers.unlock_farm", "POST", f"{ACCESS_PATH}/unlock",
              "Unlock the farm; its links end.",
              {204: None}, routing=_CHANGE, role=Role.EVERYTHING),
    Operation("features.lock.handlers.remove_machine", "DELETE", ACCESS_PATH + "/machines/{key}",
              "Remove a machine from the locked farm, at once and for good.",
              {204: None}, routing=_CHANGE, role=Role.EVERYTHING),
    Operation("features.lock.handlers.add_link", "POST", f"{ACCESS_PATH}/links",
              "Make a link with a role.",
              {200: wire.NewLink}, body=wire.LinkWanted, routing=_CHANGE, role=Role.EVERYTHING),
    Operation("features.lock.handlers.revoke_link", "DELETE", ACCESS_PATH + "/links/{link}",
              "Revoke a link.",
              {204: None}, routing=_CHANGE, role=Role.EVERYTHING),
    Operation("features.lock.handlers.record_link_use", "POST", ACCESS_PATH + "/links/{link}/used",
              "Record that a link is in use; for the node at which it is.",
              {204: None}, routing=_CHANGE, role=Role.MACHINE),
    Operation("features.lock.handlers.create_code", "POST", f"{ACCESS_PATH}/codes",
              "Make a code with which one machine can join within ten minutes.",
              {200: wire.NewCode}, body=wire.CodeWanted, routing=_CHANGE, role=Role.EVERYTHING),
    Operation("features.lock.handlers.admit_applicant", "POST",
              ACCESS_PATH + "/requests/{applicant}",
              "Let in a machine or worker that asks to join.",
              {204: None}, routing=_CHANGE, role=Role.EVERYTHING),
    Operation("features.lock.handlers.decline_applicant", "DELETE",
              ACCESS_PATH + "/requests/{applicant}",
              "Decline a machine or worker that asks to join.",
              {204: None}, routing=_CHANGE, role=Role.EVERYTHING),
    Operation("features.lock.handlers.ask_to_join", "POST", wire.ASK_PATH,
              "Ask to join; for nodes. 202: nobody has admitted it yet.",
              {200: wire.Invitation, 202: None}, body=wire.Application, routing=_CHANGE,
              role=Role.OPEN),
    Operation("features.lock.handlers.join_with_code", "POST", wire.CODE_PATH,
              "Join with the proof of a code; for nodes, from any network.",
              {200: wire.Invitation}, body=wire.Application, routing=_CHANGE, role=Role.OPEN),
    Operation("features.lock.handlers.join_farm", "POST", wire.JOIN_PATH,
              "Let this node join a locked farm with a code; only from this machine.",
              {200: wire.JoinedFarm}, body=wire.Joining, role=Role.MACHINE),
)
# fmt: on
