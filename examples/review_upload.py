"""A hook that uploads the preview video of each completed job for review.

    flamenco-p2p hooks add review --event job-completed -- python review_upload.py https://HOST/in

The video goes to https://HOST/in/JOB-ID/NAME with a PUT, as WebDAV and many review tools take it; a
repeated event so replaces the same file. If this script fails, the farm runs it again.
"""

import json
import shutil
import sys
import tempfile
from pathlib import Path
from typing import Any
from urllib.parse import quote
from urllib.request import Request, urlopen

from flamenco_p2p import Farm, FarmError

VIDEO_TYPES = {".mp4": "video/mp4", ".mkv": "video/x-matroska", ".mov": "video/quicktime"}
TIMEOUT_S = 120


def newest_video(folder: Path) -> Path | None:
    """Return the newest video in a folder."""
    videos = [path for path in folder.glob("*") if path.suffix in VIDEO_TYPES]
    return max(videos, key=lambda path: path.stat().st_mtime, default=None)


def download_video(farm: Farm, address: str, job: str, folder: Path) -> None:
    """Download a job's newest video, and none of its frames."""

    async def results(client: Any) -> list[dict[str, Any]]:
        return [one async for one in client.job_outputs(job)]

    videos = [one for one in farm.call(results) if Path(one["path"]).suffix in VIDEO_TYPES]
    if video := max(videos, key=lambda one: one["at"], default=None):
        target = folder / Path(video["path"]).name
        with (
            urlopen(address + video["url"], timeout=TIMEOUT_S) as source,
            target.open("wb") as file,
        ):
            shutil.copyfileobj(source, file)


def upload(video: Path, address: str) -> None:
    """Send a video."""
    headers = {
        "Content-Type": VIDEO_TYPES[video.suffix],
        "Content-Length": str(video.stat().st_size),
    }
    with video.open("rb") as file:
        request = Request(f"{address}/{quote(video.name)}", file, headers, method="PUT")
        urlopen(request, timeout=TIMEOUT_S).close()


def main() -> None:
    """Upload the video of the job in the event on the standard input."""
    event = json.load(sys.stdin)
    job = event["job"]
    if event["event"] != "job-completed" or job["status"] == "deleted":
        return
    with tempfile.TemporaryDirectory() as temporary:
        if job["folder"] is None:  # its frames went to another machine
            download_video(Farm(), event["farm"], job["id"], Path(temporary))
        if video := newest_video(Path(job["folder"] or temporary)):
            upload(video, f"{sys.argv[1].rstrip('/')}/{job['id']}")


if __name__ == "__main__":
    try:
        main()
    except (FarmError, OSError) as error:
        sys.exit(f"The video is not uploaded: {error}")  # the journal shows the last line
