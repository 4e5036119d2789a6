"""A simulated LAN with machines, faults and load, for the network tests."""
