"""In the packed add-on, this file is the program's module of the same name."""

from flamenco_p2p.machine_id import folder_name, machine_id

__all__ = ["folder_name", "machine_id"]
