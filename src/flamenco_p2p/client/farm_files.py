"""The methods of `FarmClient` for uploading and downloading the files of jobs."""

from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import aclosing, suppress
from operator import itemgetter

from msgspec import UNSET, structs

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, BaseClient, as_record
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.wire.files.transferred_files import (
    JobFiles,
    MadeFile,
)
from flamenco_p2p.wire.files.uploads import MAX_UPLOAD_S, GivenFiles, NeededFiles, to_file_records


class FileMethods(BaseClient):
    # Uploads of a job's files from machines without a node

    async def needed_files(self, blobs: Sequence[Blob], for_s: float = 0) -> NeededFiles:
        """Return which of at most 1000 files the node does not have, and reserve space for them.

        `for_s`: seconds since the first upload for the same job.
        """
        files = GivenFiles(files=to_file_records(blobs), for_s=min(int(for_s), MAX_UPLOAD_S))
        return await self.call(routes.LIST_MISSING_FILES, body=files)

    async def give_file(self, blob: Blob, content: AsyncIterator[bytes]) -> None:
        """Upload a file to the node."""
        headers = {"Content-Length": str(blob.size)}
        await self.send(routes.UPLOAD_FILE, blob.sha, blob.size, body=content, headers=headers)

    # Files and results on the farm

    async def job_files(self, job: str, token: str = "") -> JobFiles:
        """Return where a job's files and results are; with the `token`, also its output folder."""
        files = await self.call(routes.FETCH_JOB_FILES, job, token=token, fresh=True)
        if files.home and files.folder is UNSET:
            # The manager has answered, but only the submitting node knows its folder.
            with suppress(FarmSaid):  # the job is too new for it
                own = await self.call(routes.FETCH_JOB_FILES, job, token=token)
                files = structs.replace(
                    files,
                    folder=own.folder,
                    scripted_folder=own.scripted_folder,
                    trouble=own.trouble or files.trouble,
                )
        return files

    async def made_files(self, job: str) -> AsyncGenerator[MadeFile]:
        """Yield the results of a job whose files the farm copies."""
        async with aclosing(self.job_outputs(job)) as outputs:
            async for output in outputs:
                yield as_record(output, MadeFile)

    async def job_outputs(self, job: str) -> AsyncGenerator[AnyJson]:
        """Yield the same as JSON, for people's scripts such as `examples/review_upload.py`."""
        query: dict[str, str] = {}
        identity = itemgetter("task_id", "epoch", "path")  # two nodes may have other versions of it
        async for page in self.pages(routes.FETCH_JOB_OUTPUTS, job, fresh=True):
            # Only the submitting node sees what is in its folder. Either answer may be the
            # manager's, while the node is behind.
            here = {}
            if any(output.get("home") for output in page.json["outputs"]):
                with suppress(FarmSaid):  # the job is too new for it
                    own = (await self.send(routes.FETCH_JOB_OUTPUTS, job, query=query)).json
                    here = {identity(one): one for one in own["outputs"]}
            for output in page.json["outputs"]:
                seen = here.get(identity(output), {})
                yield output | seen if seen.get("home") else seen | output
            query = {"after": page.json.get("next", "")}

    async def download(self, url: str) -> AsyncGenerator[bytes]:
        """Yield a log, picture or result of this node in chunks, by its `url`."""
        async with self._node.stream(url) as chunks:
            async for chunk in chunks:
                yield chunk
