# The tools of .venv, so that their versions are those of tests/constraints.txt.
repos:
  - repo: local
    hooks:
      - { id: lint, name: ruff check, entry: .venv/bin/ruff check --fix, language: system, types: [python] }
      - { id: format, name: ruff format, entry: .venv/bin/ruff format, language: system, types: [python] }
      - { id: layers, name: import rules, entry: .venv/bin/lint-imports --no-logo, language: system, files: ^src/.*\.py$, pass_filenames: false }
