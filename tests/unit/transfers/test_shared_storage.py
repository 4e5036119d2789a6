"""Machines compare the folders that a setting calls shared."""

import asyncio
import shutil
from pathlib import Path

import pytest

from flamenco_p2p.transfers import shared_storage
from flamenco_p2p.transfers.shared_storage import NotShared
from tests.unit.transfers.farm_with_transfers import Member


async def mount(storage: Path, *members: Member) -> None:
    """Let members see a storage in their folder `mnt`."""

    def link() -> None:
        storage.mkdir(exist_ok=True)
        for member in members:
            path = Path(member.mount_point)
            if path.is_symlink():
                path.unlink()
            shutil.rmtree(path, ignore_errors=True)
            path.symlink_to(storage)

    await asyncio.to_thread(link)


async def unmount(member: Member) -> None:
    """Leave an empty folder where the storage was."""

    def clear() -> None:
        path = Path(member.mount_point)
        path.unlink()
        path.mkdir()

    await asyncio.to_thread(clear)


async def may_render(member: Member) -> bool:
    """Return whether a member may save frames in its shared folder."""
    try:
        await member.transfers.task_files.require_shared([f"{member.mount_point}/shot/####"])
    except NotShared:
        return False
    return True


@pytest.mark.not_in_wine("it makes no symbolic links")
async def test_a_machine_without_the_network_drive_renders_nothing_there(
    trio: list[Member], tmp_path: Path
) -> None:
    anna, bert, carl = trio
    await mount(tmp_path / "nas", anna, bert)
    await mount(tmp_path / "own disk", carl)
    assert [await may_render(member) for member in trio] == [True, True, False]
    await unmount(bert)
    assert [await may_render(member) for member in trio] == [True, False, False]
    await mount(tmp_path / "nas", *trio)
    assert [await may_render(member) for member in trio] == [True, True, True]


@pytest.mark.not_in_wine("it makes no symbolic links")
async def test_a_machine_that_is_alone_remembers_the_network_drive(
    trio: list[Member], tmp_path: Path
) -> None:
    anna, bert, carl = trio
    await mount(tmp_path / "nas", anna, bert)
    assert await may_render(anna)
    for member in (bert, carl):
        member.go_offline()
    assert await may_render(anna)
    await unmount(anna)
    assert not await may_render(anna)


@pytest.mark.not_in_wine("it makes no symbolic links")
async def test_a_machine_that_still_has_the_old_drive_is_found(
    trio: list[Member], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shared_storage, "COMPARE_EVERY_S", 0.0)
    anna, bert, _ = trio
    await mount(tmp_path / "old", *trio)
    assert [await may_render(member) for member in trio] == [True, True, True]
    await mount(tmp_path / "new", anna, bert)
    assert [await may_render(member) for member in trio] == [True, True, False]


@pytest.mark.not_in_wine("it makes no symbolic links")
async def test_a_folder_that_only_one_machine_has_can_be_used(
    trio: list[Member], tmp_path: Path
) -> None:
    anna, bert, _ = trio
    await mount(tmp_path / "nas", anna)
    assert await may_render(anna)
    assert not await may_render(bert), "it would be created on Bert's own disk"


@pytest.mark.parametrize("path", ["/elsewhere/####", "{outputs}/####", ""])
async def test_other_paths_are_not_checked(trio: list[Member], path: str) -> None:
    await trio[0].transfers.task_files.require_shared([path])


@pytest.mark.parametrize(
    ("path", "drive"),
    [
        (r"\\nas\film\a.blend", r"\\nas\film"),
        ("//nas/film/a.blend", r"\\nas\film"),
        ("N:/a", "N:\\"),
    ],
)
@pytest.mark.posix  # Windows would look for that server
async def test_windows_before_a_login_leaves_jobs_on_network_drives_to_others(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch, path: str, drive: str
) -> None:
    require_shared = trio[0].transfers.task_files.require_shared
    await require_shared([path])
    monkeypatch.setattr(shared_storage, "has_no_login", lambda: True)
    await require_shared(["--render-output", "//render/shot/####"])
    with pytest.raises(shared_storage.NoNetworkDrive) as refusal:
        await require_shared([path])
    assert f"“{drive}”" in str(refusal.value)


@pytest.mark.not_in_wine("it makes no symbolic links")
async def test_a_frame_on_a_lost_drives_mount_point_stops_only_that_machine(
    trio: list[Member], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shared_storage, "COMPARE_EVERY_S", 0.0)
    anna, bert, carl = trio
    carl.go_offline()
    await mount(tmp_path / "nas", anna, bert)
    assert [await may_render(anna), await may_render(bert)] == [True, True]
    await unmount(bert)
    await asyncio.to_thread(Path(bert.mount_point, "0002.png").touch)
    assert [await may_render(anna), await may_render(bert)] == [True, False]
