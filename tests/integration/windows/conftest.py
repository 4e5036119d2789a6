"""Linux starts the Windows nodes of `farms`; the tests in `native` run on Windows itself."""

import sys

collect_ignore = ["farms", "test_dependencies.py"] if sys.platform == "win32" else ["native"]
