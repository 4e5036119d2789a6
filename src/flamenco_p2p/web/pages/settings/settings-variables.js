// @ts-check
/**
 * Variables: the paths of folders and programs on each platform, with a preview of a path while people
 * edit them.
 *
 * Values that apply only to workers or only to users are kept unchanged.
 */

import { runAction } from '../../lib/farm/actions.js';
import { cachedGet, request } from '../../lib/farm/api.js';
import { Draft } from '../../lib/browser/drafts.js';
import { farm } from '../../lib/farm/farm.js';
import { html, keyed, repeat } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { onNextFrame } from '../../lib/farm/topics.js';
import { SETTINGS_PATH } from '../../lib/farm/settings.js';

const PATH = '/api/p2p/v1/variables';
const HAVE_DEFAULTS = ['blender', 'blenderArgs'];
const PLATFORMS = [['linux', 'Linux'], ['windows', 'Windows'], ['darwin', 'macOS']];

/** @typedef {{name: string, is_twoway: boolean, is_set: boolean, values: {value: string, platform?: string, platforms?: string[], audience?: string}[]}} Variable */

class FarmVariables extends Component {
  /** @type {Variable | null} */
  #open = null;
  #path = '';
  /** @type {{linux: string, windows: string, darwin: string} | string | null} */
  #preview = null;
  #timer = 0;
  /** Only marks the form as changed; the form has the values. */
  #draft = new Draft(this, () => this.#save());

  get topics() {
    return ['settings'];
  }

  draw() {
    const { data } = cachedGet(PATH, farm.settingsVersion, 200);
    const newest = [...farm.jobs.values()].at(-1);
    this.#path ||= String(newest?.settings.blendfile ?? '');
    return html`<h2>Variables</h2>
      <p class="dim">For folders with a different path on each platform, and for programs with their options.</p>
      <ul class="rows">${repeat(data?.variables ?? [], (/** @type {Variable} */ one) => one.name, (/** @type {Variable} */ one) => html`<li>
        <code>{${one.name}}</code>
        <span class="small dim ellipsis">${PLATFORMS.map(([platform]) => valueOn(one, platform)).filter((text, at, all) => text && all.indexOf(text) === at).join(' · ')}</span>
        <button @click=${() => this.#edit(one)}>Edit</button></li>`)}</ul>
      <button @click=${() => this.#edit({ name: '', is_twoway: true, is_set: false, values: [] })}>New variable</button>
      ${this.#open && keyed(this.#open.name, this.#form(this.#open))}`;
  }

  #close() {
    this.#open = null;
    this.#draft.clear();
  }

  /** @param {Variable} variable */
  #edit(variable) {
    this.#draft.clear();
    this.#open = variable;
    this.#preview = null;
    this.redraw();
    onNextFrame(() => void this.#showPreview()); // once the form is drawn
  }

  /** @param {Variable} variable */
  #form(variable) {
    const preview = this.#preview;
    const forAudience = variable.values.filter(hasAudience);
    return html`<form class="variable" @submit=${(/** @type {any} */ event) => (event.preventDefault(), this.#save())}
      @input=${(/** @type {any} */ { target }) => (target.name === 'path' || this.#draft.set('form', true), this.#previewSoon())}>
      <label>Name <input name="name" required pattern="[^{}]+" .value=${variable.name} ?readonly=${variable.is_set || variable.values.length > 0}></label>
      ${PLATFORMS.map(([platform, name]) => html`<label>${name} <input name=${platform} .value=${valueOn(variable, platform)}></label>`)}
      <p class="small dim" ?hidden=${!forAudience.length}>Also set, and kept: ${forAudience.map(({ value, audience, platform, platforms }) => html`<code>${value}</code> for ${audience} on ${platforms?.join(', ') || platform}. `)}</p>
      <label class="check"><input type="checkbox" name="twoway" .checked=${variable.is_twoway}> This is a folder: translate paths in it for each platform</label>
      <label>Preview a path <input name="path" .value=${this.#path} placeholder="/mnt/farm/shots/010.blend"></label>
      <dl class="preview" aria-live="polite">${typeof preview === 'string' ? html`<dd class="fails">${preview}</dd>` : preview
        ? PLATFORMS.map(([platform, name]) => html`<dt>${name}</dt><dd><code>${/** @type {any} */ (preview)[platform]}</code></dd>`) : ''}</dl>
      <p><button class="primary">Save</button> <button type="button" @click=${() => this.#close()}>Close</button>
      <button type="button" class="quiet" ?hidden=${!variable.is_set} @click=${() => this.#reset(variable)}>${HAVE_DEFAULTS.includes(variable.name) ? 'Reset to the default' : 'Remove'}</button></p>
    </form>`;
  }

  /** Return the form's values as the API expects them. */
  #formValues() {
    const form = new FormData(/** @type {HTMLFormElement} */ (this.querySelector('form')));
    const field = (/** @type {string} */ name) => String(form.get(name) ?? '');
    let values = PLATFORMS.filter(([platform]) => field(platform)).map(([platform]) => ({ platform, value: field(platform) }));
    // A value for one platform would outrank those for an audience on all platforms.
    if (values.length === PLATFORMS.length && values.every(({ value }) => value === values[0].value)) values = [{ platform: 'all', value: values[0].value }];
    values.push(.../** @type {any[]} */ (this.#open?.values.filter(hasAudience) ?? []));
    return { name: field('name'), path: field('path'), variable: { is_twoway: form.has('twoway'), values } };
  }

  #previewSoon() {
    clearTimeout(this.#timer);
    this.#timer = window.setTimeout(() => void this.#showPreview(), 150);
  }

  async #showPreview() {
    if (!this.querySelector('form')) return;
    const { name, path, variable } = this.#formValues();
    this.#path = path;
    const changes = name && variable.values.length ? { [`variables.${name}`]: variable } : {};
    this.#preview = path
      ? await request('POST', `${PATH}/preview`, { path, changes }).catch((error) => error.message)
      : null;
    this.redraw();
  }

  async #save() {
    const { name, variable } = this.#formValues();
    const [saved] = await runAction([name], () => request('PATCH', SETTINGS_PATH, { [`variables.${name}`]: variable }), () => `Saved {${name}}.`);
    if (saved) this.#close();
    return Boolean(saved);
  }

  /** @param {Variable} variable */
  async #reset({ name }) {
    await runAction([name], () => request('PATCH', SETTINGS_PATH, { [`variables.${name}`]: null }), () => `{${name}} is ${HAVE_DEFAULTS.includes(name) ? 'reset to the default' : 'removed'}.`);
    this.#close();
  }
}

/** Whether a value applies only to workers or only to users. @param {Variable['values'][number]} value */
const hasAudience = ({ audience = 'all' }) => audience !== 'all';

/** Return the value for a platform that applies to everybody. @param {Variable} variable @param {string} platform */
function valueOn({ values }, platform) {
  const plain = values.filter((one) => !hasAudience(one));
  const found = plain.findLast((one) => one.platform === platform || one.platforms?.includes(platform));
  return (found ?? plain.findLast((one) => one.platform === 'all'))?.value ?? '';
}

customElements.define('farm-variables', FarmVariables);
