"""Say what a test has waited for in vain."""

import inspect
from collections.abc import Callable


def gave_up(condition: Callable[[], object], value: object, waited_s: float) -> str:
    """Return a message that quotes a condition and its last value."""
    text = repr(condition)  # that of a method names its object
    if inspect.isfunction(condition):
        source, code = " ".join(inspect.getsource(condition).split()), condition.__code__
        text = f"`{source}` ({code.co_filename}:{code.co_firstlineno})"
    return f"After {waited_s:.1f} s still {value!r}: {text}"
