"""Serious accessibility problems of a page, found by axe-core."""

from functools import cache
from importlib import resources
from typing import Any

from playwright.sync_api import Page

# A rule with an impact of its own reports no other, so the harmless ones need not run.
_RUN = """async ([serious, exclude]) => {
  const harmless = axe._audit.rules.filter(({ impact }) => impact && !serious.includes(impact));
  const rules = Object.fromEntries(harmless.map(({ id }) => [id, { enabled: false }]));
  return (await axe.run({ exclude }, { rules, resultTypes: ['violations'] })).violations;
}"""
SERIOUS = ("serious", "critical")


@cache
def _axe() -> str:
    return resources.files("axe_playwright_python").joinpath("axe.min.js").read_text("utf-8")


def serious_violations(page: Page, *without: str) -> list[str]:
    """Return the serious problems: the rule, and where it is violated. `without`: selectors."""
    if not page.evaluate("'axe' in window"):
        page.evaluate(_axe())
    found: list[dict[str, Any]] = page.evaluate(_RUN, [SERIOUS, without])
    return [
        f"{one['id']}: {node['html'][:150]} {[why['message'][:150] for why in node['any']]}"
        for one in found
        if one["impact"] in SERIOUS
        for node in one["nodes"][:5]
    ]
