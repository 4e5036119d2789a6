"""`python -m tests.tools.same_code [COMMIT]`: show that only comments and docstrings have changed.

This compares the syntax trees of the Python files that a commit has changed, by default the last
commit. It lists the files whose code differs, and then fails.
"""

import ast
import subprocess
import sys


class _WithoutDocstrings(ast.NodeTransformer):
    def visit_Expr(self, node: ast.Expr) -> ast.AST | None:
        is_text = isinstance(node.value, ast.Constant) and isinstance(node.value.value, str)
        return None if is_text else node

    def visit_Pass(self, _node: ast.Pass) -> None:
        """Drop `pass`, which a body needs once its docstring is gone."""


def code_of(source: str) -> str:
    """Return the syntax tree of a module as text, without docstrings and positions."""
    return ast.dump(_WithoutDocstrings().visit(ast.parse(source)))


def _git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], encoding="utf-8")


def files_with_other_code(commit: str) -> list[str]:
    """Return the Python files whose code a commit has changed, added or removed."""
    changes = _git("diff", "--name-status", "--no-renames", f"{commit}^", commit, "--", "*.py")
    found = []
    for line in changes.splitlines():
        status, path = line.split("\t")
        versions = (_git("show", f"{one}:{path}") for one in (f"{commit}^", commit))
        if status != "M" or len({*map(code_of, versions)}) > 1:
            found.append(path)
    return found


if __name__ == "__main__":
    different = files_with_other_code(sys.argv[1] if sys.argv[1:] else "HEAD")
    sys.exit("\n".join(["The code has changed in:", *different]) if different else 0)
