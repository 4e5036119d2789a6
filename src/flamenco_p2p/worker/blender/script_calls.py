"""Let Blender's command line call a function of one of our `scripts`."""

from __future__ import annotations

from pathlib import Path


def script_call_arguments(script: Path, function: str, *values: str) -> tuple[str, str]:
    """Return Blender's arguments for the call. Unlike `runpy`, they keep the compiled code."""
    arguments = ", ".join(map(repr, values))
    return (
        "--python-expr",
        f"import importlib.util as u; s = u.spec_from_file_location('script', {str(script)!r}); "
        f"m = u.module_from_spec(s); s.loader.exec_module(m); m.{function}({arguments})",
    )
