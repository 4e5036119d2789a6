// @ts-check
/** The tags that workers can have and jobs can require. */

import { saveBar, saveOnSubmit } from '../../elements/unsaved.js';
import { actionButton } from '../../elements/action-button.js';
import { runAction } from '../../lib/farm/actions.js';
import { request } from '../../lib/farm/api.js';
import { Draft } from '../../lib/browser/drafts.js';
import { farm } from '../../lib/farm/farm.js';
import { html, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { counted, joinNames } from '../../lib/format.js';

/** @typedef {import('../../lib/farm/farm.js').Tag} Tag */

class FarmTags extends Component {
  /** The edited values, by the tag's id and the field's name. */
  #draft = new Draft(this, () => this.#save());

  get topics() {
    return ['tags', 'workers'];
  }

  draw() {
    return html`<p class="dim">A job with a tag is rendered only by machines that have the tag. Jobs without a tag are rendered by all machines.</p>
      <form @submit=${saveOnSubmit(this.#draft)}><ul class="rows">${repeat(farm.tags, (tag) => tag.id, (tag) => {
        const count = [...farm.workers.values()].filter((worker) => worker.tags?.some(({ id }) => id === tag.id)).length;
        return html`<li>
          <input aria-label="Name" required .value=${this.#draft.get(`${tag.id} name`, tag.name)} @input=${this.#write(tag, 'name')}>
          <input aria-label="Description" placeholder="Description" .value=${this.#draft.get(`${tag.id} description`, tag.description ?? '')} @input=${this.#write(tag, 'description')}>
          <span class="dim small">${counted(count, 'machine')}</span>
          ${actionButton(remove, [tag])}</li>`;
      })}</ul>${farm.tags.length ? saveBar(this.#draft) : ''}</form>
      <form @submit=${(/** @type {any} */ event) => create(event)}><input name="name" aria-label="New tag" placeholder="New tag, such as gpu" required> <button>Create</button></form>`;
  }

  /** @param {Tag} tag @param {'name' | 'description'} field */
  #write = (tag, field) => (/** @type {any} */ { target }) => this.#draft.set(`${tag.id} ${field}`, target.value, tag[field] ?? '');

  async #save() {
    const changed = farm.tags.flatMap((tag) => {
      const { name, description } = { name: this.#draft.get(`${tag.id} name`, tag.name), description: this.#draft.get(`${tag.id} description`, tag.description) };
      return name === tag.name && description === tag.description ? [] : [{ tag, to: { ...tag, name, description } }];
    });
    const put = (/** @type {Tag} */ to) => request('PUT', `/api/v3/worker-mgt/tag/${to.id}`, to);
    const saved = await runAction(changed, ({ to }) => put(to), () => `Saved ${joinNames(changed.map(({ to }) => `“${to.name}”`))}.`, ({ tag }) => put(tag));
    return saved.length === changed.length;
  }
}

/** @type {import('../../elements/action-button.js').Action<Tag>} */
const remove = {
  name: 'Delete', fits: Boolean, confirm: ([{ name }]) => `Delete “${name}” permanently?`,
  act: ([tag]) => runAction([tag], () => request('DELETE', `/api/v3/worker-mgt/tag/${tag.id}`), () => `“${tag.name}” is deleted. Its jobs stay restricted to the machines that had it.`),
};

/** @param {SubmitEvent} event */
async function create(event) {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  const name = String(new FormData(form).get('name'));
  const [made] = await runAction([name], () => request('POST', '/api/v3/worker-mgt/tags', { name }), () => `Created “${name}”. Assign it to machines on their pages.`);
  if (made) form.reset();
}

customElements.define('farm-tags', FarmTags);
