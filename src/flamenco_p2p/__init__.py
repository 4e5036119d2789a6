"""flamenco-p2p: one program turns any set of machines into a Blender render farm.

Scripts begin with `Farm` or `AsyncFarm` (see docs/python.md). Each folder is a layer that only
imports from lower ones (see ARCHITECTURE.md). `node.py` puts all parts together.
"""

__all__ = [
    "AsyncFarm", "AsyncJob", "Event", "Farm", "FarmError", "Job", "Task", "Worker", "__version__",
]  # fmt: skip

try:
    from flamenco_p2p._version import __version__  # written when the program is installed
except ImportError:
    __version__ = "0.6.0"

TYPE_CHECKING = False  # without importing `typing`
if TYPE_CHECKING:
    from flamenco_p2p.common.errors import FarmError
    from flamenco_p2p.library.async_farm import AsyncFarm
    from flamenco_p2p.library.async_job import AsyncJob, Task, Worker
    from flamenco_p2p.library.blocking import Farm, Job
    from flamenco_p2p.library.members import Event
else:
    _MODULES = {
        "AsyncFarm": "library.async_farm", "AsyncJob": "library.async_job",
        "Event": "library.members", "Farm": "library.blocking", "FarmError": "common.errors",
        "Job": "library.blocking", "Task": "library.async_job", "Worker": "library.async_job",
    }  # fmt: skip

    def __getattr__(name):
        """Import the library when it is first used, so that commands and nodes start fast."""
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(__import__(f"{__name__}.{_MODULES[name]}", fromlist=[name]), name)

    def __dir__():
        return sorted({*globals(), *__all__})
