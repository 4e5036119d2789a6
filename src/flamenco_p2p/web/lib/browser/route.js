// @ts-check
/**
 * The page's address: which view it shows, and with which query. Everything that people may want to
 * find again is part of it.
 *
 * Links within the page change the address without loading the page again. The topic `route` tells
 * components about it.
 */

import { confirmLeave, unsavedDrafts } from './drafts.js';
import { publish, subscribe } from '../farm/topics.js';
import { farm } from '../farm/farm.js';

/** Whether this browser runs on the node's machine: then it can change programs there. */
export const isOnNodesMachine = /^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname);

/** @typedef {{view: string, id: string, part: string, query: URLSearchParams}} Route */

/** @returns {Route} */
function readAddress() {
  const [view = '', id = '', part = ''] = location.pathname.split('/').slice(1).map(decodeURIComponent);
  return { view, id, part, query: new URLSearchParams(location.search) };
}

export let route = readAddress();
/** The address whose view is shown; while people go back, the browser's own address is ahead of it. */
let shownAddress = location.pathname + location.search;

/** Open an address; `replace`: without a new entry in the browser's history. @param {string} address @param {{replace?: boolean}} [how] */
export function navigate(address, { replace = false } = {}) {
  if (address === currentAddress()) return;
  if (leavesForms(address) && unsavedDrafts().length) return confirmLeave(() => navigate(address, { replace }));
  if (!replace && needsReload()) return location.assign(address);
  history[replace ? 'replaceState' : 'pushState'](null, '', address);
  showAddress();
}

/** Return the present address with changes in its query; null removes a part. @param {Record<string, string | null>} changes */
export function withQuery(changes) {
  const query = new URLSearchParams(route.query);
  for (const [name, value] of Object.entries(changes)) {
    if (value) query.set(name, value);
    else query.delete(name);
  }
  const text = query.toString();
  return location.pathname + (text ? `?${text}` : '');
}

/** Change the query without a new entry in the browser's history. @param {Record<string, string | null>} changes */
export const replaceQuery = (changes) => navigate(withQuery(changes), { replace: true });

const currentAddress = () => location.pathname + location.search;

/** Whether the forms on the page would be gone at another address. @param {string} address */
const leavesForms = (address) => formPageOf(address) !== formPageOf(shownAddress);

/** Return the part of an address that decides which forms are shown. @param {string} address */
function formPageOf(address) {
  const { pathname, searchParams } = new URL(address, location.href);
  return `${pathname} ${searchParams.get('tab') ?? ''}`;
}

function showAddress() {
  route = readAddress();
  shownAddress = currentAddress();
  publish('route');
}

addEventListener('popstate', () => {
  const target = currentAddress();
  if (!leavesForms(target) || !unsavedDrafts().length) return showAddress();
  history.pushState(null, '', shownAddress);
  confirmLeave(() => navigate(target));
});
addEventListener('click', (event) => {
  const plain = event.button === 0 && !(event.metaKey || event.ctrlKey || event.shiftKey || event.altKey);
  const link = /** @type {Element} */ (event.target).closest?.('a');
  if (!plain || event.defaultPrevented || !link || link.target || link.hasAttribute('download')) return;
  if (link.origin !== location.origin || !/^\/((jobs|machines|settings|start)(\/.*)?)?$/.test(link.pathname)) return;
  if (link.hash && link.pathname + link.search === location.pathname + location.search) return; // within the page
  event.preventDefault();
  navigate(link.pathname + link.search);
});

/*
 * Reloads the page when the farm serves a newer version, or when it may connect to none of the present
 * nodes: browsers allow only those that were known when the page was loaded.
 *
 * The page reloads when people open another view, or after some time without input, and never while
 * there is unsaved input.
 */

const IDLE_MS = 60_000;
const NEW_PAGE_MS = 600_000; // reloading a newer page would hardly add nodes
const ownVersion = new URL(import.meta.url).pathname.split('/')[2];
const otherUrls = /** @type {HTMLMetaElement} */ (document.querySelector('meta[name=others]')).content;
const allowedOrigins = new Set(otherUrls.split(' ').filter(Boolean).map((url) => new URL(url).origin));
let lastInputAt = Date.now();
/** Fields with unsaved input. @type {Set<HTMLInputElement>} */
const editedFields = new Set();

/** Return the other nodes that this page may connect to. */
export const otherNodes = () =>
  (farm.cluster?.nodes ?? []).filter(({ id, url }) => id !== farm.node && url && allowedOrigins.has(new URL(url).origin));

/** Whether there is unsaved input. */
export function hasUnsavedInput() {
  for (const field of editedFields) if (!field.isConnected) editedFields.delete(field);
  return editedFields.size > 0 || unsavedDrafts().length > 0;
}

/** Whether the page should be reloaded and nothing would be lost. */
export function needsReload() {
  return ((farm.pageVersion !== '' && farm.pageVersion !== ownVersion) || hasNoKnownNode()) && !hasUnsavedInput();
}

/** Whether there are other nodes, but none that this page may connect to. */
function hasNoKnownNode() {
  const online = farm.cluster?.nodes.some((node) => node.online && node.url && node.id !== farm.node);
  return Boolean(online) && performance.now() > NEW_PAGE_MS && !otherNodes().some((node) => node.online);
}

for (const kind of ['keydown', 'pointerdown']) addEventListener(kind, () => (lastInputAt = Date.now()), true);
addEventListener('input', ({ target }) => {
  const field = /** @type {HTMLInputElement} */ (target);
  const isDraft = field.form?.querySelector('.save'); // handled by drafts.js
  if (!isDraft && field.matches('textarea, input:not([type=search], [type=range])')) editedFields.add(field);
}, true);
addEventListener('change', ({ target }) => {
  const field = /** @type {HTMLInputElement} */ (target);
  if (!field.form) editedFields.delete(field); // it is saved at once
}, true);
addEventListener('focusout', ({ target }) => {
  const field = /** @type {HTMLInputElement} */ (target);
  if (!field.form && field !== document.activeElement) editedFields.delete(field); // it is unchanged
}, true);
addEventListener('reset', ({ target }) => {
  for (const field of editedFields) if (field.form === target) editedFields.delete(field);
}, true);
subscribe(['clock'], () => {
  if (Date.now() - lastInputAt > IDLE_MS && needsReload()) location.reload();
});
