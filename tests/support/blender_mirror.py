"""A mirror of blender.org on the loopback interface, whose Blender is a given file."""

import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

from downloads.official_blender import VERSION
from downloads.release_files import digest
from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT

_FORMATS = {"linux-x64": "xztar", "windows-x64": "zip"}


def embedded_as_program(script: str = str(EMBEDDED_SCRIPT)) -> str:
    """Return Python that runs the embedded Blender, which then knows its program as others do."""
    return (
        "import os, runpy, sys, bpy\n"
        "bpy.app.binary_path = os.path.abspath(sys.argv[0])\n"
        f"runpy.run_path({script!r}, run_name='__main__')\n"
    )


def release(mirror: Path, system: str, name: str, program: bytes) -> Path:
    """Lay out an archive with a program, and its checksum, as blender.org does; return it."""
    series = mirror / f"Blender{VERSION.rpartition('.')[0]}"
    (unpacked := series / f"blender-{VERSION}-{system}").mkdir(parents=True)
    (unpacked / name).write_bytes(program)
    (unpacked / name).chmod(0o755)
    archive = Path(shutil.make_archive(str(unpacked), _FORMATS[system], series, unpacked.name))
    (series / f"blender-{VERSION}.sha256").write_text(
        f"{'0' * 64}  blender-{VERSION}-macos-arm64.dmg\n{digest(archive)}  {archive.name}\n"
    )
    return archive


class _Handler(SimpleHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.headers["User-Agent"].startswith("Python-urllib"):  # as blender.org does
            self.send_error(403)
        else:
            super().do_GET()


@contextmanager
def served(mirror: Path) -> Iterator[str]:
    """Serve a folder; yield its address."""
    with HTTPServer(("127.0.0.1", 0), partial(_Handler, directory=mirror)) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
