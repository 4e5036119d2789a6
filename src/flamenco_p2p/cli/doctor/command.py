"""`flamenco-p2p doctor`: checks whether this machine and the other nodes can reach each other.

It gathers facts; rules/doctor/checks judges them. It changes nothing.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace

import click

from flamenco_p2p import __version__
from flamenco_p2p.cli.doctor.facts import (
    ANSWER_TIMEOUT_S,
    inspect_machine,
    macos_version,
    may_stay_awake,
    port_of,
    probe_peers,
    query_own_node,
)
from flamenco_p2p.cli.farm_requests import as_json_option
from flamenco_p2p.cli.hints import with_command
from flamenco_p2p.cli.output import print_json, print_line, print_note
from flamenco_p2p.cli.tables import coloured, console
from flamenco_p2p.cli.target import TargetNode, data_dir_option, target_node
from flamenco_p2p.cli.workers.summary import wake_command
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.config import DEFAULT_PORT, load_config
from flamenco_p2p.farm.cluster import Finding
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.text import count_noun
from flamenco_p2p.features.software.copy_folder import CopyFolder
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.rules.doctor.checks import run_checks
from flamenco_p2p.rules.doctor.facts import BlenderDevices, DoctorFacts, FailingWorker
from flamenco_p2p.rules.workers.machine_use import Presence
from flamenco_p2p.worker.blender.devices import with_known_devices
from flamenco_p2p.worker.programs import find_programs, format_version


@click.command()
@as_json_option
@data_dir_option()
@click.option(
    "--farm-only", is_flag=True, help="Contact only the farm's own machines, not the network."
)
def doctor(*, as_json: bool, farm_only: bool) -> None:
    """Find out why machines do not find each other, with remedies.

    The doctor checks this machine, its networks and its firewall, and asks the other nodes to
    connect back. The exit status is 1 if there is a problem.
    """
    if not as_json:
        print_note("Checking this machine and its networks; this takes a few seconds.")
    findings = run_checks(asyncio.run(_collect_facts(target_node(), farm_only=farm_only)))
    if as_json:
        print_json({"version": __version__, "findings": findings})
    else:
        _print_findings(findings)
    if any(finding.verdict == "problem" for finding in findings):
        click.get_current_context().exit(1)


async def _collect_facts(target: TargetNode, *, farm_only: bool) -> DoctorFacts:
    url = await asyncio.to_thread(target.url)
    cluster = await query_own_node(url)
    port = DEFAULT_PORT if cluster is None else port_of(url)
    facts, responders = await asyncio.to_thread(
        inspect_machine, target.data_dir, port, asks_network=not farm_only
    )
    if cluster is not None:
        facts = await probe_peers(cluster, facts, responders)
        facts = replace(facts, failing_workers=await _failing_workers(url))
    return replace(
        await _with_blenders(facts, target), presence=await _presence(),
        may_stay_awake=await asyncio.to_thread(may_stay_awake),
        macos=await asyncio.to_thread(macos_version),
    )  # fmt: skip


async def _failing_workers(url: str) -> tuple[FailingWorker, ...]:
    """Return the farm's workers that fail what others complete."""
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT_S), FarmClient(url) as farm:
            workers = await farm.workers({"search": ""})
    except (FarmError, TimeoutError):  # other checks report it
        return ()
    return tuple(
        FailingWorker(name=one["name"], trouble=one["trouble"], wake_command=wake_command(one))
        for one in workers
        if "trouble" in one
    )


async def _presence() -> Presence:
    sensor = PresenceSensor()
    try:
        return await sensor.look(())
    finally:
        await sensor.close()


async def _with_blenders(facts: DoctorFacts, target: TargetNode) -> DoctorFacts:
    """Add the Blenders that do not start, and those whose devices are known without asking."""
    settings = await asyncio.to_thread(load_config, target.data_dir, {}, {})
    copies = await asyncio.to_thread(CopyFolder(target.data_dir).blenders)
    programs = await with_known_devices(await find_programs((*settings.config.blenders, *copies)))
    blenders = tuple(
        BlenderDevices(version=format_version(one.version), devices=one.devices)
        for one in programs.blenders
        if one.devices is not None
    )
    return replace(facts, blenders=blenders, unusable_blenders=programs.missing)


def _print_findings(findings: tuple[Finding, ...]) -> None:
    target = console()
    for finding in findings:
        target.print(coloured(f"{finding.verdict:8}"), f"{finding.name}: {finding.finding}")
        if finding.remedy:
            advice, *commands = with_command(finding.remedy).splitlines()
            target.print(f"         → {advice}")
            for command in commands:  # on one line, so that it can be copied
                target.print(command, soft_wrap=True)
    problems = sum(finding.verdict == "problem" for finding in findings)
    warnings = sum(finding.verdict == "warning" for finding in findings)
    print_line(f"{_counted(problems, 'problem').capitalize()}, {_counted(warnings, 'warning')}.")


def _counted(number: int, noun: str) -> str:
    return count_noun(number, noun) if number else f"no {noun}s"
