"""The script of `flamenco-p2p.exe`."""

import ctypes
import sys

from flamenco_p2p.cli import main

# After a double click, no other program uses the console: open the page, and wait after errors.
count = ctypes.windll.kernel32.GetConsoleProcessList((ctypes.c_uint32 * 1)(), 1)
has_own_window = 0 < count <= 2 and ctypes.windll.kernel32.GetConsoleWindow()
if clicked := has_own_window and sys.argv[1:] in ([], ["--open"]):
    sys.argv[1:] = ["--open"]
try:
    main(prog_name="flamenco-p2p")
except SystemExit as end:
    if clicked and end.code:
        input("Press Enter to close this window.")
    raise
