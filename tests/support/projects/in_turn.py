"""Runs several scripts in one Python. Arguments: the scripts, `--`, and their arguments."""

import runpy
import sys

for path in sys.argv[1 : sys.argv.index("--")]:
    runpy.run_path(path, run_name="__main__")
