"""What keeps other machines away from this one, and where they get in."""

from __future__ import annotations

from typing import Final

from .table import row

_MISSING = "connections#a-machine-does-not-show-up"
_TRUST = "connections#use-the-farm-on-another-network"

FOREIGN_NETWORK: Final = row(
    "foreign-network",
    "Protected from strangers on {adapter}",
    "Nothing is wrong: your jobs and your own machines work here as usual. The farm does not trust "
    "{networks}, so it keeps strangers on it out.{why}",
    "In a café or a hotel, leave it so. On your own network, press “Trust This Network” or run "
    "`flamenco-p2p home {word}` to let new machines in.",
    _TRUST,
)
AMBIGUOUS_NETWORK: Final = (
    " No router identifies this network, so on Wi-Fi and on laptops your trust lasts only while a "
    "desktop of the farm is on it, or until this machine sleeps."
)
PUBLIC_SUBNET: Final = (
    " These addresses are public. To add machines there, lock the farm and give them a code."
)
TRUST_QUESTION: Final = row(
    "trust-question",
    "Render together with {short}?",
    "This program also runs on {machine}. Is this your own network ({adapter})? If you trust it, "
    "everybody on it can run programs on your machines.",
    "At home or in your studio, press “Trust This Network”, or run `flamenco-p2p home {word}`. "
    "Elsewhere, press “Not My Network”, or run `flamenco-p2p home {word} --undo`.",
    _TRUST,
)
FIREWALL_BLOCKS: Final = row(
    "firewall-blocks",
    "The firewall keeps other machines out",
    "This machine's firewall ({kind}) blocks connections from other machines.",
    "{remedy}",
    _MISSING,
)
FIREWALL_MAY_BLOCK: Final = row(
    "firewall-may-block",
    "The firewall may keep others out",
    "No other machine answers. If one is on, this machine's firewall ({kind}) may block it.",
    "{remedy}",
    _MISSING,
)
NO_LOCAL_NETWORK: Final = row(
    "no-local-network",
    "Allow “Local Network” in macOS",
    "Without the permission “Local Network”, macOS keeps this machine from finding the others.",
    "In System Settings > Privacy & Security > Local Network, switch on “Render Farm” or "
    "“Python”, or “Blender” if the add-on starts the node. Then start the node again.",
    _MISSING,
)
