"""Sends requests to a node's HTTP API.

Each request has its own connection, so any thread may send one. Requests block, so Blender's main
thread should not. Failed requests are not repeated here.
"""

from __future__ import annotations

import getpass
import http.client
import json
import os
import shutil
import socket
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO, Any
from urllib.parse import quote, urlencode, urlsplit

from flamenco_p2p.common import handshake
from flamenco_p2p.common.errors import OtherVersion

from . import VERSION, answers
from .background import ProgressReporter
from .errors import (
    FarmClosed,
    FarmError,
    NodeOfOtherVersion,
    NodeUnreachable,
    NotFound,
    NotTheNode,
    RequestRefused,
)
from .find_node import Node, own_node

# This must exceed the 10 s for which a node holds a request while the farm has no manager.
TIMEOUT_S = 15.0
MAX_BYTES = 64 * 1024 * 1024
PAGE_SIZE = 50
CLOSED_HEADER = "X-Flamenco-Closed"
ADDRESSEE_HEADER = "X-Flamenco-Addressee"
_ANOTHER_NODE = 421  # A node answers with this status if a request is addressed to another node.
ADDON_REPOSITORY = "/blender"
_USER_AGENT = handshake.user_agent(VERSION, handshake.CallerKind.ADDON)
_V3 = "/api/v3"
_P2P = "/api/p2p/v1"
_SHOTS = f"{_P2P}/shot-submissions"


def submitter() -> str:
    try:
        user = getpass.getuser()
    except (OSError, KeyError, ImportError):  # In some containers, the user id has no name.
        user = "somebody"
    return f"{user}@{socket.gethostname()}"


@dataclass(eq=False)
class FarmClient:
    """Sends requests to one node.

    A request with `timeout_s=None` has no time limit, and waits as long as its connection lasts.
    """

    node: Node

    async def pause(self, reporter: ProgressReporter[Any], seconds: float) -> None:
        """Wait between two tries of a request, blocking the thread.

        This machine's node is then looked up again, as it may have another port after a restart.
        """
        reporter.sleep(seconds)
        if self.node.is_here:
            self.node = own_node() or self.node

    def cluster(self) -> Mapping[str, Any]:
        """Return the farm's state as the node sees it, and check that the right node answers.

        This should be the first request to a node, since any program may have taken over the port
        of a killed node. Raises `NotTheNode` if something else answers, and `NodeOfOtherVersion`.
        """
        headers = {ADDRESSEE_HEADER: self.node.id} if self.node.id else None
        try:
            found = self._json(
                "GET", f"{_P2P}/cluster", headers=headers, timeout_s=5, is_first=True
            )
        except RequestRefused as error:
            if error.is_from_a_node and error.status not in (404, _ANOTHER_NODE):
                raise
            found = {}
        if not {"generation", "nodes"} <= found.keys():
            raise NotTheNode(self.node.address)
        return found

    def addon(self) -> Mapping[str, Any]:
        """Return the entry of the add-on in the node's repository of extensions."""
        return dict(self._json("GET", f"{ADDON_REPOSITORY}/index.json")["data"][0])

    def autostart(self, change: Mapping[str, bool] | None = None) -> bool:
        """Return whether this machine's node starts at login, after applying `change` if given."""
        return bool(
            self._json("PUT" if change else "GET", f"{_P2P}/node/autostart", change)["is_on"]
        )

    def trust_networks(self, network_ids: Sequence[str]) -> None:
        self._json("POST", f"{_P2P}/cluster/homes", {"fingerprints": list(network_ids)})

    def distrust_networks(self, network_ids: Sequence[str]) -> None:
        self._json("POST", f"{_P2P}/cluster/distrust", {"fingerprints": list(network_ids)})

    def allow_connections(self) -> None:
        """Ask the node to open this machine's firewall.

        The call returns only after a person has answered the operating system's question.
        """
        self._json("POST", f"{_P2P}/node/allow-connections", timeout_s=None)

    def change_when_done(self, node: str, change: Mapping[str, str]) -> None:
        self._json("PUT", f"{_P2P}/nodes/{node}/when-done", change)

    def cards(self, cluster: Mapping[str, Any]) -> dict[str, str]:
        return answers.read_cards(self._json("GET", f"{_P2P}/machines"), cluster)

    def workers(
        self, own_name: str, cards: Mapping[str, str], submitter: str = ""
    ) -> tuple[answers.Worker, ...]:
        query = urlencode({"search": "", "submitter": submitter})
        listed = self._json("GET", f"{_V3}/worker-mgt/workers?{query}")
        workers, own = listed.get("workers") or [], listed.get("own") or ()
        found = [answers.read_worker(worker, own_name, cards, own) for worker in workers]
        return tuple(sorted(found, key=lambda one: (not one.here, one.name.casefold())))

    def worker_versions(self) -> list[str]:
        """Return the software and version of each worker, including workers that are off."""
        workers = self._json("GET", f"{_V3}/worker-mgt/workers").get("workers") or []
        return [str(worker.get("version", "")) for worker in workers]

    def job_types(self) -> Mapping[str, Any]:
        return self._json("GET", f"{_V3}/jobs/types")

    def tags(self) -> tuple[answers.Tag, ...]:
        return answers.read_tags(self._json("GET", f"{_V3}/worker-mgt/tags"))

    def shared_folders(self, platform: str) -> tuple[str, ...]:
        """Return the folders that all machines can access, as paths on this platform."""
        settings = self._json("GET", f"{_P2P}/settings").get("settings") or ()
        storage = [one.get("value") for one in settings if one["key"] == "shared_storage_path"]
        variables = self._json("GET", f"{_V3}/configuration/variables/users/{platform}")
        two_way = [one["value"] for one in variables.values() if one.get("is_twoway")]
        return tuple(str(folder) for folder in (*storage, *two_way) if folder)

    def newest_jobs(self, submitter: str, first_page: int) -> Iterator[answers.Job]:
        """Yield the jobs of `submitter`, newest first.

        The first request lists `first_page` jobs. A further page is requested only after a page
        with a job of a set, since the set may continue there.
        """
        query = {"search": submitter, "order": "newest", "limit": first_page}
        while raw := self._json("GET", f"{_V3}/jobs?{urlencode(query)}").get("jobs"):
            own = [one for one in raw if one.get("submitter", submitter) == submitter]
            yield from (answers.read_job(one) for one in own if not one.get("delete_requested_at"))
            if len(raw) != query["limit"] or not any(one.get("set") for one in own):
                return
            query |= {"after": raw[-1]["id"], "limit": PAGE_SIZE}

    def job(self, job_id: str) -> answers.Job:
        return answers.read_job(self._json("GET", f"{_P2P}/jobs/{job_id}?notices=all"))

    def whole_set(self, row: answers.Job) -> answers.Job:
        return answers.with_view(row, self._json("GET", f"{_P2P}/sets/{row.set_id}/view"))

    def test_frames(self, job_id: str) -> list[answers.ComparedFrame]:
        return answers.read_test_frames(job_id, self._json("GET", f"{_P2P}/jobs/{job_id}/cells"))

    def files(self, job_id: str) -> Mapping[str, Any]:
        return self._json("GET", f"{_P2P}/jobs/{job_id}/files")

    def with_changes(self, job: answers.Job) -> answers.Job:
        """Return the job with `is_outdated` set if its files have changed since its submission."""
        found = self._json("GET", f"{_P2P}/jobs/{job.id}/changes")
        return replace(job, unchecked="", is_outdated=bool(found.get("causes")))

    def folder_contents(self, job_id: str) -> answers.FolderContents:
        """Return what a job's output folder contains.

        The node answers within a second. If the folder is large, the node keeps reading it for a
        later answer.
        """
        return answers.read_folder_contents(
            self._json("GET", f"{_P2P}/jobs/{job_id}/folder-contents?wait=1")
        )

    def job_version(self, job_id: str) -> answers.JobVersion:
        return answers.read_job_version(self._json("GET", f"{_P2P}/jobs/{job_id}/version"))

    def revert(self, job_id: str) -> str:
        """Bring a job's results back into their folder, and return a sentence on the outcome."""
        return str(self._json("POST", f"{_P2P}/jobs/{job_id}/revert", timeout_s=None)["sentence"])

    def save_scene(self, job_id: str) -> str:
        """Save a copy of a job's .blend, and return a sentence that says where it is."""
        saved = self._json("POST", f"{_P2P}/jobs/{job_id}/scene-copy", timeout_s=None)
        return str(saved["sentence"])

    def newest_picture(self, job_id: str, *, pixels: bool = False) -> bytes:
        """Return a job's newest picture as a JPEG, or with `pixels` as a small PPM.

        The result is b"" if the job has no picture yet.
        """
        info = self._json("GET", f"{_V3}/jobs/{job_id}/last-rendered")
        names = info.get("suffixes") or ()
        if not names:
            return b""
        headers = {"Accept": "image/x-portable-pixmap"} if pixels else None
        return self._call("GET", f"{info['base']}/{names[-1 if pixels else 0]}", headers=headers)

    def full_frame(self, task_id: str, frame: int) -> bytes:
        """Return a picture of a task's frame in full size, as the farm's page shows it."""
        found = self._json("GET", f"{_P2P}/tasks/{task_id}/pictures?frame={frame}")
        return self._call("GET", found["pictures"][0]["url"])

    def act(self, job_id: str, action: str, **body: str | int) -> None:
        """Request an action on a job, such as "repair". `body` has the request's fields."""
        self._json("POST", f"{_P2P}/jobs/{job_id}/{action}", body or None)

    def copy_lacking_files(self, job_id: str) -> None:
        """Go on with a job in a new version that has the files which its scripts have missed."""
        self._json("POST", f"{_P2P}/jobs/{job_id}/render-again?copy_files=true", timeout_s=None)

    def set_status(self, job_id: str, status: str, reason: str) -> None:
        body = {"status": status, "reason": reason}
        self._json("POST", f"{_V3}/jobs/{job_id}/setstatus", body)

    def set_status_of_set(self, set_id: str, status: str, reason: str) -> None:
        self._json("POST", f"{_P2P}/sets/{set_id}/setstatus", {"status": status, "reason": reason})

    def switch_on(self, job_id: str, setting: str) -> None:
        """Enable a scene setting for the rest of a job, and keep the job's other overrides."""
        before = self._json("GET", f"{_P2P}/jobs/{job_id}").get("overrides") or {}
        overrides = {**before, setting: True}
        self._json("PUT", f"{_P2P}/jobs/{job_id}/overrides", {"overrides": overrides})

    def delete_job(self, job_id: str) -> None:
        self._json("DELETE", f"{_V3}/jobs/{job_id}")

    def check(self, job: Mapping[str, Any]) -> None:
        """Raise `RequestRefused` if the farm would refuse a job."""
        self._json("POST", f"{_V3}/jobs/check", job)

    def submit(self, job: Mapping[str, Any], key: str) -> answers.Job:
        """Submit a job whose files the farm can access already.

        `key` is a UUID. A retry must pass the same key, so that it creates no second job.
        """
        made = self._json("POST", f"{_V3}/jobs", job, headers={"Idempotency-Key": key})
        return answers.read_job(made)

    def preflight(
        self,
        blendfile: str,
        profile: Mapping[str, Any] | None = None,
        whole_folders: Sequence[str] = (),
        after: str = "",
    ) -> answers.Preflight:
        """Let this machine's node check the files that a saved scene uses.

        `profile` lists the add-ons and the colour configuration that the scene needs.
        `whole_folders` are copied with everything in them. `after` is the id of a job that the new
        job will wait for, and whose results do not count as missing.
        """
        body = {
            "blendfile": blendfile,
            "profile": profile or {},
            "after": [after] if after else [],
            "whole_folders": list(whole_folders),
        }
        # There is no time limit, since the node may have to read many GB.
        raw = self._json("POST", f"{_P2P}/preflight", body, timeout_s=None)
        return answers.read_preflight(raw)

    def existing_output(self, **wanted: Any) -> answers.ExistingOutput:
        """Return which files exist in an output folder, and which of them the farm did not write.

        The request also permits the next job to replace the existing files, if the farm wrote all
        of them or if `replace` is true.
        """
        # The request has no time limit, since the node may have to read the files.
        found = self._json("POST", f"{_P2P}/existing-output", wanted, timeout_s=None)
        return answers.ExistingOutput(
            existing=[*found["existing"]],
            others=[*found["others"]],
            retouched=[*found.get("retouched", ())],
        )

    def changed_frames(self, body: Mapping[str, Any]) -> answers.ChangedFrames:
        """Ask which frames of a saved scene differ from its last version.

        `body` is the same as for the scene's submission.
        """
        with suppress(RequestRefused):  # The node refuses if no frame can be kept.
            raw = self._json("POST", f"{_P2P}/changed-frames", body, timeout_s=None)
            return answers.read_changed_frames(raw)
        return answers.ChangedFrames()

    def expect_submission(self, blendfile: str, saved_by: Sequence[int], *, is_fix: bool) -> None:
        """Let this machine's node start Blenders for a file that is about to be saved."""
        body = {"blendfile": blendfile, "saved_by": saved_by[:2], "changed_frames": is_fix}
        with suppress(FarmError):  # This only saves time.
            self._json("POST", f"{_P2P}/expected-submissions", body)

    def begin_submission(self, body: Mapping[str, Any], key: str) -> answers.Submission:
        """Start a submission with this machine's node.

        A retry must pass the same `key`, so that it creates no second job.
        """
        raw = self._json("POST", f"{_P2P}/submissions", body, headers={"Idempotency-Key": key})
        return answers.read_submission(raw)

    def submission(self, id_: str, wait_s: int) -> answers.Submission | None:
        """Return a submission's progress as soon as it changes, or after `wait_s` at the latest.

        The result is None if the node no longer knows the submission, as after a restart.
        """
        path, headers = f"{_P2P}/submissions/{id_}", {"Prefer": f"wait={wait_s}"}
        with suppress(NotFound):
            raw = self._json("GET", path, headers=headers, timeout_s=wait_s + TIMEOUT_S)
            return answers.read_submission(raw)
        return None

    def abort_submission(self, id_: str) -> None:
        self._json("DELETE", f"{_P2P}/submissions/{id_}")

    def begin_files(self, body: Mapping[str, Any], key: str) -> Mapping[str, Any]:
        """Ask this machine's node to submit saved .blend files, such as from the file chooser."""
        return self._json("POST", _SHOTS, body, headers={"Idempotency-Key": key})

    def files_submission(self, id_: str, wait_s: int) -> Mapping[str, Any]:
        return self._json("GET", f"{_SHOTS}/{id_}", headers={"Prefer": f"wait={wait_s}"})

    def abort_files(self, id_: str) -> None:
        self._json("DELETE", f"{_SHOTS}/{id_}")

    def upload(self, path: str, sha: str, size: int) -> None:
        """Upload a file that a job needs, unless the node has it."""
        wanted = {"files": [{"sha": sha, "size": size}]}
        if self._json("POST", f"{_P2P}/files/needed", wanted).get("files"):
            with Path(path).open("rb") as file:
                self._call("POST", f"{_P2P}/files/{sha}/{size}", file, timeout_s=None)

    def confirm_upload(self, job_id: str) -> None:
        """Tell the farm that this node has all files of a job."""
        node = self._json("POST", f"{_P2P}/files/needed", {"files": []})["node"]
        held = [{"job_id": job_id, "how": "held"}]
        self._json("POST", f"{_P2P}/holdings", {"node": node, "held": held})

    def outputs(self, job_id: str, *, ranges: bool = False) -> Iterator[Mapping[str, Any]]:
        """Yield a job's result files.

        With `ranges`, the partial renders from which an image is merged are included.
        """
        after: str | None = ""
        while after is not None:
            query = urlencode({"after": after} | ({"ranges": "true"} if ranges else {}))
            page = self._json("GET", f"{_P2P}/jobs/{job_id}/outputs?{query}")
            yield from page["outputs"]
            after = page.get("next")

    def download(self, url: str, target: IO[bytes]) -> None:
        self._call("GET", url, target=target, timeout_s=None)

    def _json(self, method: str, path: str, body: Any = None, **options: Any) -> Mapping[str, Any]:
        if not (answer := self._call(method, path, body, **options)):
            return {}
        try:
            read = json.loads(answer)
        except ValueError:
            read = None
        if not isinstance(read, dict):
            raise NotTheNode(self.node.address)
        return read

    def _call(
        self,
        method: str,
        path: str,
        body: Mapping[str, Any] | IO[bytes] | None = None,
        *,
        headers: Mapping[str, str] | None = None,
        timeout_s: float | None = TIMEOUT_S,
        target: IO[bytes] | None = None,
        is_first: bool = False,
    ) -> bytes:
        """Send one request, and return the answer's body or write it to `target`.

        `is_first` says that the node's version is not known yet. Raises `NodeUnreachable`,
        `NodeOfOtherVersion` or `RequestRefused`.
        """
        all_headers = {"User-Agent": _USER_AGENT, "From": quote(submitter()), **(headers or {})}
        if self.node.token:
            all_headers["Authorization"] = f"Bearer {self.node.token}"
        content: bytes | IO[bytes] | None = None
        if body is not None and not isinstance(body, Mapping):
            all_headers["Content-Type"] = "application/octet-stream"
            all_headers["Content-Length"] = str(os.fstat(body.fileno()).st_size)
            content = body
        elif body is not None:
            all_headers["Content-Type"] = "application/json"
            content = json.dumps(body).encode()
        try:
            with closing(self._connection(timeout_s)) as connection:
                # The URL of a locked farm has a secret as its path, which must precede each route.
                path = urlsplit(self.node.url).path.rstrip("/") + path
                connection.request(method, quote(path, safe="/?=&%,:@+"), content, all_headers)
                response = connection.getresponse()
                if target is not None and response.status < 300:
                    shutil.copyfileobj(response, target)
                answer = response.read(MAX_BYTES)
        except (OSError, http.client.HTTPException, ValueError) as error:
            raise NodeUnreachable(
                f"The node at {self.node.address} does not answer: {_describe(error)}."
            ) from error
        version = response.getheader(handshake.VERSION_HEADER)
        if version and response.status == OtherVersion.status:
            raise NodeOfOtherVersion(self.node, version)
        if response.status >= 300:
            raise self._refusal(response, answer)
        if is_first and not version:
            self._require_same_version()
        return answer

    def _require_same_version(self) -> None:
        """Ask for the version of a node whose answer names none, as those up to 0.5.0 do."""
        build = self._json("GET", f"{_V3}/version", timeout_s=5).get("git")
        if (version := handshake.version_in_build(str(build))) not in ("", VERSION):
            raise NodeOfOtherVersion(self.node, version)

    def _refusal(self, response: http.client.HTTPResponse, answer: bytes) -> RequestRefused:
        status, message = response.status, _error_message(response.status, answer)
        if status == 401 and response.getheader(CLOSED_HEADER):
            return FarmClosed(self.node.address)
        if status == 401 and message and not urlsplit(self.node.url).path:
            message = "This farm is locked. Enter a link in the add-on's preferences."
        kind = NotFound if status == 404 else RequestRefused
        refusal = kind(status, message or f"The node answered with status {status}.")
        refusal.is_from_a_node = bool(message)
        return refusal

    def _connection(self, timeout_s: float | None) -> http.client.HTTPConnection:
        """Return a connection that uses no proxy, since the farm is on the local network."""
        url = urlsplit(self.node.url)
        if not url.hostname:
            raise ValueError("the address has no machine name")
        kind = http.client.HTTPSConnection if url.scheme == "https" else http.client.HTTPConnection
        return kind(url.hostname, url.port, timeout=timeout_s)


def _error_message(status: int, answer: bytes) -> str:
    """Return the message of a node's error; "" if the answer is something else."""
    with suppress(ValueError, KeyError, TypeError):
        if (error := json.loads(answer))["code"] == status:
            return str(error["message"])
    return ""


def _describe(error: Exception) -> str:
    """Return why a connection has failed, in plain words and without Python's error numbers."""
    if isinstance(error, socket.gaierror):
        return "there is no machine with this name"
    if isinstance(error, TimeoutError):
        return "it timed out"
    if isinstance(error, http.client.RemoteDisconnected):
        return "it closed the connection"
    if isinstance(error, OSError) and error.errno:
        return os.strerror(error.errno).lower()
    return str(error) or type(error).__name__
