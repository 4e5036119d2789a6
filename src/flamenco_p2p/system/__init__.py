"""Access to the operating system: disks, sockets, networks, hardware and other programs."""
