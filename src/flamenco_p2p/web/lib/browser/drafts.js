// @ts-check
/** Unsaved changes in forms, so that people are asked before they leave the page. */

import { dismissToast, toasts } from '../farm/actions.js';
import { publish } from '../farm/topics.js';
import { html, nothing } from '../../vendor/lit-html.js';
import { Component } from '../component.js';

/** Drafts of the forms on the page. @type {Set<Draft>} */
const drafts = new Set();

export class Draft {
  /** @type {Map<string, any>} */
  changes = new Map();
  /** The messages that say why the last save failed. @type {typeof toasts} */
  #errors = [];
  #send;

  /** @param {import('../component.js').Component} form @param {() => Promise<boolean>} save returns whether the farm accepted it */
  constructor(form, save) {
    this.form = form;
    this.#send = save;
  }

  /** Save the changes; return whether the farm accepted them. */
  async save() {
    this.#dismissErrors();
    const earlier = new Set(toasts);
    const isSaved = await this.#send();
    if (!isSaved) this.#errors.push(...toasts.filter((toast) => toast.isError && !earlier.has(toast)));
    return isSaved;
  }

  #dismissErrors() {
    for (const toast of this.#errors.splice(0)) dismissToast(toast);
  }

  /** Return the edited value, or else the saved one. @template T @param {string} name @param {T} saved @returns {T} */
  get(name, saved) {
    return this.changes.has(name) ? this.changes.get(name) : saved;
  }

  /** @param {string} name @param {any} value @param {any} [saved] the saved value; equal to it means unchanged */
  set(name, value, saved) {
    if (value === saved) this.changes.delete(name);
    else this.changes.set(name, value);
    this.#draftChanged();
  }

  /** Go back to the saved values. */
  clear() {
    this.changes.clear();
    this.#dismissErrors();
    this.#draftChanged();
  }

  get isEmpty() {
    return !this.changes.size;
  }

  #draftChanged() {
    if (this.isEmpty) drafts.delete(this);
    else drafts.add(this);
    this.form.redraw();
    publish('drafts');
  }
}

/** Return the drafts that would be lost if the page were left. */
export function unsavedDrafts() {
  for (const draft of drafts) if (!draft.form.isConnected) drafts.delete(draft);
  return [...drafts];
}

/** Goes on at once if nothing is unsaved, else after people have decided about it. @type {(proceed: () => void) => void} */
let showLeaveDialog = (proceed) => proceed();

/** @param {(proceed: () => void) => void} dialog */
const setLeaveDialog = (dialog) => void (showLeaveDialog = dialog);

/** Do something that leaves the page; with unsaved changes, ask first. @param {() => void} proceed */
export const confirmLeave = (proceed) => (unsavedDrafts().length ? showLeaveDialog(proceed) : proceed());

addEventListener('beforeunload', (event) => {
  if (unsavedDrafts().length) event.preventDefault();
});

/* "Save" and "Cancel" below forms, and the dialog when people leave a form with unsaved changes. */

/** The end of a form. Both buttons are always there, so that nothing moves. A `disabled` Save button would keep Enter from saving. @param {Draft} draft @param {string} [cancelLabel] */
export const saveBar = (draft, cancelLabel = 'Cancel') => html`<p class="save" ?data-unsaved=${!draft.isEmpty}>
  <button class="primary" aria-disabled=${draft.isEmpty ? 'true' : nothing}>Save</button>
  <button type="button" ?disabled=${draft.isEmpty} @click=${() => draft.clear()}>${cancelLabel}</button>
  <span class="small dim">${draft.isEmpty ? '' : 'Unsaved changes'}</span></p>`;

/** Return the handler for a form's `submit` event. @param {Draft} draft */
export const saveOnSubmit = (draft) => async (/** @type {SubmitEvent} */ event) => {
  event.preventDefault();
  if (!draft.isEmpty && (await draft.save())) draft.clear();
};

/** Check a draft's form as on submission; the browser points at invalid fields. @param {Draft} draft */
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
