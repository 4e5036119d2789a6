"""How a worker gets, holds and loses work."""
