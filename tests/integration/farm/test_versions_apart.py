"""Nodes of different versions see each other, work apart, and merge once they have the same one."""

from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p import routes
from flamenco_p2p.cluster.membership import Membership
from tests.integration.farm.nodes import node
from tests.integration.farm.test_wrong_rows import ask, eventually, register, until, until_known

JOB = {
    "name": "echo", "type": "echo-sleep-test", "priority": 50, "submitter_platform": "linux",
    "settings": {"message": "hello", "sleep_duration_seconds": 0, "sleep_repeats": 1},
}  # fmt: skip


async def test_a_new_machine_with_another_version_joins_once_the_versions_are_equal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def greeting(membership: Membership, real=Membership.greeting):
        own = real(membership)
        return structs.replace(own, version="99.0") if own.name == "new" else own

    async with node(tmp_path, "desk") as desk:
        await ask(desk, "/api/v3/jobs", JOB)
        await register(desk, "first")
        farm = next(iter(desk.cluster._membership.farms))
        with monkeypatch.context() as patch:
            patch.setattr(Membership, "greeting", greeting)
            async with node(tmp_path, "new", join=desk) as new:
                await eventually(lambda: farm in new.cluster._membership.farms)
                await ask(new, "/api/v3/jobs", JOB)
                await register(new, "second")
                await until_known(new, "second")
                seen = await until(desk, lambda cluster: len(cluster["nodes"]) == 2)
                refusal = await ask(desk, routes.LOCK_FARM.path, {}, status=409)
        (other,) = (one for one in seen["nodes"] if one["name"] == "new")
        assert (other["online"], other["why"]) == (False, "it runs another version, 99.0")
        assert any("works apart from “new” (99.0)" in note for note in seen["notes"])
        assert refusal["message"].startswith("new would stay open")
        async with node(tmp_path, "new", join=desk) as new:
            for running in (desk, new):
                await until_known(running, "first", "second")
            assert len(await desk.cluster.replica.reads.jobs()) == 2
