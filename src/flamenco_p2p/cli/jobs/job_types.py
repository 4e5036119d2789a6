"""`flamenco-p2p job-types`: lists the job types and their settings."""

from __future__ import annotations

from typing import Any

import click

from flamenco_p2p.cli.farm_requests import call_farm, farm_options
from flamenco_p2p.cli.lookup import AnyJson
from flamenco_p2p.cli.output import print_json, print_line
from flamenco_p2p.cli.shell_completion import complete_job_type
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.library.job_builder import find_job_type


@click.command("job-types")
@click.argument("name", required=False, shell_complete=complete_job_type)
@farm_options
def job_types(*, name: str | None, as_json: bool) -> None:
    """List the job types, or the settings of the job type NAME."""
    if name is None:
        all_types = call_farm(FarmClient.job_types)
        if as_json:
            print_json({"job_types": all_types})
            return
        rows = [(one["name"], one["label"], one.get("description", "")) for one in all_types]
        print_table(("name", "label", "description"), rows, "The farm has no job types.")
        return
    job_type = call_farm(find_job_type, name)
    if as_json:
        print_json(job_type)
        return
    print_line(f"{job_type['label']}. {job_type.get('description', '')}".rstrip())
    settings = [_setting_row(one) for one in job_type.get("settings") or ()]
    print_table(("setting", "type", "default", "description"), settings, "It has no settings.")


def _setting_row(setting: AnyJson) -> tuple[str, str, str, str]:
    kind = " | ".join(setting["choices"]) if setting.get("choices") else setting["type"]
    return setting["key"], kind, _default_text(setting), setting.get("description", "")


def _default_text(setting: AnyJson) -> str:
    if setting.get("eval"):
        return "from the scene"
    default: Any = setting.get("default")
    if default is not None:
        return str(default).lower() if isinstance(default, bool) else str(default)
    return "required" if setting.get("required") else ""
