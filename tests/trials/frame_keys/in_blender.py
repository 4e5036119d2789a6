"""Run a group of cases or a sweep in Blender, and write one line of JSON for each result."""

import json
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[3]))

from tests.trials.frame_keys.cases import try_group
from tests.trials.frame_keys.sweep import sweep

folder, wanted = Path(sys.argv[-2]), json.loads(sys.argv[-1])
with (folder / "results.jsonl").open("w", encoding="utf-8", buffering=1) as file:
    for result in (try_group if "group" in wanted else sweep)(folder, **wanted):
        file.write(f"{json.dumps(result)}\n")
