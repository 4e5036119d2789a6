// @ts-check
/** "Save" and "Cancel" below forms, and the dialog when people leave a form with unsaved changes. */

import { setLeaveDialog, unsavedDrafts } from '../lib/browser/drafts.js';
import { html, nothing } from '../vendor/lit-html.js';
import { Component } from '../lib/component.js';

/** The end of a form. Both buttons are always there, so that nothing moves. A `disabled` Save button would keep Enter from saving. @param {import('../lib/browser/drafts.js').Draft} draft @param {string} [cancelLabel] */
export const saveBar = (draft, cancelLabel = 'Cancel') => html`<p class="save" ?data-unsaved=${!draft.isEmpty}>
  <button class="primary" aria-disabled=${draft.isEmpty ? 'true' : nothing}>Save</button>
  <button type="button" ?disabled=${draft.isEmpty} @click=${() => draft.clear()}>${cancelLabel}</button>
  <span class="small dim">${draft.isEmpty ? '' : 'Unsaved changes'}</span></p>`;

/** Return the handler for a form's `submit` event. @param {import('../lib/browser/drafts.js').Draft} draft */
export const saveOnSubmit = (draft) => async (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  if (!draft.isEmpty && (await draft.save())) draft.clear();
};

/** Check a draft's form as on submission; the browser points at invalid fields. @param {import('../lib/browser/drafts.js').Draft} draft */
const isComplete = ({ form }) =>
  (form.querySelector('[data-unsaved]')?.closest('form') ?? form.querySelector('form'))?.reportValidity() ?? true;

class UnsavedQuestion extends Component {
  #proceed = () => {};

  connectedCallback() {
    super.connectedCallback();
    setLeaveDialog((goOn) => {
      this.#proceed = goOn;
      this.#dialog.showModal();
    });
  }

  get #dialog() {
    return /** @type {HTMLDialogElement} */ (this.querySelector('dialog'));
  }

  draw() {
    return html`<dialog aria-label="Unsaved changes"><form method="dialog">
      <h2>Save your changes?</h2>
      <p><button type="button" class="primary" @click=${() => this.#save()}>Save changes</button>
        <button type="button" @click=${() => this.#discard()}>Discard changes</button>
        <button autofocus>Keep editing</button></p></form></dialog>`;
  }

  async #save() {
    this.#dialog.close();
    for (const draft of unsavedDrafts()) {
      if (!isComplete(draft) || !(await draft.save())) return; // a message has said why
      draft.clear();
    }
    this.#proceed();
  }

  #discard() {
    this.#dialog.close();
    for (const draft of unsavedDrafts()) draft.clear();
    this.#proceed();
  }
}
customElements.define('unsaved-question', UnsavedQuestion);
