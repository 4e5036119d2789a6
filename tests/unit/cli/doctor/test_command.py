"""The doctor without a running node."""

import json
from pathlib import Path

from click.testing import CliRunner

from flamenco_p2p.cli.program import program
from flamenco_p2p.common.machine.node_search import ADDRESS_FILE


def test_without_a_node_the_doctor_checks_the_machine(tmp_path: Path, free_port: int) -> None:
    url = f"http://127.0.0.1:{free_port}"
    (tmp_path / ADDRESS_FILE).write_text(url, encoding="utf-8")
    result = CliRunner().invoke(program, ["doctor", "--json", "--data-dir", str(tmp_path)])
    findings = json.loads(result.stdout)["findings"]
    assert "flamenco-p2p is not running here" in findings[0]["finding"]
    assert {"node", "use", "network", "firewall"} <= {finding["name"] for finding in findings}
    problems = any(finding["verdict"] == "problem" for finding in findings)
    assert result.exit_code == (1 if problems else 0)
