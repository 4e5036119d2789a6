"""Tests of the API with real requests over real sockets."""
