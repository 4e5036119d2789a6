// @ts-check
/** The list of keyboard shortcuts, opened with `?`. */

import { html } from '../vendor/lit-html.js';
import { Component } from '../lib/component.js';

/** @type {[string[], string][]} */
const KEYS = [
  [['f', 'g', 'm', 's'], 'Farm, jobs, machines, settings'],
  [['Ctrl K'], 'Find a job, frame, machine, setting or action, and do it'],
  [['/'], 'Search'],
  [['↑', '↓', 'j', 'k'], 'Move through a list'],
  [['←', '→'], 'Step through frames, if the picture or the strip has the focus'],
  [['Shift'], 'With an arrow key or a click: select a range'],
  [['Ctrl'], 'With a click: add a row or frame to the selection, or remove it'],
  [['Space'], 'Add a row to the selection, or remove it'],
  [['Ctrl A', 'Esc'], 'Select all, none'],
  [['p'], 'Play the open job'],
  [['Ctrl Z'], 'Undo'],
  [['?'], 'Show this list'],
];

class KeyHelp extends Component {
  draw() {
    return html`<dialog aria-label="Keyboard shortcuts" @click=${(/** @type {any} */ { target }) => target.localName === 'dialog' && target.close()}>
      <form method="dialog"><h2>Keyboard shortcuts</h2>
        <dl>${KEYS.map(([keys, words]) => html`<dt>${keys.map((key) => html`<kbd>${key}</kbd> `)}</dt><dd>${words}</dd>`)}</dl>
        <p class="small dim">Turn single-key shortcuts off under <a href="/settings/you" @click=${() => this.querySelector('dialog')?.close()}>Settings, You</a>.</p>
        <button>Close</button></form>
    </dialog>`;
  }

  show() {
    const dialog = /** @type {HTMLDialogElement} */ (this.querySelector('dialog'));
    if (!dialog.open) dialog.showModal();
  }
}
customElements.define('key-help', KeyHelp);
