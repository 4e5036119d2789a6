"""Lays out long help texts in named groups."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

import click

_OPTION_WIDTH: Final = 24


class OptionGroupsCommand(click.Command):
    """`headings`: the heading of each group of options, by its first option."""

    def __init__(self, *args: Any, headings: Mapping[str, str], **more: Any) -> None:
        super().__init__(*args, **more)
        self._headings = headings

    def format_options(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the options as one section, in which programs that read the help look for them."""
        with formatter.section("Options"):
            for option in self.get_params(context):
                if heading := self._headings.get(option.opts[0]):
                    formatter.write(f" {heading} ".ljust(formatter.width, "-") + "\n")
                if isinstance(option, click.Option) and (row := option.get_help_record(context)):
                    formatter.write_dl([(row[0].ljust(_OPTION_WIDTH), row[1])], _OPTION_WIDTH)
