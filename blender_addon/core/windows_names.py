"""In the packed add-on, this file is the program's module of the same name."""

from flamenco_p2p.rules.files.windows_names import escaped

__all__ = ["escaped"]
