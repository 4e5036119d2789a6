// @ts-check
/** The settings of this browser, and how they move to another node. */

import { publish } from '../farm/topics.js';

/*
 * Takes this browser's settings along when the page moves to another node: browsers store them by
 * address.
 *
 * They travel behind the `#` of the new address, which browsers never send to a machine. There they
 * are restored before any other module reads them (app.js loads this module first). Existing values
 * are kept, and lists are merged.
 */

const PREFIX = '#with=';

/** Return the end of the new address. @param {Record<string, string>} awaited the status of each followed job */
export function handOffHash(awaited) {
  const { me, views, theme } = localStorage;
  return PREFIX + encodeURIComponent(JSON.stringify({ me, views, theme, awaited }));
}

/** @param {string} text */
function restore(text) {
  const { me, views, theme, awaited } = JSON.parse(decodeURIComponent(text));
  const own = JSON.parse(localStorage.me ?? '{}');
  const received = JSON.parse(me ?? '{}');
  const jobs = union(own.jobs, received.jobs);
  localStorage.me = JSON.stringify({ ...received, ...(own.name ? own : {}), jobs });
  localStorage.views = JSON.stringify(union(JSON.parse(localStorage.views ?? '[]'), JSON.parse(views ?? '[]')));
  if (theme) localStorage.theme ??= theme;
  sessionStorage.awaited = JSON.stringify(awaited ?? {});
}

/** @param {string[]} [own] @param {string[]} [received] */
const union = (own = [], received = []) => [...new Set([...own, ...received])];

if (location.hash.startsWith(PREFIX)) {
  try {
    restore(location.hash.slice(PREFIX.length));
  } catch {
    // not written by this page
  }
  history.replaceState(null, '', location.pathname + location.search);
}

/*
 * The settings of the person at this browser: a name for the journal, notifications and shortcuts.
 * They are stored only here. Until people type a name, it is that of the machine's user, if the page is
 * open on the machine that serves it.
 */

const KEY = 'me';
const user = document.querySelector('meta[name=person]')?.getAttribute('content') ?? '';

/**
 * `mine`: notify about all own jobs; `jobs`: and about these. `keys`: single-key shortcuts are on.
 * @type {{name: string, mine: boolean, jobs: string[], keys: boolean}}
 */
export const me = { name: '', mine: false, jobs: [], keys: true };

/** Read what this browser has stored. @param {string | null} stored */
function load(stored) {
  try {
    const { name, mine, jobs, keys } = JSON.parse(stored ?? '{}');
    Object.assign(me, { name: String(name || user), mine: mine === true, jobs: Array.isArray(jobs) ? jobs : [], keys: keys !== false });
  } catch {
    return; // not written by this page
  }
}

/** @param {Partial<typeof me>} changes */
export function saveMe(changes) {
  Object.assign(me, changes);
  localStorage.setItem(KEY, JSON.stringify(me));
  publish('me');
}

addEventListener('storage', (event) => {
  if (event.key !== KEY) return;
  load(event.newValue); // changed in another tab
  publish('me');
});
load(localStorage.getItem(KEY));
