"""The container image, run by podman in simulated networks."""
