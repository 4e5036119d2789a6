"""This machine's firewall: reading it, opening it, and watching it for the node."""
