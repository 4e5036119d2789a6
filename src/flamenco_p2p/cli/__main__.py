"""Runs the command line as `python -m flamenco_p2p.cli`."""

from flamenco_p2p.cli import main

if __name__ == "__main__":
    main(prog_name="flamenco-p2p")
