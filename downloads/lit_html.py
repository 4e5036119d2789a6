"""`python -m downloads.lit_html`: bundle the page's copy of lit-html. Needs npm.

The same versions give the same bytes. `lit-html.d.ts` beside the bundle declares its exports.
"""

import tempfile
from contextlib import chdir
from pathlib import Path

from downloads.tools import run

# In 3.3.1 to 3.3.3, `repeat` leaves a comment in the page for each row that it removes:
# https://github.com/lit/lit/issues/5298
VERSION = "3.3.0"
ESBUILD = "esbuild@0.28.2"
BUNDLE = Path(__file__).parents[1] / "src/flamenco_p2p/web/vendor/lit-html.js"
# Not `styleMap`: it sets the attribute, which the page's content security policy forbids.
# Templates bind the property `.style` instead.
EXPORTS = """\
export { html, nothing, render } from 'lit-html';
export { guard } from 'lit-html/directives/guard.js';
export { keyed } from 'lit-html/directives/keyed.js';
export { repeat } from 'lit-html/directives/repeat.js';
"""


def main() -> None:
    """Write the bundle, with its version and licence at the top."""
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        run("npm", "install", "--prefix=.", "--ignore-scripts", f"lit-html@{VERSION}", ESBUILD)
        Path("exports.js").write_text(EXPORTS)
        options = ("--bundle", "--format=esm", "--minify", "--legal-comments=none")
        code = run("node_modules/.bin/esbuild", "exports.js", *options).stdout
        licence = Path("node_modules/lit-html/LICENSE").read_text("utf-8").strip()
    title = f"lit-html {VERSION} (https://lit.dev), bundled by `python -m downloads.lit_html`."
    BUNDLE.write_bytes(f"/* {title} Do not edit.\n\n{licence}\n*/\n{code}".encode())


if __name__ == "__main__":
    main()
