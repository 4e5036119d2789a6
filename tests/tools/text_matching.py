"""List the code that works out facts from the farm's own text.

It finds where Python, JavaScript or SQL match a task's name, a sentence of ours, or JSON as text.
It reads tokens, not syntax trees: that serves all three languages, and is three times as fast.
"""

import re
from collections import ChainMap, Counter
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[2]

TASK_NAME = "a task's name; use its role and frames"
SENTENCE = "a sentence; use its notice's code and values"
JSON_TEXT = "JSON as text; decode it, or give the fact a field"
SQL_TEXT = "text in SQL; give the fact a column"

SAFE = {
    "derives a task's role from its name": ("rules/jobs/task_roles.py",),
    "reads what released versions have stored or sent": (
        "store/migrations", "store/sql/homes.sql: substr(sha",
    ),
    "reads the prefix that Flamenco's workers give a failure": ("rules/activities.py: _FAILED",),
    "reads the lines of a child process": (
        "cli/addon.py: result.stdout", "submit/job_settings.py: line",
        "worker/blender/output_parser.py: line", "worker/blender/reads.py",
        "worker/commands/blender_run.py: line", "worker/commands/blender_run.py: _EARLIER_FRAME",
        "worker/commands/ffmpeg.py: line", "worker/blender/output_parser.py: re.compile",
        "worker/blender/pictures.py: lines",
        "worker/commands/context.py: OBSERVED", "blender_addon/core/remote_node.py: NOT_PACKED",
        "worker/blender/frame_sources.py: lines", "worker/blender/staged_files.py: lines",
        "worker/video/encoders.py: line",
    ),
    "reads the node's requests, which are JSON or one fixed line": (
        "in_blender/rendering/frame_server.py",
    ),
    "reads the words of Blender, a library or the system": (
        "compiler/script_runner.py: _THROWN", "compiler/script_runner.py: InternalError",
        "rules/errors.py: _EPILOGUE", "rules/errors.py: _VERIFY_FAILED",
        "rules/errors.py: _MESSAGES", "store/database.py: str(error)",
        "worker/tasks/task_files.py: FileNotFoundError",
        "submit/job_settings.py: has no attribute", "wire/json.py: reason",
        "worker/blender/devices.py: _NO_DISPLAY", "in_blender/rendering/progress.py: LOADS_KERNELS",
        "blender_addon/core/processes.py: _LIBRARY_FAILED",
        "in_blender/pictures/conversion.py", "in_blender/ranges/range_merging.py: _NOISY",
        "in_blender/scripts/script_reads.py: warning.message",
    ),
    "reads the user agent of Flamenco's add-on": (
        "api/jobs/jobs.py: User-Agent", "api/meta.py: _FLAMENCOS_ADDON",
    ),
    "reads a file's name, or a mark in a file": (
        "autostart/linux.py: LINGERING_MARK", "blender_addon/core/remote_node.py: VIDEO_FRAMES",
        "files/artifacts/previews.py: _RANGE_MARK", "files/artifacts/task_logs.py: _MARK",
        "rules/frames/blender_arguments.py: VIDEO_FRAMES", "transfers/delivery.py: VIDEO_FRAMES",
        "submit/blend/dependencies.py: templates", "in_blender/outputs/render_outputs.py: OUTPUTS",
    ),
    "reads or writes code": (
        "compiler/job_types.py: require", "compiler/script_runner.py: etag",
        "distribution/archives.py: _PROGRAM_IMPORT", "wire/files/uploads.py: token",
        "distribution/archives.py: _VERSION_IMPORT", "store/sql/reads.sql: instr(commands",
    ),
    "searches for what a person has typed": (
        "api/pages/help_search.py", "store/sql/lists.sql: :pattern", "web/lib/jobs/job-search.js",
    ),
    "hides or cleans a part of any text": (
        "compiler/runtime/requests.js: toText", "rules/secrets.py: _QUOTE",
        "worker/tasks/task_files.py: sentence", "blender_addon/core/answers.py: self.path, name",
        'rules/errors.py: "[0-9]+", "#"',
    ),
    "compares two names of a thing": (
        "rules/jobs/job_sets.py: _OF_MEMBER", "web/lib/browser/theme.js: NAMES",
        "in_blender/overrides/enforcement.py: _UNNAMED",
        "in_blender/ranges/range_rendering.py: OTHER_DENOISER",
    ),
}  # fmt: skip
"""What may match such text: a file, or those of its lines that contain the words after a colon."""

# --- what the farm's own text looks like

_WORDED = re.compile(
    r"((?<![a-z])(activity|failure|headline|message|reason|remark|remedy|sentence|trouble|warning"
    r"|why|detail)s?|entry\.what|[a-z](Text|Label)(\(.*\))?|\.text)\W*(\.(lower|strip|trim|toLowerCase)\(\))?$"
)
_OF_TASK = re.compile(r"(task|lease|claim|cell|assignment)(\??\.|_|\[.)name\W*$|\[NAME\]\W*$")
_TASK_NAME = re.compile(
    r"(?<![\w-])(render|test|frame|item|tile|bake)-(?![a-z])|-(slice|sketch|camera|samples)(?![a-z])"
    r"|^(preview-video|create-video)$"
)
_JSON = re.compile(r'"\w+":|^"\w+"$')
_PHRASE = re.compile(r"[A-Za-z]{2,}(?:,? [A-Za-z]+)+")

# --- how code matches text; `§7` stands for the seventh literal of a file

_QUOTED = r""""(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'"""
_TOKENS = {
    ".py": re.compile(rf'(?=["\'#])(?:(?s:""".*?""")|#.*|({_QUOTED}))'),
    ".js": re.compile(
        rf"(?=['\"/`])(?:(?s:/\*.*?\*/)|(?<![:\\])//.*|({_QUOTED}|(?<=[(= ])`[^`\n(<]*`"
        r"|(?<=[ (!\[{])/(?![ >*/])(?:[^/\\\n\[]|\\.|\[(?:[^\]\\\n]|\\.)*\])+/))"
    ),
}
_CONSTANT = re.compile(
    r"\n(?:export )?(?:const )?(_?[A-Z]\w+)(?:: [^=\n]+)? = "
    r"((?:re\.compile|frozenset)?[(\[{\s]*[rbf]*§(?!\d+:)(?:.|\n[ )\]}])*)?"
)
_CODES = re.compile(r"\n    [A-Z_]+ = §\d+|Literal\[[^\]]+")
_FIXED = r"(?:[rbf]{0,2}§\d+[a-z]*|(?:\w+\.)?_?[A-Z][A-Z_]+\b)"
_FIXED_ONES = rf"[(\[{{]\s*{_FIXED}(?:,?\s+{_FIXED})*|{_FIXED}"
_VALUE = r"[\w.?§\[\]]+(?:\(\))?"
_OF_TEXT = (
    "startswith|endswith|removeprefix|removesuffix|r?partition|r?split|replace|r?find|index|count"
    "|startsWith|endsWith|includes|indexOf|lastIndexOf|replaceAll|matchAll"
)
_OF_PATTERN = "match|fullmatch|search|subn?|findall|finditer|test|exec|compile"
_OPERATION = re.compile(rf"\.({_OF_TEXT}|{_OF_PATTERN})\(| ([=!]==?|in|case) ")
_OPERAND = re.compile(rf"{_FIXED_ONES}|{_VALUE}")
_ARGUMENTS = re.compile(r"(?:[^()]|\([^()]*\))*")
_CALL = r"\)(?:[^()\n]|\)[^()\n]*\()*\("  # reversed, and with calls among its arguments
_BACKWARDS = re.compile(rf"(?:ton )?((?:\][\w§]*\[|{_CALL}|[\w.?§])*)")
_KEY = re.compile(r"\[§(\d+)\]|\.get\(§(\d+)[^()]*\)")
_NAME = re.compile(r"(?<![\w.])(?:[a-z_]+\.)?(_?[A-Z][A-Z_]+)\b")
_SQL_MATCH = re.compile(
    r"(?i)\b(\w+)\)? (?:NOT )?(?:GLOB|LIKE|REGEXP) ['?:(]|\b(?:instr|substr)\((?:\w+[.(])*(\w+)"
    r"|\b(name|activity|message) (?:=|!=|<>|IS|IS NOT|IN|NOT IN) \(?'[^']"
)
_SQL_SAFE = {"path", "folder", "after_jobs"}
"""Names of files, and a list of ids."""


class Finding(NamedTuple):
    file: str
    line: int
    what: str
    code: str

    def is_at(self, place: str) -> bool:
        file, _, words = place.partition(": ")
        return self.file.startswith(file) and words in self.code


class _File:
    """Its `code` lacks comments and `literals`, and has the same lines."""

    def __init__(self, name: str, text: str) -> None:
        self.name, self.text, self.literals = name, text, []
        if tokens := _TOKENS.get(Path(name).suffix):
            self.code = tokens.sub(self._take_out, text)
        else:
            self.code = re.sub(r"--.*", "", text)
        constants = _CONSTANT.findall(f"\n{self.code}")
        self.constants = {name: self.literals_in(value) for name, value in constants}
        self.codes = self.literals_in(" ".join(_CODES.findall(self.code)))

    def literals_in(self, code: str) -> list[str]:
        return [self.literals[int(no)] for no in re.findall(r"§(\d+)", code)]

    def _take_out(self, token: re.Match) -> str:
        if token[1] is None:
            return "\n" * token[0].count("\n")
        self.literals.append(token[1][1:-1])
        return f"§{len(self.literals) - 1}"

    def finding(self, code: str, at: int, what: str) -> Finding:
        line = code.count("\n", 0, at)
        return Finding(self.name, line + 1, what, self.text.split("\n")[line].strip())


class _Match(NamedTuple):
    """A place that compares or searches `values` with `literals`."""

    file: _File
    at: int
    values: list[str]
    literals: list[str]
    inline: list[str]  # those that no constant names
    is_search: bool


def _matches(file: _File, constants: Mapping[str, list[str]]) -> Iterator[_Match]:
    code = file.code
    for found in _OPERATION.finditer(code):
        before = code[max(0, found.start() - 80) : found.start()]
        if found[1]:
            right = _ARGUMENTS.match(code, found.end())[0]
        elif operand := _OPERAND.match(code, found.end()):
            right = operand[0]
        else:
            continue
        left = _BACKWARDS.match(before[::-1])[1][::-1]
        is_loop = found[2] == "in" and re.search(r"\bfor [\w, ()*]+$", before)
        if is_loop or left == "structs" or not right or "=>" in right:
            continue  # these match no text
        used = right.partition(", ")[0] if found[1] in ("replace", "replaceAll", "sub") else right
        left = _with_keys(left, file)
        inline, names = file.literals_in(f"{left} {used}"), _NAME.findall(f"{left} {used}")
        literals = [one for name in names for one in constants.get(name, ())]
        values = [_with_keys(one, file) for one in (left, *right.split(", "))]
        yield _Match(
            file, found.start(), values, literals + inline, inline, is_search=bool(found[1])
        )


def _with_keys(value: str, file: _File) -> str:
    """Return `a.key` for `a["key"]` and `a.get("key", …)`."""
    return _KEY.sub(lambda key: f".{file.literals[int(key[1] or key[2])]}", value)


def _fault(match: _Match, sentences: str, codes: set[str]) -> str:
    has_text = any(re.search(r"\w", re.sub(r"\\.", "", one)) for one in match.literals)
    if any(map(_JSON.search, match.literals)):
        return JSON_TEXT
    if any(map(_TASK_NAME.search, match.literals)):
        return TASK_NAME
    if any(map(_OF_TASK.search, match.values)) and (has_text or match.is_search):
        return TASK_NAME
    is_searched = match.is_search and not match.literals  # for another value
    if any(map(_WORDED.search, match.values)) and (has_text or is_searched):
        return SENTENCE
    phrases = (phrase for one in {*match.literals} - codes for phrase in _PHRASE.findall(one))
    return SENTENCE if any(phrase in sentences for phrase in phrases) else ""


def _sql_findings(file: _File, code: str) -> Iterator[Finding]:
    for found in _SQL_MATCH.finditer(code):
        if found[found.lastindex] not in _SQL_SAFE:
            yield file.finding(code, found.start(), SQL_TEXT)


def findings(sources: Mapping[str, str]) -> list[Finding]:
    """Return the places that match the farm's own text, given the text of each file by its name."""
    # Of constants with one name, the last counts; the order of a folder's files may differ.
    files = [_File(name, sources[name]) for name in sorted(sources, reverse=True)]
    scripts = [one for one in files if not one.name.endswith(".sql")]
    matches = []
    for language in _TOKENS:
        own = [one for one in scripts if one.name.endswith(language)]
        public = {
            name: texts for one in own for name, texts in one.constants.items() if name[0] != "_"
        }
        matches += (
            match for one in own for match in _matches(one, ChainMap(one.constants, public))
        )
    codes = {code for one in scripts for code in one.codes}
    written = Counter(text for one in scripts for text in one.literals)
    sentences = "\n".join(written - Counter(text for one in matches for text in one.inline))
    found = {
        one.file.finding(one.file.code, one.at, what)
        for one in matches
        if (what := _fault(one, sentences, codes))
    }
    for file in files:
        if file.name.startswith("store/"):
            found.update(_sql_findings(file, file.text if file in scripts else file.code))
    return sorted(found)


def program_sources() -> dict[str, str]:
    package = ROOT / "src/flamenco_p2p"
    return {
        path.relative_to(base).as_posix(): path.read_text("utf-8")
        for base, folder in ((package, package), (ROOT, ROOT / "blender_addon"))
        for path in folder.rglob("*.*")
        if path.suffix in (".py", ".js", ".sql") and "vendor" not in path.parts
    }


def unsafe(found: Iterable[Finding]) -> list[str]:
    return [
        f"{one.file}:{one.line} matches {one.what}: {one.code[:120]}"
        for one in found
        if not any(one.is_at(place) for places in SAFE.values() for place in places)
    ]


if __name__ == "__main__":
    print(*unsafe(findings(program_sources())), sep="\n")  # noqa: T201
