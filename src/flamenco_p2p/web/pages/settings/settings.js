// @ts-check
/** The settings of the whole farm, in sections. Settings of a single machine are in a file there. */

import '../journal.js';
import './settings-access.js';
import './settings-job-types.js';
import './settings-variables.js';
import { Draft, saveBar, saveOnSubmit } from '../../lib/browser/drafts.js';
import { distrustNetwork, trustNetwork } from '../../elements/network-obstacle.js';
import { actionButton } from '../../elements/action-button.js';
import { runAction } from '../../lib/farm/actions.js';
import { cachedGet, polledGet, request } from '../../lib/farm/api.js';
import { farm, ownNode } from '../../lib/farm/farm.js';
import { html, keyed, nothing, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { navigate, route } from '../../lib/browser/route.js';
import { counted, durationText, formatTime, joinNames, readDuration } from '../../lib/format.js';
import { onNextFrame } from '../../lib/farm/topics.js';
import { DEPENDENT, SECTIONS, sectionUrl } from './sections.js';
import { askToNotify } from '../../lib/jobs/job-notifications.js';
import { me, saveMe } from '../../lib/browser/me.js';
import { SETTINGS_PATH } from '../../lib/farm/settings.js';

/** @typedef {{key: string, value?: any, default: any, kind: string, words: string, is_set: boolean, secret: boolean}} Setting */

/** What a section shows besides its settings. @type {Record<string, () => unknown>} */
const CONTENTS = {
  '': () => html`<farm-networks></farm-networks>`,
  access: () => html`<farm-access></farm-access>`,
  files: () => html`<farm-variables></farm-variables>`,
  tags: () => html`<farm-tags></farm-tags>`,
  'job-types': () => html`<farm-job-types></farm-job-types>`,
  you: () => html`<this-browser></this-browser>`,
  journal: () => html`<farm-journal></farm-journal>`,
  more: () => documentation,
};

class SettingsView extends Component {
  /** The edited values, by the setting's key. */
  #draft = new Draft(this, () => this.#save());

  get topics() {
    return ['settings', 'route'];
  }

  draw() {
    const section = SECTIONS.find(({ id }) => id === route.id) ?? SECTIONS[0];
    const { data, error } = cachedGet(SETTINGS_PATH, farm.settingsVersion, 200);
    const fields = (/** @type {Record<string, string> | undefined} */ names) => {
      const found = Object.entries(names ?? {}).flatMap(([key, name]) => {
        const setting = data?.settings.find((/** @type {Setting} */ one) => one.key === key);
        return setting && this.#isShown(key, data.settings) ? { setting, name } : [];
      });
      return repeat(found, ({ setting }) => setting.key, ({ setting, name }) => this.#setting(setting, name));
    };
    const changed = (data?.settings ?? []).filter((/** @type {Setting} */ { key, is_set }) => is_set && key in (section.advanced ?? {})).length;
    return html`<nav class="sections" aria-label="Settings">
        ${SECTIONS.map((each) => html`<a href=${sectionUrl(each)} aria-current=${each === section ? 'page' : nothing}>${each.name}</a>`)}
      </nav>
      <section class="section">
        <h1>${section.name}</h1>
        <p class="dim" ?hidden=${!section.words}>${section.words}</p>
        ${error ? html`<p role="alert">${error}</p>` : ''}
        ${data && section.settings ? html`<form class="settings" @submit=${saveOnSubmit(this.#draft)}>
          ${fields(section.settings)}
          ${section.advanced ? keyed(section.id, html`<details class="settings"><summary>Advanced${changed ? `, ${changed} changed` : ''}</summary>${fields(section.advanced)}</details>`) : ''}
          ${saveBar(this.#draft)}</form>` : ''}
        ${CONTENTS[section.id]?.() ?? ''}
      </section>`;
  }

  /** Whether a setting has a meaning now. @param {string} key @param {Setting[]} settings */
  #isShown(key, settings) {
    if (!key.startsWith(DEPENDENT.prefix) || key === DEPENDENT.switch) return true;
    return this.#draft.get(DEPENDENT.switch, settings.find((one) => one.key === DEPENDENT.switch)?.value);
  }

  /** Move the focus to the setting in the address, once. */
  afterDraw() {
    const wanted = route.query.get('find');
    const field = wanted && document.getElementById(wanted in (SECTIONS.find(({ id }) => id === route.id)?.browser ?? {}) ? wanted : `setting-${wanted}`);
    if (!field) return;
    field.closest('details')?.setAttribute('open', '');
    field.focus();
    field.scrollIntoView({ block: 'center' });
    onNextFrame(() => navigate(location.pathname, { replace: true }));
  }

  /** @param {Setting} setting @param {string} name */
  #setting(setting, name) {
    const id = `setting-${setting.key}`;
    return html`<div class="setting" ?data-set=${setting.is_set}>
      <label for=${id}>${name}</label>
      <div>${this.#control(setting, id)}
        <p class="small dim" id=${`${id}-words`}>${setting.words}
          ${setting.key === 'shared_storage_path' && setting.value ? html`<storage-check path=${setting.value}></storage-check>` : ''}
          ${CHANNELS[setting.key] && setting.is_set ? html`<message-test channel=${CHANNELS[setting.key]}></message-test>` : ''}
          ${setting.is_set ? html`<button type="button" class="quiet" @click=${() => this.#reset(setting)}>${setting.secret ? 'Remove' : `Reset to the default: ${formatValue(setting.default)}`}</button>` : ''}</p></div>
    </div>`;
  }

  /** @param {Setting} setting @param {string} id */
  #control(setting, id) {
    const { key, kind, value, secret } = setting;
    if (kind === 'flag') {
      return html`<input type="checkbox" id=${id} aria-describedby=${`${id}-words`} .checked=${this.#draft.get(key, value)}
        @change=${(/** @type {any} */ { target }) => this.#draft.set(key, target.checked, value)}>`;
    }
    const text = fieldText(setting);
    return html`<input id=${id} aria-describedby=${`${id}-words`} type=${secret ? 'password' : kind === 'count' ? 'number' : 'text'} min="0"
      autocomplete=${secret ? 'new-password' : 'off'} placeholder=${secret && setting.is_set ? 'Set, but hidden' : key === 'manager_name' ? farm.name : String(formatValue(setting.default))}
      .value=${this.#draft.get(key, text)} @input=${(/** @type {any} */ { target }) => this.#draft.set(key, target.value, text)}>`;
  }

  /** Save all edited values. */
  #save() {
    const settings = [...this.#draft.changes.keys()].flatMap((key) => cachedGet(SETTINGS_PATH).data.settings.find((/** @type {Setting} */ one) => one.key === key) ?? []);
    return save(new Map(settings.map((setting) => [setting, parseField(setting, this.#draft.get(setting.key, ''))])));
  }

  /** @param {Setting} setting */
  async #reset(setting) {
    if (await save(new Map([[setting, null]]))) this.#draft.set(setting.key, undefined);
  }
}

/** Return a setting's value as text for its field. @param {Setting} setting */
const fieldText = ({ kind, value }) => String(kind === 'networks' ? value.join(', ') : kind === 'duration' ? durationText(value) : (value ?? ''));

/** Return the value for a field's text. @param {Setting} setting @param {any} input */
const parseField = ({ kind }, input) => (kind === 'count' ? (input ? Number(input) : null) : kind === 'networks' ? input.split(/[\s,]+/).filter(Boolean) : kind === 'duration' ? readDuration(input) : input);

/** @param {any} value */
const formatValue = (value) => (value === '' || (Array.isArray(value) && !value.length) ? 'none' : value === true ? 'on' : value === false ? 'off' : durationText(value));

/** Save settings together; return whether the farm accepted them. @param {Map<Setting, any>} changes null: the default */
async function save(changes) {
  const all = [...changes];
  const set = (/** @type {(change: [Setting, any]) => any} */ to) => () => request('PATCH', SETTINGS_PATH, Object.fromEntries(all.map((change) => [change[0].key, to(change)])));
  const undo = all.some(([{ secret }]) => secret) ? undefined : set(([{ is_set, value }]) => (is_set ? value : null));
  return (await runAction([all], set(([, value]) => value), () => (farm.cluster?.nodes.every(({ online }) => online) ? 'Saved for all machines.' : 'Saved. Machines that are not connected get it when they return.'), undo)).length > 0;
}

/** Whether the machine that serves this page can use the shared folder. */
class StorageCheck extends Component {
  static observedAttributes = ['path'];
  /** @type {{is_usable: boolean, cause: string} | null} */
  #found = null;
  #checkedAt = 0;

  async attributeChangedCallback() {
    this.#checkedAt = Date.now();
    const path = this.getAttribute('path');
    this.#found = null;
    const found = await request('POST', '/api/v3/configuration/check/shared-storage', { path }).catch(() => null);
    if (path === this.getAttribute('path')) this.#found = found;
    this.redraw();
  }

  draw() {
    const here = ownNode()?.name;
    return this.#found && html`<span class=${this.#found.is_usable ? '' : 'fails'}>On ${here}, at ${formatTime(this.#checkedAt)}: ${this.#found.cause}</span>`;
  }
}

/** Channels for notifications, by the setting with their address. @type {Record<string, string>} */
const CHANNELS = { 'chat.webhook': 'chat', 'mail.server': 'mail' };

/** A button that sends a test message, and whether messages arrive. */
class MessageTest extends Component {
  #result = '';
  #isSent = false;
  #seen = { version: 0, known: '' }; // other settings, or a new failure, outdate the result
  #isSending = false;

  get topics() {
    return ['farm'];
  }

  draw() {
    const known = farm.cluster?.failing_channels?.[this.getAttribute('channel') ?? ''] ?? '';
    if (farm.settingsVersion !== this.#seen.version || (known && known !== this.#seen.known)) this.#result = '';
    this.#seen = { version: farm.settingsVersion, known };
    return html`<button type="button" class="quiet" ?disabled=${this.#isSending} @click=${() => this.#send()}>Send a test message</button>
      <span role="status" class=${this.#result && this.#isSent ? '' : 'fails'}>${this.#isSending ? '' : this.#result || known}</span>`;
  }

  async #send() {
    this.#isSending = true;
    this.#isSent = false;
    this.redraw();
    try {
      const { trouble } = await request('POST', `/api/p2p/v1/messages/${this.getAttribute('channel')}/try`);
      [this.#result, this.#isSent] = [trouble || SENT, !trouble];
    } catch (error) {
      this.#result = /** @type {Error} */ (error).message;
    }
    this.#isSending = false;
    this.redraw();
  }
}

const SENT = 'The test message was accepted. Check that it has arrived.';

/** Other farms nearby, and the networks on which new machines may join. */
class FarmNetworks extends Component {
  get topics() {
    return ['farm'];
  }

  draw() {
    const strangers = farm.cluster?.strangers ?? [];
    if (farm.cluster?.locked) return null;
    const { data } = polledGet('/api/p2p/v1/node/networks');
    const networks = [...(data?.networks ?? []), ...(data?.vpns ?? []).map((/** @type {any} */ one) => ({ ...one, interface: `${one.interface}, a VPN` }))];
    const joined = [...new Map(networks.flatMap((one) => one.joined ?? []).map((one) => [one.id, one])).values()];
    return html`${strangers.length ? html`<h2>Other farms nearby</h2><ul class="rows">${repeat(strangers, ({ farm }) => farm, (one) => html`<li>
        <span><strong>${one.name}</strong> <span class="dim">on ${one.node_name}</span></span>
        ${actionButton(acceptFarm, [one])}</li>`)}</ul>` : ''}
      ${networks.length ? html`<h2>This machine’s networks</h2><p class="dim">On a trusted network, everybody can use the farm, and new machines join. Elsewhere it is closed to strangers.</p>
        <ul class="rows">${repeat(networks, (/** @type {any} */ one) => one.fingerprint, (/** @type {any} */ one) => html`<li><span>${one.network} <span class="dim">${one.interface}${one.is_public ? ', public addresses' : ''}</span></span>
          ${one.is_trusted ? html`<span class="dim">trusted</span> ${actionButton(distrustNetwork, [one.fingerprint])}` : html`<span class="dim">not trusted</span> ${actionButton(trustNetwork, [one.fingerprint])}`}</li>`)}</ul>` : ''}
      ${joined.length ? html`<h2>Are all these machines yours?</h2><p class="dim">If so, there is nothing to do. This machine first met them on a network that you no longer trust, and they stay in the farm. Remove only a stranger’s, which can still see the jobs and run programs on your machines.</p>
        <ul class="rows">${repeat(joined, ({ id }) => id, (one) => html`<li><span>${one.name}</span> ${actionButton(removeMachine, [one])}</li>`)}</ul>` : ''}`;
  }
}

/** @type {import('../../elements/action-button.js').Action<{id: string, name: string}>} */
const removeMachine = {
  name: 'Remove',
  fits: Boolean,
  confirm: ([{ name }]) => `Results that only ${name} has are lost. Remove it?`,
  act: (all) => runAction(all, ({ id }) => request('DELETE', `/api/p2p/v1/nodes/${id}?even_if_on=true`), () => `${all[0].name} is removed.`),
};

/** @type {import('../../elements/action-button.js').Action<any>} */
const acceptFarm = { name: 'Accept', fits: Boolean, confirm: ([{ name }]) => `Merge ${name} with this farm permanently?`, act: ([stranger]) => accept(stranger) };

/** @param {any} stranger */
const accept = (stranger) =>
  runAction([stranger], () => request('POST', '/api/p2p/v1/cluster/accept', { farm: stranger.farm, name: stranger.name }), () => `${stranger.name} is merging with this farm.`);

const documentation = html`<ul class="rows">
  <li><a href="/docs">Help</a><span class="dim">The complete manual, also without Internet access</span></li>
  <li><a href="/api/v3/swagger-ui/">The API</a><span class="dim">All requests that programs can send, and a form to try them</span></li>
  <li><a href="/api/p2p/v1/openapi">OpenAPI</a><span class="dim">The API’s description for programs</span></li>
</ul>`;

customElements.define('farm-networks', FarmNetworks);
customElements.define('message-test', MessageTest);
customElements.define('storage-check', StorageCheck);
customElements.define('settings-view', SettingsView);

/** The settings of this browser: name, notifications and shortcuts. */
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

/* The tags that workers can have and jobs can require. */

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
