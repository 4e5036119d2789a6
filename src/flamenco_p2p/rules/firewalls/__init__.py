"""What the firewalls of Linux, Windows and macOS let in, and what people are told about it."""
