// @ts-check
/** The table of jobs: its head, with which people sort, size and choose columns, and its rows. */

import { openMenuBelow } from '../../elements/menu.js';
import { html } from '../../vendor/lit-html.js';
import { Component } from '../../lib/component.js';
import { navigate, route, withQuery } from '../../lib/browser/route.js';
import { chooseColumns, chosenColumns } from '../../lib/jobs/column-choice.js';
import { allowDrop, canWait, drop, startDragging } from '../../lib/jobs/conditions.js';
import { BY_IMPORTANCE, COLUMNS, readOrder } from './columns.js';

/** @typedef {import('../../lib/farm/farm.js').Job} Job */

const GAP = 14; // between two columns, in pixels
const KEY_STEP = 16; // pixels by which an arrow key sizes a column

/** The width of the table in pixels. */
let room = 0;

/** Tell the table how wide it is. @param {number} wide */
export function setTableRoom(wide) {
  room = wide;
}

/** Return the shown columns with their widths. @returns {{column: import('./columns.js').Column, wide: number}[]} */
function shownColumns() {
  const chosen = chosenColumns();
  if (chosen) return COLUMNS.filter(({ id }) => id in chosen).map((column) => ({ column, wide: chosen[column.id] }));
  let left = room;
  const fitting = BY_IMPORTANCE.filter((id) => (left -= GAP + (COLUMNS.find((column) => column.id === id)?.wide ?? 0)) > 0);
  return COLUMNS.filter(({ id }) => fitting.includes(id)).map((column) => ({ column, wide: column.wide }));
}

/** Return the widths of the columns for CSS: what is left goes to the name, and until people size columns also to problems. */
export const columnWidths = () =>
  shownColumns().map(({ column: { id }, wide }) => (id === 'name' ? `minmax(${wide / 2}px, 1fr)` : id === 'problem' && !chosenColumns() ? `minmax(${wide}px, 1.5fr)` : `${wide}px`)).join(' ');

/** @param {Job} job */
export const tableRow = (job) => html`<div class="table-row" ?data-leaving=${Boolean(job.delete_requested_at)}
  draggable=${canWait(job)} @dragstart=${startDragging(job)} @dragover=${allowDrop(job)} @drop=${drop(job)}>${shownColumns().map(
  ({ column }) => html`<span class=${column.isNumber ? 'number' : 'ellipsis'} data-column=${column.id}>${column.cell(job)}</span>`,
)}</div>`;

class JobTableHead extends Component {
  /** The column that is being sized, with its width at first. */
  #sized = { id: '', from: 0, wide: 0 };

  get topics() {
    return ['route', 'columns'];
  }

  draw() {
    const { column: sortedBy, isReversed } = readOrder(route.query.get('sort') ?? '');
    return html`<div class="table-row" role="group" aria-label="Columns">${shownColumns().map(({ column, wide }) => {
      const isSorted = column === sortedBy;
      return html`<span class=${column.isNumber ? 'number' : ''}><button class="quiet" data-quick aria-pressed=${String(isSorted)} title=${`${column.order}${isSorted ? ', reversed' : ''}`}
          @click=${() => navigate(withQuery({ sort: `${isSorted && !isReversed ? '-' : ''}${column.id}` }), { replace: true })}>${column.name}${isSorted ? (isReversed ? ' ↑' : ' ↓') : ''}</button>
        <i class="size" role="separator" tabindex="0" aria-orientation="vertical" aria-label=${`Width of ${column.name}`} aria-valuenow=${wide}
          @pointerdown=${(/** @type {PointerEvent} */ event) => this.#startSizing(event, column.id)} @pointermove=${(/** @type {PointerEvent} */ event) => this.#size(event)}
          @dblclick=${() => setWidth(column.id, column.wide)} @keydown=${(/** @type {KeyboardEvent} */ event) => sizeWithKeys(event, column.id, wide)}></i></span>`;
    })}</div>
    <button class="quiet choose" aria-label="Choose columns" title="Choose columns" @click=${openMenuBelow}>⋯</button>
    <div popover class="menu">${COLUMNS.map(
      (column) => html`<label><input type="checkbox" .checked=${shownColumns().some((one) => one.column === column)} ?disabled=${column.id === 'name'}
        @change=${() => toggleColumn(column)}> ${column.name}</label>`,
    )}<button class="quiet" ?disabled=${!chosenColumns()} @click=${() => chooseColumns(null)}>Usual columns</button></div>`;
  }

  /** @param {PointerEvent} event @param {string} id */
  #startSizing(event, id) {
    const handle = /** @type {HTMLElement} */ (event.currentTarget ?? event.target);
    handle.setPointerCapture(event.pointerId);
    this.#sized = { id, from: event.clientX, wide: /** @type {HTMLElement} */ (handle.parentElement).offsetWidth };
    event.preventDefault();
  }

  /** @param {PointerEvent} event */
  #size({ clientX, pointerId, target }) {
    if (/** @type {Element} */ (target).hasPointerCapture(pointerId)) setWidth(this.#sized.id, this.#sized.wide + clientX - this.#sized.from);
  }
}

/** @param {KeyboardEvent} event @param {string} id @param {number} wide */
function sizeWithKeys(event, id, wide) {
  const step = { ArrowLeft: -KEY_STEP, ArrowRight: KEY_STEP }[event.key];
  if (!step) return;
  setWidth(id, wide + step);
  event.preventDefault();
}

const widths = () => Object.fromEntries(shownColumns().map(({ column, wide }) => [column.id, wide]));

/** @param {string} id @param {number} wide */
const setWidth = (id, wide) => chooseColumns({ ...widths(), [id]: wide });

/** Show a column, or hide it. @param {import('./columns.js').Column} column */
function toggleColumn({ id, wide }) {
  const { [id]: shown, ...others } = widths();
  chooseColumns(shown ? others : { ...others, [id]: wide });
}

customElements.define('job-table-head', JobTableHead);
