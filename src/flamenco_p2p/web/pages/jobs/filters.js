// @ts-check
/** The filters of the list of jobs: menus that write terms of the search, kinds of jobs, and saved searches. */

import { openMenuBelow } from '../../elements/menu.js';
import { farm } from '../../lib/farm/farm.js';
import { html, nothing } from '../../vendor/lit-html.js';
import { me, saveMe } from '../../lib/browser/me.js';
import { navigate, route, withQuery } from '../../lib/browser/route.js';
import { jobFilter, projectOf, queryValue, submitterOf, withQueryValue } from '../../lib/jobs/job-search.js';
import { removeSearch, saveSearch, savedSearches, searchLabel } from '../../lib/jobs/saved-searches.js';
import { KINDS, kindOf } from '../../lib/jobs/summary.js';
import { compareNames, formatNumber } from '../../lib/format.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

const DATES = [['today', 'Today'], ['7d', 'Last 7 days'], ['30d', 'Last 30 days'], ['365d', 'Last year']];

/** Return the menus for person, project and date; those with nothing to choose are left out. */
export function filterMenus() {
  const jobs = [...farm.jobs.values()];
  return [menu('user', 'Person', valuesOf(jobs, submitterOf)), menu('project', 'Project', valuesOf(jobs, projectOf)), menu('since', 'Submitted', DATES)];
}

/** @param {Job[]} jobs @param {(job: Job) => string} field */
const valuesOf = (jobs, field) => [...new Set(jobs.map(field))].filter(Boolean).sort(compareNames).map((value) => [value, value]);

/** @param {string} field @param {string} name @param {string[][]} choices */
function menu(field, name, choices) {
  const query = route.query.get('q') ?? '';
  const present = queryValue(query, field);
  const isKnown = !present || choices.some(([value]) => value.toLowerCase() === present);
  const all = [['', name], ...choices, ...(isKnown ? [] : [[present, present]])];
  if (choices.length < 2 && !present) return '';
  return html`<select aria-label=${name} ?data-set=${Boolean(present)}
    @change=${(/** @type {any} */ event) => navigate(withQuery({ q: withQueryValue(query, field, event.target.value) }), { replace: true })}>
    ${all.map(([value, text]) => html`<option value=${value} .selected=${value.toLowerCase() === present}>${text}</option>`)}</select>`;
}

/** Return links to the kinds of jobs, each with its number, and to the saved searches. @param {Job[]} found @param {string} kind the shown one */
export function kindLinks(found, kind) {
  /** @type {Record<string, number>} */
  const counts = { '': found.length + (route.query.get('q') ? 0 : farm.archivedCount) };
  for (const job of found) counts[kindOf(job)] = (counts[kindOf(job)] ?? 0) + 1;
  return html`${[{ kind: '', name: 'All' }, ...KINDS].map((each) => html`<a href=${withQuery({ show: each.kind })} ?hidden=${!counts[each.kind] && each.kind && each.kind !== kind}
      aria-current=${each.kind === kind ? 'true' : nothing}>${each.name} <span class="dim">${formatNumber(counts[each.kind] ?? 0)}</span></a>`)}
    <a href=${withQuery({ show: 'bin' })} aria-current=${kind === 'bin' ? 'true' : nothing}>Deleted</a>
    ${savedLinks()}`;
}

/** Return the link to the own jobs, or the question whose they are, to be answered without typing. @param {string} query @param {string} mine */
function ownJobs(query, mine) {
  const people = valuesOf([...farm.jobs.values()], submitterOf);
  const isKnown = me.name && (!people.length || [...farm.jobs.values()].some(jobFilter(mine)));
  if (isKnown || !people.length) return html`<a href=${withQuery({ q: query === mine ? '' : mine })} ?hidden=${!me.name} aria-current=${query === mine ? 'true' : nothing}>Mine</a>`;
  return html`<button class="quiet" @click=${openMenuBelow}>Mine</button><div popover class="menu" aria-label="Who are you?"><p class="small dim">Who are you?</p>${people.map(([name]) => html`<button @click=${() => {
    saveMe({ name });
    navigate(withQuery({ q: `user:"${name}"` }));
  }}>${name}</button>`)}</div>`;
}

/** Return links to the saved searches, and the button that saves this one. */
function savedLinks() {
  const here = new URLSearchParams([...route.query].filter(([name, value]) => value && ['q', 'show', 'sort'].includes(name))).toString();
  const saved = savedSearches();
  const [query, mine] = [route.query.get('q') ?? '', `user:"${me.name}"`];
  const isSaved = saved.find((each) => each.query === here);
  return html`${ownJobs(query, mine)}
    ${saved.map((each) => html`<a href=${`/jobs?${each.query}`} aria-current=${each.query === here ? 'true' : nothing}>${each.name || searchLabel(each.query, KINDS)}</a>`)}
    ${isSaved ? html`<button class="quiet" @click=${() => removeSearch(isSaved)}>Remove saved search</button>`
      : html`<button class="quiet" ?hidden=${!here || query === mine} @click=${openMenuBelow}>Save search</button>
        <form popover class="menu" @submit=${(/** @type {any} */ event) => {
          event.preventDefault();
          saveSearch(event.target.elements.name.value, here);
          event.target.hidePopover();
        }}><label>Name <input name="name" autofocus placeholder=${searchLabel(here, KINDS)} maxlength="60"></label> <button>Save</button></form>`}`;
}
