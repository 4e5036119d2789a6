"""Finding nodes, jobs and tasks by what people type."""

from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p import routes
from flamenco_p2p.cli.farm_requests import find_task, tasks_by_id
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.errors import FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.library.lookup import connected_node, find_job
from flamenco_p2p.wire.route import Query, Route

OLD = "01a209b1-5dea-73b8-856d-e61c4e000000"
NEW = "01a209b2-5587-71a8-b752-af7df7000000"


class FakeFarm(FarmClient):
    """Answers from lists, without a network."""

    async def call(self, route: Route[Any, Any], *ids: str, query: Query | None = None) -> Any:
        if route is routes.FETCH_JOBS:
            answer = {"jobs": [{"id": OLD, "name": "orrery"}, {"id": NEW, "name": "moon"}]}
        else:
            answer = {"tasks": self._tasks(*ids, query or {})}
        return as_record(answer, route.answers[200])

    def _tasks(self, job: str, query: Query) -> list[dict[str, Any]]:
        assert query or job == OLD, "only the beginning of an id needs all tasks"
        tasks: list[dict[str, Any]] = [
            {"id": f"{job[:30]}{no:06x}", "name": name, "index_in_job": no}
            for no, name in enumerate(("render-1", "render-2", "video"), start=1)
        ]
        after, search = str(query.get("after", "")), str(query.get("search", ""))
        matches = [task for task in tasks if task["id"] > after and search in task["name"]]
        return matches[: int(query.get("limit", len(tasks)))]


@pytest.fixture
def farm() -> FarmClient:
    return FakeFarm("http://127.0.0.1:1")


@pytest.mark.parametrize("text", ["last", "moon", NEW, "01a209b2", NEW.upper()])
async def test_a_job_is_found_by_name_by_id_or_as_the_last(farm: FarmClient, text: str) -> None:
    assert (await find_job(farm, text)).id == NEW


async def test_an_ambiguous_job_is_refused_with_both_ids(farm: FarmClient) -> None:
    with pytest.raises(Refused, match=f"{OLD}.*{NEW}"):
        await find_job(farm, "01a2")


@pytest.mark.parametrize("text", ["", "sun", "09b2"])
async def test_an_unknown_job_is_refused(farm: FarmClient, text: str) -> None:
    with pytest.raises(Refused, match="There is no job"):
        await find_job(farm, text)


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("orrery/2", f"{OLD[:30]}000002"),
        ("orrery/render-2", f"{OLD[:30]}000002"),
        ("video", f"{NEW[:30]}000003"),
        ("last/video", f"{NEW[:30]}000003"),
        (f"{OLD[:30]}000003", f"{OLD[:30]}000003"),
    ],
)
async def test_a_task_is_found_by_number_by_name_or_by_id(
    farm: FarmClient, text: str, found: str
) -> None:
    task, job = await find_task(farm, text)
    assert task.id == found
    assert job.id[:30] == found[:30]


@pytest.mark.parametrize(
    "text", ["last/9", "render-7", "render", "last/0", "last/²", "last/", "last/99999999"]
)
async def test_an_unknown_task_is_refused(farm: FarmClient, text: str) -> None:
    with pytest.raises(Refused, match="There is no task"):
        await find_task(farm, text)


async def test_the_beginning_of_several_task_ids_is_refused(farm: FarmClient) -> None:
    with pytest.raises(Refused, match="matches 3 tasks"):
        await find_task(farm, OLD[:35])


async def test_only_the_requested_tasks_are_read_for_their_names(farm: FarmClient) -> None:
    video = f"{NEW[:30]}000003"
    found = await tasks_by_id(farm, NEW, [video])
    assert {id_: task.name for id_, task in found.items()} == {video: "video"}


def test_the_local_nodes_address_is_read_from_its_data_folder(tmp_path: Path) -> None:
    assert TargetNode(tmp_path).url() == "http://127.0.0.1:8080"
    (tmp_path / "address").write_text("http://127.0.0.1:8123\n", encoding="utf-8")
    assert TargetNode(tmp_path).url() == "http://127.0.0.1:8123"
    assert TargetNode(tmp_path, "http://anna:8080").url() == "http://anna:8080"


async def test_without_a_node_the_error_says_how_to_start_one(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    (tmp_path / "address").write_text(f"http://127.0.0.1:{unused_tcp_port}", encoding="utf-8")
    with pytest.raises(Refused, match="Start one with `flamenco-p2p`"):
        async with connected_node(TargetNode(tmp_path)):
            pass


async def test_the_error_for_a_chosen_node_that_does_not_answer_has_its_address(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    url = f"http://127.0.0.1:{unused_tcp_port}"
    with pytest.raises(FarmUnreachable, match=url):
        async with connected_node(TargetNode(tmp_path, url)):
            pass
