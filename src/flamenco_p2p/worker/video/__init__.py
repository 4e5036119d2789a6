"""Encode a preview video in segments while its frames are rendered, and join the segments."""
