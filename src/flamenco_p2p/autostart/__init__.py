"""Start this machine's node at login or at boot. `switch` chooses the module for this system."""
