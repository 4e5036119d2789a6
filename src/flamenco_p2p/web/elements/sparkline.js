// @ts-check
/** How busy a machine was in the last minutes, as small lines of percentages. */

import { html } from '../vendor/lit-html.js';

const MAX_VALUES = 80; // values that fit

/** Return a line, "" if there are too few values. @param {string} name @param {number[]} values */
export function sparkline(name, values) {
  const known = values.filter((value) => value >= 0);
  if (known.length < 2) return '';
  const points = known.map((value, at) => `${MAX_VALUES - known.length + at + 1},${100 - value}`).join(' ');
  const label = `${name}: ${known.at(-1)} %, at most ${Math.max(...known)} % recently`;
  return html`<span class="spark" role="img" aria-label=${label} title=${label}><svg viewBox="0 -4 80 108" preserveAspectRatio="none"><polyline points=${points}></polyline></svg>
    <span class="small">${name} <span class="dim">${known.at(-1)} %</span></span></span>`;
}

/** Return all lines of a machine, in a box that keeps its height before they are loaded. @param {any} machine from `/api/p2p/v1/machines?past` */
export function sparklines(machine) {
  /** @type {number[][]} */
  const busy = machine?.past?.busy ?? [];
  const names = ['Processor', 'Memory', 'Disk', 'Graphics', 'Graphics memory'];
  const lines = [0, 3, 4, 1, 2].map((at) => sparkline(names[at], busy.map((one) => one[at]))).filter(Boolean);
  return html`<div class="sparks">${lines}</div>`;
}
