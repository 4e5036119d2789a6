"""Take screenshots of the add-on's panel, and measure how long it blocks Blender's main thread.

    python -m tests.integration.addon.pictures FOLDER

Starts a node, and the installed Blender on a virtual screen (needs `xvfb`), which runs `poses` and
`longest_calls`.
"""

import io
import json
import os
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

from PIL import Image

from flamenco_p2p.distribution.archives import addon_archive
from tests.integration.farm.terminal import ORRERY, Farm

WIDTH, HEIGHT = 1920, 1800  # the properties have their usual width, and are high enough
INSIDE = Path(__file__).parent / "blender"


def main(folder: Path) -> None:
    """Take all screenshots."""
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as temporary:
        home = Path(temporary)
        scene = home / "project" / "shot010.blend"
        scene.parent.mkdir()
        scene.write_bytes(ORRERY.read_bytes())
        addons = home / "scripts" / "addons"
        addons.mkdir(parents=True)
        zipfile.ZipFile(io.BytesIO(addon_archive().content)).extractall(addons)
        farm = Farm(home)
        farm.start()
        try:
            _run_blender(home, farm.data_dir, scene, folder)
        finally:
            farm.stop()
    for picture in sorted(folder.glob("*.png")):
        _crop(picture)
        print(picture)  # noqa: T201 -- a command


def _run_blender(home: Path, data_dir: Path, scene: Path, folder: Path) -> None:
    kept = {key: text for key, text in os.environ.items() if not key.startswith("PYTHON")}
    blender = shutil.which("blender") or "blender"
    subprocess.run(
        ["xvfb-run", "-a", "-s", f"-screen 0 {2 * WIDTH}x{2 * HEIGHT}x24", blender, "-p", "0", "0",
         str(WIDTH), str(HEIGHT), str(scene), "--addons", "flamenco_p2p_addon",
         "--python-exit-code", "1", "--python", str(INSIDE / "poses.py"),
         "--python", str(INSIDE / "longest_calls.py"), "--", str(folder)],
        env={**kept, "FLAMENCO_P2P_DATA_DIR": str(data_dir), "LIBGL_ALWAYS_SOFTWARE": "1",
             "BLENDER_USER_CONFIG": str(home), "BLENDER_USER_SCRIPTS": str(home / "scripts"),
             "TMPDIR": str(home)},
        timeout=1800, check=True,
    )  # fmt: skip


def _crop(picture: Path) -> None:
    """Crop the picture to the panel."""
    box = picture.with_suffix(".json")
    with Image.open(picture) as opened:
        image = opened.convert("RGB").crop(json.loads(box.read_text()))
    box.unlink()
    empty = image.getpixel((image.width // 2, image.height - 60))
    below = image.height - 60
    columns = range(60, image.width - 30, 7)
    while below > 0 and all(image.getpixel((x, below)) == empty for x in columns):
        below -= 1
    image.crop((32, 0, image.width, below + 8)).save(picture)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
