"""A contract for `lint-imports` that lists what is allowed; its own list what is forbidden."""

import sys

from importlinter import Contract, ContractCheck, fields, output


class AllowedImports(Contract):
    """A package imports only itself, the standard library, and the `allowed` packages."""

    package = fields.StringField()
    allowed = fields.SetField(subfield=fields.StringField())

    def check(self, graph, verbose):
        inside = [one for one in (self.package, *self.allowed) if one in graph.modules]
        own = {self.package, *graph.find_descendants(self.package)}
        known = {*inside, *sys.stdlib_module_names}
        known.update(*(graph.find_descendants(one) for one in inside if "." in one))
        others = [
            f"{module} -> {imported}"
            for module in sorted(own)
            for imported in graph.find_modules_directly_imported_by(module) - known
        ]
        return ContractCheck(kept=not others, metadata={"others": others})

    def render_broken_contract(self, check):
        for line in check.metadata["others"]:
            output.print_error(line)
