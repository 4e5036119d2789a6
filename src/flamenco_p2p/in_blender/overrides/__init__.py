"""Make a job's overrides hold in every frame."""
