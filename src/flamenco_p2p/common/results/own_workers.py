"""Tell this program's workers, which check a file before they replace it, from Flamenco's."""


def is_own_worker(software: str) -> bool:
    """Return whether a worker keeps people's files in a shared folder, instead of overwriting.

    `software` is the text with which the worker has signed on. Its version does not matter, as a
    node refuses the workers of other versions.
    """
    return software.startswith("flamenco-p2p ")
