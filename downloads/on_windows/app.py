"""The script of `Render Farm.exe`, which the Start menu runs."""

from flamenco_p2p.cli.app import open_app

open_app()
