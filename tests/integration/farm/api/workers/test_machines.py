"""Machines: their timeline, hardware, load and test frames."""

from tests.integration.farm.api.requests import Farm, eventually

P2P = "/api/p2p/v1"
NOBODY = "0d5c7f1a-0000-4000-8000-000000000001"


def test_the_timeline_shows_workers_jobs_and_times(farm: Farm) -> None:
    worker = farm.worker()
    job = farm.submit(name="shot 7")["id"]
    worker.does()
    worker.fails(worker.gets()["uuid"])
    timeline = farm.ask("GET", f"{P2P}/timeline?hours=1").says(200).json()
    index = [one["id"] for one in timeline["jobs"]].index(job)
    assert timeline["jobs"][index]["name"] == "shot 7"
    (effort,) = (one for one in timeline["efforts"] if one[0] == worker.id)
    assert effort[1] == index
    assert effort[3:] == [2, 1]
    assert [one[4] for one in timeline["spans"] if one[0] == worker.id] == [False, True]
    for hours in ("0", "x", "1000", "-1", "0000190000000"):
        farm.ask("GET", f"{P2P}/timeline?hours={hours}").says(400)


def test_the_timeline_of_a_small_farm_follows_within_seconds(own_farm: Farm) -> None:
    def efforts() -> list[object]:
        return own_farm.ask("GET", f"{P2P}/timeline").json()["efforts"]

    worker = own_farm.worker()
    own_farm.submit()
    assert not efforts()
    worker.does()
    eventually(efforts, 20)


def test_every_node_lists_the_hardware_of_all_machines(farm: Farm) -> None:
    machines = farm.ask("GET", f"{P2P}/machines").says(200).json()["machines"]
    cluster = farm.ask("GET", f"{P2P}/cluster").json()
    assert {one["node"] for one in machines} == {node["id"] for node in cluster["nodes"]}
    assert all(one["hardware"]["cores"] >= 1 for one in machines)


def test_a_test_frame_is_refused_by_a_machine_without_worker(farm: Farm) -> None:
    node = farm.ask("GET", f"{P2P}/cluster").json()["nodes"][0]["id"]
    assert "--no-worker" in farm.ask("POST", f"{P2P}/nodes/{node}/test-frame").says(409).message
    farm.ask("POST", f"{P2P}/nodes/{NOBODY}/test-frame").says(404)


def test_the_timeline_shows_planned_sleep(own_farm: Farm) -> None:
    worker = own_farm.worker()
    night = {"is_active": True, "days_of_week": "", "start_time": "", "end_time": ""}
    path = f"/api/v3/worker-mgt/workers/{worker.id}/sleep-schedule"
    own_farm.ask("POST", path, night).says(204)
    timeline = own_farm.ask("GET", f"{P2P}/timeline?hours=6").says(200).json()
    hour = 3600
    (ahead,) = (one for one in timeline["rests"] if one[0] == worker.id and one[2] > 6 * hour)
    assert ahead[1:] == [6 * hour, 7 * hour, True]


def test_the_past_load_of_machines_is_included_on_request(farm: Farm) -> None:
    machines = farm.ask("GET", f"{P2P}/machines?past").says(200).json()["machines"]
    assert all(len(busy) == 5 for one in machines for busy in one["past"]["busy"])
    assert all(one["past"]["busy"] for one in machines)


def test_a_task_that_has_used_much_memory_is_completed(farm: Farm) -> None:
    worker, used = farm.worker(), 200 << 30
    farm.submit()
    task = worker.gets()["uuid"]
    worker.report(task, taskStatus="completed", memory_bytes=used).says(204)
    (attempt,) = farm.ask("GET", f"{P2P}/tasks/{task}/attempts").says(200).json()["attempts"]
    assert (attempt["outcome"], attempt["memory_bytes"]) == ("completed", used)
