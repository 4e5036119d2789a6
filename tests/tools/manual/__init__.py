"""Makes the generated chapters and the pictures of the manual, and runs the guide's commands."""
