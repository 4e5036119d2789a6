"""What commands and diagnostics say about a service that runs as root."""

from typing import Final

RUNS_AS_ROOT: Final = (
    "This machine's service runs as root, and so do the jobs of everybody who uses the farm."
)
GIVE_OWN_USER: Final = (
    "To give it a user of its own, let its administrator uninstall it, and then paste the line "
    "from another machine's page /get."
)
