// @ts-check
/** Searches the help while people type; without this script, the form opens a page with the results. */

import { html, render } from './vendor/lit-html.js';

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
