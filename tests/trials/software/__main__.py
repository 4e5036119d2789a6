"""Three machines copy a real Blender, update themselves, and go back from broken versions."""

import argparse
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.integration.network.lab.namespaces import can_make_networks, privileged
from tests.integration.network.lab.studio import Studio
from tests.trials.software.installations import why_missing
from tests.trials.software.scenarios import Scenarios, say


def main() -> int:
    """Run the scenarios; return 0 if all have passed."""
    parser = argparse.ArgumentParser(prog="python -m tests.trials.software", description=__doc__)
    everything = ["blender", "update", "broken", "alone", "killed"]
    parser.add_argument("scenarios", nargs="*", default=everything)
    parser.add_argument("--before", default="HEAD~1", help="the commit with which the farm begins")
    parser.add_argument("--folder", type=Path, help="a new folder that keeps data and logs")
    parser.add_argument("--firewalls", action="store_true", help="only one machine can be dialled")
    given = parser.parse_args()
    if why := why_missing(given.before):
        parser.error(why)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the machines are removed
    if not can_make_networks():
        if (
            again := privileged(sys.executable, "-m", "tests.trials.software", *sys.argv[1:])
        ) is None:
            say("Network namespaces cannot be made here: needs Linux, `ip`, `nft`, `unshare`.")
            return 2
        return subprocess.run(again, check=False).returncode
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-software-") as temporary:
        (folder := given.folder or Path(temporary)).mkdir(exist_ok=True)
        with Studio(folder, 3) as studio:
            for machine in (0, 2) if given.firewalls else ():
                studio.lan.firewall(machine)
            scenarios = Scenarios(studio, given.before)
            for name in given.scenarios:
                getattr(scenarios, name)()
                say(f"Passed: {name}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
