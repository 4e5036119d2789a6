// @ts-check
/** The settings of this browser: name, notifications and shortcuts. */

import { saveBar, saveOnSubmit } from '../../elements/unsaved.js';
import { askToNotify } from '../../lib/jobs/job-notifications.js';
import { Draft } from '../../lib/browser/drafts.js';
import { html } from '../../vendor/lit-html.js';
import { me, saveMe } from '../../lib/browser/me.js';
import { Component } from '../../lib/component.js';

class ThisBrowser extends Component {
  #draft = new Draft(this, async () => (saveMe({ name: this.#draft.get('name', me.name).trim() }), true));

  get topics() {
    return ['me'];
  }

  draw() {
    return html`<div class="settings">
      <div class="setting"><label for="my-name">Your name</label>
        <form @submit=${saveOnSubmit(this.#draft)}><input id="my-name" autocomplete="username" .value=${this.#draft.get('name', me.name)} aria-describedby="my-name-words"
          @input=${(/** @type {any} */ event) => this.#draft.set('name', event.target.value, me.name)}>
        <p class="small dim" id="my-name-words">Your user name as shown on your jobs. The journal uses it, too.</p>${saveBar(this.#draft)}</form></div>
      <div class="setting"><label for="my-jobs">Notify me of my jobs</label>
        <div><input type="checkbox" id="my-jobs" .checked=${me.mine} ?disabled=${!me.name} aria-describedby="my-jobs-words"
          @change=${(/** @type {any} */ event) => (saveMe({ mine: event.target.checked }), event.target.checked && void askToNotify())}>
        <p class="small dim" id="my-jobs-words">When they finish or fail, while this page is open. For other jobs, use “Notify me” on the job’s page.</p></div></div>
      <div class="setting"><label for="my-keys">Single-key shortcuts</label>
        <div><input type="checkbox" id="my-keys" .checked=${me.keys} aria-describedby="my-keys-words"
          @change=${(/** @type {any} */ event) => saveMe({ keys: event.target.checked })}>
        <p class="small dim" id="my-keys-words">Such as <kbd>g</kbd> for jobs. Turn them off if you use speech input, or press keys by accident. Arrow keys, <kbd>Esc</kbd> and <kbd>Ctrl</kbd> <kbd>Z</kbd> keep working.</p></div></div>
    </div>`;
  }
}
customElements.define('this-browser', ThisBrowser);
