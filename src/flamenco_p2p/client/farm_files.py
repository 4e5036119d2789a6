"""The methods of `FarmClient` for the files of jobs: submission, upload and download."""

from __future__ import annotations

import math
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import suppress
from typing import Final

from flamenco_p2p.client.base_client import AS_OF_NOW, AnyJson, BaseClient, as_user
from flamenco_p2p.client.connection import as_json
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted, Holdings
from flamenco_p2p.wire.files.uploads import MAX_UPLOAD_S, GivenFiles, NeededFiles, to_file_records
from flamenco_p2p.wire.jobs.submissions import (
    Preflight,
    PreflightWanted,
    SceneQuestion,
    SceneReply,
    Submission,
    SubmissionWanted,
)

_ROOM_LIMIT_S: Final = 600.0  # the node may have to delete other files first


class FileMethods(BaseClient):
    """Submits scenes with their files, and uploads and downloads files of jobs."""

    # Submissions, for the user of the node's machine only; `token` is in the node's data folder

    async def preflight(self, token: str, wanted: PreflightWanted) -> Preflight:
        """Check a .blend and the files that it needs."""
        # No limit: a .blend of many GB, with libraries, may lie on a slow disk.
        path = "/api/p2p/v1/preflight"
        return await self._ask(Preflight, path, wanted, headers=as_user(token), limit_s=math.inf)

    async def ask_about_scene(self, token: str, question: SceneQuestion) -> SceneReply:
        """Let the node's waiting Blender read the settings of a scene."""
        path = "/api/p2p/v1/scene-questions"
        return await self._ask(SceneReply, path, question, headers=as_user(token))

    async def existing_output(self, token: str, wanted: ExistingOutputWanted) -> ExistingOutput:
        """Find the files that a new job would replace, and let it replace those of the farm."""
        # No limit: all the files may have to be read.
        path, headers = "/api/p2p/v1/existing-output", as_user(token)
        return await self._ask(ExistingOutput, path, wanted, headers=headers, limit_s=math.inf)

    async def begin_submission(self, token: str, wanted: SubmissionWanted, key: str) -> Submission:
        """Submit a .blend with its files. Calls with the same key, a UUID, create one job."""
        headers = as_user(token) | {"Idempotency-Key": key}
        path, body = "/api/p2p/v1/submissions", as_json(wanted)
        answer = await self._node.call("POST", path, body=body, headers=headers)
        return answer.must_be(202).read_as(Submission)

    async def submission(self, token: str, key: str, wait_s: int) -> Submission:
        """Return the progress of a submission once it has changed, or after `wait_s`."""
        headers = as_user(token) | {"Prefer": f"wait={wait_s}"}
        answer = await self._node.call("GET", f"/api/p2p/v1/submissions/{key}", headers=headers)
        return answer.must_be(200).read_as(Submission)

    async def abort_submission(self, token: str, key: str) -> None:
        """Cancel a submission."""
        await self._delete(f"/api/p2p/v1/submissions/{key}", headers=as_user(token))

    # Uploads of a job's files from machines without a node

    async def needed_files(self, blobs: Sequence[Blob], for_s: float = 0) -> NeededFiles:
        """Return which of at most 1000 files the node does not have, and reserve space for them.

        `for_s`: seconds since the first upload for the same job.
        """
        files = GivenFiles(files=to_file_records(blobs), for_s=min(int(for_s), MAX_UPLOAD_S))
        path = "/api/p2p/v1/files/needed"
        return await self._ask(NeededFiles, path, files, limit_s=_ROOM_LIMIT_S)

    async def give_file(self, blob: Blob, content: AsyncIterator[bytes]) -> None:
        """Upload a file to the node."""
        answer = await self._node.call(
            "POST",
            f"/api/p2p/v1/files/{blob.sha}/{blob.size}",
            body=content,
            kind="application/octet-stream",
            headers={"Content-Length": str(blob.size)},
            limit_s=None,
        )
        answer.must_be(204)

    async def report_job_files(self, node: str, job: str) -> None:
        """Report that a node has all files that a job brings along."""
        held = [{"job_id": job, "how": "held"}]
        await self._write("/api/p2p/v1/holdings", {"node": node, "held": held})

    say_held = report_job_files  # its released name

    async def tell_holdings(self, holdings: Holdings) -> None:
        """Report which files of jobs a node has, and which it has no longer."""
        await self._write("/api/p2p/v1/holdings", holdings)

    # Files and results on the farm

    async def job_files(self, job: str, token: str = "") -> AnyJson:
        """Return where a job's files and results are.

        With the `token` of the node's user, the answer includes the output folder.
        """
        path, headers = f"/api/p2p/v1/jobs/{job}/files", as_user(token) if token else {}
        files = await self._read(path, AS_OF_NOW | headers)
        if "home" in files and "folder" not in files:
            # The manager has answered, but only the submitting node knows its folder.
            with suppress(FarmSaid):  # the job is too new for it
                own = await self._read(path, headers)
                files |= {key: own[key] for key in ("folder", "trouble") if key in own}
        return files

    async def forget_lost_folder(self, job: str, token: str) -> None:
        """Tell the node that its user has all results of a job, also those of a lost folder."""
        await self._delete(f"/api/p2p/v1/jobs/{job}/lost-folder", headers=as_user(token))

    async def job_outputs(self, job: str) -> AsyncGenerator[AnyJson, None]:
        """Yield the results of a job whose files the farm copies."""
        query: dict[str, str | int] = {}
        while True:
            page = await self._read(f"/api/p2p/v1/jobs/{job}/outputs", AS_OF_NOW, query)
            for output in page["outputs"]:
                yield output
            if "next" not in page:
                return
            query["after"] = page["next"]

    async def node_files(self) -> AnyJson:
        """Return how much space the files of jobs take on the node's disk, and for which jobs."""
        return await self._read("/api/p2p/v1/node/files")

    async def download(self, url: str) -> AsyncGenerator[bytes, None]:
        """Yield a log, picture or result of this node in chunks, by its `url`."""
        async with self._node.stream(url) as chunks:
            async for chunk in chunks:
                yield chunk
