"""The methods of `FarmClient` for the files of jobs: submission, upload and download."""

from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import suppress
from operator import itemgetter

from flamenco_p2p import routes
from flamenco_p2p.client.base_client import AnyJson, BaseClient
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.wire import submissions as wire
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted, Holdings
from flamenco_p2p.wire.files.uploads import MAX_UPLOAD_S, GivenFiles, NeededFiles, to_file_records
from flamenco_p2p.wire.submissions import Submission, SubmissionWanted


class FileMethods(BaseClient):
    # Submissions, for the user of the node's machine only; `token` is in the node's data folder

    async def preflight(self, token: str, wanted: wire.PreflightWanted) -> wire.Preflight:
        """Check a .blend and the files that it needs."""
        return await self.call(routes.PREFLIGHT, body=wanted, token=token)

    async def ask_about_scene(self, token: str, question: wire.SceneQuestion) -> wire.SceneReply:
        """Let the node's waiting Blender read the settings of a scene."""
        return await self.call(routes.ASK_ABOUT_SCENE, body=question, token=token)

    async def existing_output(self, token: str, wanted: ExistingOutputWanted) -> ExistingOutput:
        """Find the files that a new job would replace, and let it replace those of the farm."""
        return await self.call(routes.FIND_EXISTING_OUTPUT, body=wanted, token=token)

    async def begin_submission(self, token: str, wanted: SubmissionWanted, key: str) -> Submission:
        """Submit a .blend with its files. Calls with the same key, a UUID, create one job."""
        return await self.call(routes.SUBMIT, body=wanted, token=token, key=key)

    async def submission(self, token: str, key: str, wait_s: int) -> Submission:
        """Return the progress of a submission once it has changed, or after `wait_s`."""
        headers = {"Prefer": f"wait={wait_s}"}
        return await self.call(routes.FETCH_SUBMISSION, key, token=token, headers=headers)

    async def abort_submission(self, token: str, key: str) -> None:
        await self.send(routes.ABORT_SUBMISSION, key, token=token)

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

    async def report_job_files(self, node: str, job: str) -> None:
        """Report that a node has all files that a job brings along."""
        held = [{"job_id": job, "how": "held"}]
        await self.send(routes.REPORT_FILE_LOCATIONS, body={"node": node, "held": held})

    async def tell_holdings(self, holdings: Holdings) -> None:
        """Report which files of jobs a node has, and which it has no longer."""
        await self.send(routes.REPORT_FILE_LOCATIONS, body=holdings)

    # Files and results on the farm

    async def job_files(self, job: str, token: str = "") -> AnyJson:
        """Return where a job's files and results are; with the `token`, also its output folder."""
        files = await self._json(routes.FETCH_JOB_FILES, job, token=token, fresh=True)
        if "home" in files and "folder" not in files:
            # The manager has answered, but only the submitting node knows its folder.
            with suppress(FarmSaid):  # the job is too new for it
                own = await self._json(routes.FETCH_JOB_FILES, job, token=token)
                files |= {
                    key: own[key] for key in own.keys() & {"folder", "scripted_folder", "trouble"}
                }
        return files

    async def forget_lost_folder(self, job: str, token: str) -> None:
        """Tell the node that its user has all results of a job, also those of a lost folder."""
        await self.send(routes.FORGET_LOST_FOLDER, job, token=token)

    async def job_outputs(self, job: str) -> AsyncGenerator[AnyJson]:
        """Yield the results of a job whose files the farm copies."""
        query: dict[str, str] = {}
        identity = itemgetter("task_id", "epoch", "path")  # two nodes may have other versions of it
        async for page in self.pages(routes.FETCH_JOB_OUTPUTS, job, fresh=True):
            # Only the submitting node sees what is in its folder. Either answer may be the
            # manager's, while the node is behind.
            here = {}
            if any(output.get("home") for output in page.json["outputs"]):
                with suppress(FarmSaid):  # the job is too new for it
                    own = await self._json(routes.FETCH_JOB_OUTPUTS, job, query=query)
                    here = {identity(one): one for one in own["outputs"]}
            for output in page.json["outputs"]:
                seen = here.get(identity(output), {})
                yield output | seen if seen.get("home") else seen | output
            query = {"after": page.json.get("next", "")}

    async def node_files(self) -> AnyJson:
        """Return how much space the files of jobs take on the node's disk, and for which jobs."""
        return await self._json(routes.FETCH_NODE_FILES)

    async def download(self, url: str) -> AsyncGenerator[bytes]:
        """Yield a log, picture or result of this node in chunks, by its `url`."""
        async with self._node.stream(url) as chunks:
            async for chunk in chunks:
                yield chunk
