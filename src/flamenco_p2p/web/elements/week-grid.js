// @ts-check
/**
 * Editor for a worker's sleep schedule: presets, a week to draw into, and fields.
 *
 * A schedule has one period of sleep on some days. If it lasts past midnight, it belongs to the day on
 * which it begins. Nothing changes before the form is saved.
 */

import { Draft, saveBar, saveOnSubmit } from '../lib/browser/drafts.js';
import { request } from '../lib/farm/api.js';
import { html, repeat } from '../vendor/lit-html.js';
import { Component } from '../lib/component.js';

const DAYS = ['mo', 'tu', 'we', 'th', 'fr', 'sa', 'su'];
const MINUTE_MS = 60_000;
const NAMES = ['Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday', 'Sunday'];

/** @typedef {{is_active: boolean, days_of_week: string, start_time: string, end_time: string, time_zone?: string, is_lazy?: boolean}} Schedule */

/** Presets, named by when the worker renders. @type {{name: string, sleeps: Partial<Schedule>}[]} */
export const PRESETS = [
  { name: 'Always', sleeps: { is_active: false } },
  { name: 'Nights', sleeps: { is_active: true, days_of_week: '', start_time: '08:00', end_time: '19:00' } },
  { name: 'Nights and weekends', sleeps: { is_active: true, days_of_week: 'mo tu we th fr', start_time: '08:00', end_time: '19:00' } },
  { name: 'Weekends', sleeps: { is_active: true, days_of_week: 'mo tu we th fr', start_time: '', end_time: '' } },
];

class WeekGrid extends Component {
  /** @type {Schedule} */
  #saved = NONE;
  /** The hour at which dragging began. @type {{day: number, hour: number} | null} */
  #dragStart = null;
  #draft = new Draft(this, async () => {
    const schedule = this.#schedule;
    const isSaved = await this.save(schedule);
    if (isSaved) this.#saved = schedule; // until the farm sends it
    return isSaved;
  });
  /** The schedule in words, from the farm. @type {{key: string, words: string, now: string}} */
  #description = { key: '', words: '', now: '' };
  /** Saves a schedule; returns whether the farm accepted it. @type {(schedule: Schedule) => Promise<boolean>} */
  save = async () => false;
  /** What would be lost if the worker slept at once. */
  lostWork = () => '';

  /** @param {Schedule | undefined} schedule */
  set schedule(schedule) {
    this.#saved = schedule ?? NONE;
    this.redraw();
  }

  get #schedule() {
    return this.#draft.get('schedule', this.#saved);
  }

  connectedCallback() {
    super.connectedCallback();
    this.repeat(MINUTE_MS, () => {
      this.#description.key = ''; // "until 19:00" becomes outdated
      this.redraw();
    });
  }

  draw() {
    const schedule = this.#schedule;
    const days = daysOf(schedule);
    const start = hourOf(schedule.start_time) ?? 0;
    const end = hourOf(schedule.end_time) ?? 24;
    const sleeps = (/** @type {number} */ day, /** @type {number} */ hour) => {
      if (!schedule.is_active) return false;
      if (start < end) return days.has(day) && hour >= Math.floor(start) && hour < end;
      return (days.has(day) && hour >= Math.floor(start)) || (days.has((day + 6) % 7) && hour < end);
    };
    return html`<form @submit=${saveOnSubmit(this.#draft)}>
      <p class="description" role="status">${this.#describe()}</p>
      <div class="fields" role="group" aria-label="When it renders">${PRESETS.map(({ name, sleeps }) => html`<button type="button"
        aria-pressed=${String(isLike(schedule, sleeps))} @click=${() => this.#set({ ...sleeps, is_lazy: true })}>${name}</button>`)}</div>
      <div class="week" aria-hidden="true" @pointerdown=${(/** @type {any} */ event) => this.#startDrag(event)}
        @pointermove=${(/** @type {any} */ event) => this.#drag(event)} @pointerup=${() => this.#endDrag()} @pointercancel=${() => this.#endDrag()}>
        ${repeat(NAMES, (name) => name, (name) => {
          const day = NAMES.indexOf(name);
          return html`<span class="day">${name.slice(0, 2)}</span>${Array.from({ length: 24 }, (_, hour) =>
            html`<i data-day=${day} data-hour=${hour} ?data-sleeps=${sleeps(day, hour)}></i>`)}`;
        })}
        <span></span>${[0, 6, 12, 18].map((hour) => html`<span class="hour">${hour}:00</span>`)}
      </div>
      <div class="fields">
        <label><input type="checkbox" .checked=${schedule.is_active} @change=${(/** @type {any} */ event) => this.#set({ is_active: event.target.checked })}> Sleep schedule on</label>
        <label>Start of sleep <input type="time" .value=${schedule.start_time} @change=${(/** @type {any} */ event) => this.#setTime(event, 'start_time')}></label>
        <label>End of sleep <input type="time" .value=${schedule.end_time} @change=${(/** @type {any} */ event) => this.#setTime(event, 'end_time')}></label>
        <span class="days" role="group" aria-label="Days on which the worker sleeps">${NAMES.map((name, day) => html`<button type="button" class="quiet" aria-label=${`${name.slice(0, 2)}, ${name}`}
          aria-pressed=${String(schedule.is_active && days.has(day))} @click=${() => this.#toggle(day)}>${name.slice(0, 2)}</button>`)}</span>
        <label><input type="checkbox" .checked=${Boolean(schedule.is_lazy)} @change=${(/** @type {any} */ event) => this.#set({ is_lazy: event.target.checked })}> Finish the current frame first</label>
      </div>
      <p class="dim small">The machine sleeps in the coloured hours. Drag over the week to change them, also past midnight. Time zone: ${schedule.time_zone || 'that of the manager'}.</p>
      ${saveBar(this.#draft)}</form>`;
  }

  /** Return the edited schedule in words, and what would be lost by saving it now. */
  #describe() {
    const schedule = this.#schedule;
    const key = JSON.stringify(schedule);
    if (this.#description.key !== key && !this.#dragStart) void this.#preview(schedule, key);
    const { words, now } = this.#description;
    const lostWork = !this.#draft.isEmpty && now.startsWith('Sleeps') && !schedule.is_lazy && this.lostWork();
    return html`${words} ${schedule.is_active ? html`By the schedule alone: <strong>${now}</strong>` : ''} ${lostWork ? html`<span class="fails">Saving this ${lostWork}.</span>` : ''}`;
  }

  /** @param {Schedule} schedule @param {string} key */
  async #preview(schedule, key) {
    this.#description = { ...this.#description, key };
    const preview = await request('POST', '/api/p2p/v1/sleep-schedules/preview', schedule).catch(() => ({ words: '', now: '' }));
    if (this.#description.key !== key) return; // the schedule has changed again
    this.#description = { key, ...preview };
    this.redraw();
  }

  /** @param {Partial<Schedule>} changes */
  #set(changes) {
    const schedule = { ...this.#schedule, ...changes };
    if (!schedule.time_zone) schedule.time_zone = zone;
    const same = JSON.stringify(schedule) === JSON.stringify({ ...this.#saved, time_zone: schedule.time_zone });
    this.#draft.set('schedule', same ? this.#saved : schedule, this.#saved);
  }

  /** @param {{target: HTMLInputElement}} event @param {'start_time' | 'end_time'} name */
  #setTime({ target }, name) {
    if (!target.validity.badInput) this.#set({ [name]: target.value, is_active: true }); // the time is incomplete
  }

  #endDrag() {
    this.#dragStart = null;
    this.redraw();
  }

  /** @param {number} day */
  #toggle(day) {
    const days = this.#schedule.is_active ? daysOf(this.#schedule) : new Set();
    if (!days.delete(day)) days.add(day);
    // "" would mean every day; without any day the worker never sleeps.
    this.#set(days.size ? { is_active: true, days_of_week: textOf(days) } : { is_active: false });
  }

  /** @param {PointerEvent} event */
  #startDrag(event) {
    this.#dragStart = cellAt(event);
    // Receive the pointer's events outside of the week, too, until the button is released.
    if (this.#dragStart) /** @type {HTMLElement} */ (event.currentTarget).setPointerCapture(event.pointerId);
    this.#drag(event);
  }

  /** @param {PointerEvent} event */
  #drag(event) {
    const to = cellAt(event);
    if (!this.#dragStart || !to) return;
    const days = new Set();
    for (let day = Math.min(this.#dragStart.day, to.day); day <= Math.max(this.#dragStart.day, to.day); day++) days.add(day);
    // Dragging from left to right selects these hours; from right to left, all hours around them.
    const hours = { start_time: timeText(this.#dragStart.hour), end_time: timeText((to.hour + 1) % 24) };
    this.#set({ is_active: true, days_of_week: textOf(days), ...hours });
  }
}

const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;

/** The schedule of a worker that has none. @type {Schedule} */
const NONE = { is_active: false, days_of_week: '', start_time: '', end_time: '', time_zone: zone, is_lazy: true };

/** Whether a schedule equals a preset; times do not matter while it is off. @param {Schedule} schedule @param {Partial<Schedule>} sleeps */
const isLike = (schedule, sleeps) =>
  schedule.is_active === sleeps.is_active && (!sleeps.is_active || (textOf(daysOf(schedule)) === sleeps.days_of_week &&
    schedule.start_time === sleeps.start_time && schedule.end_time === sleeps.end_time));

/** @param {PointerEvent} event */
function cellAt(event) {
  const cell = /** @type {HTMLElement | null} */ (document.elementFromPoint(event.clientX, event.clientY));
  if (!cell?.dataset.hour) return null;
  return { day: Number(cell.dataset.day), hour: Number(cell.dataset.hour) };
}

/** @param {Schedule} schedule @returns {Set<number>} all days if none is given */
function daysOf({ days_of_week }) {
  const preview = DAYS.flatMap((day, at) => (days_of_week.includes(day) ? [at] : []));
  return new Set(preview.length ? preview : DAYS.keys());
}

/** @param {Set<unknown>} days */
const textOf = (days) => (days.size === 7 ? '' : DAYS.filter((_, at) => days.has(at)).join(' '));

/** @param {string} text */
function hourOf(text) {
  const [hours, minutes] = text.split(':').map(Number);
  return text ? hours + minutes / 60 : undefined;
}

/** @param {number} hour */
const timeText = (hour) => (hour ? `${String(hour).padStart(2, '0')}:00` : '');

customElements.define('week-grid', WeekGrid);
