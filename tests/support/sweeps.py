"""How long random sweeps are. `LONG_TESTS=1` gives the shortened ones their full length."""

import os

from hypothesis import settings

LONG = os.environ.get("LONG_TESTS") == "1"
FEWER_EXAMPLES = settings(max_examples=100 if LONG else 40)
"""For a property for which 40 examples take the same branches as the usual 100."""
