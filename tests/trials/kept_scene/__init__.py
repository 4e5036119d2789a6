"""Compare the frames of scenes that Cycles keeps with those that it prepares anew."""
