"""In the packed add-on, this file is the program's module of the same name."""

from flamenco_p2p.system.node_search import read_address, read_token, usual_folders

__all__ = ["read_address", "read_token", "usual_folders"]
