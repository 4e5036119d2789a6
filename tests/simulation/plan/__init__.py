"""One job on a real manager in virtual time, with Blenders that only have costs."""
