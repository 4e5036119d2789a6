"""The pixels and the metadata of pictures, without the times that differ in each render."""

from pathlib import Path

import OpenEXR
from PIL import Image

_TIMES = ("_time", "comment", "Date", "RenderTime")


def content(path: Path) -> object:
    if path.suffix == ".exr":
        with OpenEXR.File(str(path)) as file:
            texts = dict(file.parts[0].header)
            pixels = [one.pixels.tobytes() for part in file.parts for one in part.channels.values()]
    else:
        with Image.open(path) as image:
            comments = [text for kind, text in getattr(image, "applist", ()) if kind == "COM"]
            texts = image.info | dict(one.decode().split(":", 2)[1:] for one in comments)
            pixels = image.tobytes()
    lasting = {key: repr(text) for key, text in texts.items() if not key.endswith(_TIMES)}
    return lasting, hash(repr(pixels))


def contents(folder: Path) -> dict[Path, object]:
    files = (path for path in folder.rglob("*.*") if path.is_file())
    return {path.relative_to(folder): content(path) for path in files}
