// @ts-check
/** For pages with text: the theme that people have chosen, a search while they type, forms to send requests of the API reference, and the buttons of /get. */

import './lib/browser/theme.js';
import { html, render } from './vendor/lit-html.js';

const MAX_SHOWN = 100_000; // characters of an answer

/** Add the form of an operation when it is opened. @param {Event} event */
function addForm({ target }) {
  const operation = /** @type {HTMLDetailsElement} */ (target);
  if (!operation.open || !operation.dataset.path || operation.dataset.worker !== undefined || operation.querySelector('form')) return;
  const place = operation.appendChild(document.createElement('div'));
  draw(place, operation.dataset, '');
}

/** @param {HTMLElement} place @param {DOMStringMap} operation @param {unknown} answer */
function draw(place, operation, answer) {
  const names = [...(operation.path ?? '').matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
  const fields = [...names, ...(operation.query ?? '').split(' ').filter(Boolean)];
  render(html`<form class="try" @submit=${(/** @type {any} */ event) => {
      event.preventDefault();
      void send(place, operation, new FormData(event.target));
    }}>
    ${fields.map((name) => html`<label>${name} <input name=${name} ?required=${names.includes(name)} autocomplete="off"></label>`)}
    ${operation.json === undefined ? '' : html`<label>body <textarea name="(body)" rows="6" spellcheck="false" .value=${'{}'}></textarea></label>`}
    <button>Send ${operation.method}</button></form>
    <div role="status">${answer}</div>`, place);
}

/** @param {HTMLElement} place @param {DOMStringMap} operation @param {FormData} values */
async function send(place, operation, values) {
  const path = (operation.path ?? '').replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(String(values.get(name))));
  const query = new URLSearchParams((operation.query ?? '').split(' ').flatMap((name) => (values.get(name) ? [[name, String(values.get(name))]] : [])));
  const address = path + (query.size ? `?${query}` : '');
  /** @type {RequestInit} */
  const options = { method: operation.method };
  if (operation.json !== undefined) Object.assign(options, { body: String(values.get('(body)')), headers: { 'Content-Type': 'application/json' } });
  draw(place, operation, html`<p class="dim">Waiting for the answer…</p>`);
  try {
    const response = await fetch(address, options);
    if (response.headers.get('Content-Type')?.startsWith('text/event-stream')) {
      void response.body?.cancel();
      return draw(place, operation, html`<p>This is a stream of events: <a href=${address}>open it</a>.</p>`);
    }
    const text = pretty(await response.text());
    draw(place, operation, html`<p><strong>${response.status} ${response.statusText}</strong> <code>${operation.method} ${address}</code></p>
      <pre>${text.slice(0, MAX_SHOWN)}${text.length > MAX_SHOWN ? '\n…' : ''}</pre>`);
  } catch (error) {
    draw(place, operation, html`<p class="fails">No answer came: ${/** @type {Error} */ (error).message}</p>`);
  }
}

/** @param {string} text */
function pretty(text) {
  try {
    return JSON.stringify(JSON.parse(text), null, 2);
  } catch {
    return text;
  }
}

document.addEventListener('toggle', addForm, true);
const linked = location.hash && document.getElementById(decodeURIComponent(location.hash.slice(1)));
if (linked instanceof HTMLDetailsElement) linked.open = true;

/* The buttons of /get. */

/** Copy by selecting: browsers offer `navigator.clipboard` only over https. @param {HTMLElement} button */
function copyLine(button) {
  getSelection()?.selectAllChildren(/** @type {Element} */ (button.parentElement?.querySelector('code')));
  button.textContent = document.execCommand('copy') ? 'Copied' : 'Press Ctrl+C';
}

/** @param {HTMLButtonElement} button */
async function fetchDownload(button) {
  const status = /** @type {HTMLElement} */ (button.parentElement?.nextElementSibling);
  button.disabled = true;
  Object.assign(status, { className: 'dim', textContent: 'Fetching. This takes a minute or two…' });
  const response = await fetch(button.dataset.fetch ?? '', { method: 'POST' }).catch(() => null);
  if (response?.ok) {
    location.hash = button.closest('details')?.id ?? '';
    return location.reload();
  }
  const answer = await response?.json().catch(() => null);
  Object.assign(status, { className: 'fails', textContent: answer?.message ?? 'The node did not answer. Try again.' });
  button.disabled = false;
}

document.addEventListener('click', ({ target }) => {
  if (!(target instanceof HTMLButtonElement)) return;
  if (target.dataset.copy !== undefined) copyLine(target);
  if (target.dataset.fetch) void fetchDownload(target);
});

/* Searches the help while people type; without this script, the form opens a page with the results. */

const PAUSE_MS = 120;
const field = /** @type {HTMLInputElement} */ (document.querySelector('input[type=search][name=q]'));
const main = /** @type {HTMLElement} */ (document.getElementById('main'));
const results = document.createElement('div');
const ownAddress = location.href;
/** The text of the page, which returns when the field is empty. */
const ownContent = [...main.childNodes];
let timer = 0;

/** @typedef {{heading: string, document: string, url: string, snippet: string[]}} Found */

async function search() {
  const query = field.value.trim();
  if (!query) {
    main.replaceChildren(...ownContent);
    return history.replaceState(null, '', ownAddress);
  }
  const address = `/docs?${new URLSearchParams({ q: query })}`;
  const response = await fetch(address, { headers: { Accept: 'application/json' } }).catch(() => null);
  if (!response?.ok || query !== field.value.trim()) return; // the last results stay until newer ones arrive
  show(query, await response.json());
  history.replaceState(null, '', address);
}

/** @param {string} query @param {Found[]} found */
function show(query, found) {
  render(html`<h1>${found.length ? 'Help about' : 'Nothing about'} “${query}”</h1>
    <ul class="results">${found.map((one) => html`<li><a href=${one.url}>${one.heading}</a> <span class="dim small">${one.document}</span>
      <p>${one.snippet.map((part, at) => (at % 2 ? html`<mark>${part}</mark>` : part))}</p></li>`)}</ul>`, results);
  if (!results.isConnected) main.replaceChildren(results);
}

field?.addEventListener('input', () => {
  clearTimeout(timer);
  timer = window.setTimeout(search, PAUSE_MS);
});
