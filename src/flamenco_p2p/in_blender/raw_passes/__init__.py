"""Keep what an engine has rendered, and finish the frame from it again with another look."""
