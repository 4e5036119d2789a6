"""The worker and the submitting code with real Blenders and FFmpeg."""
