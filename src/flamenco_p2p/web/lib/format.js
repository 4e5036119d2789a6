// @ts-check
/** Numbers, times and names as text for people. */

import { now } from './farm/farm.js';

const MINUTE = 60_000, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
/** With 24 hours in every language, as in the farm's sentences, which stand beside these times. */
const clock = new Intl.DateTimeFormat(undefined, { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });
const weekday = new Intl.DateTimeFormat(undefined, { weekday: 'short' });
const date = new Intl.DateTimeFormat(undefined, { day: 'numeric', month: 'short' });
const dateOfYear = new Intl.DateTimeFormat(undefined, { day: 'numeric', month: 'short', year: 'numeric' });
const dateTime = new Intl.DateTimeFormat(undefined, { dateStyle: 'full', timeStyle: 'medium', hourCycle: 'h23' });
const numberFormat = new Intl.NumberFormat();

/** @param {number} value */
export const formatNumber = (value) => numberFormat.format(value);

/** "1 frame", "1,200 frames". @param {number} count @param {string} noun @param {string} [many] */
export const counted = (count, noun, many = `${noun}s`) => `${formatNumber(count)} ${count === 1 ? noun : many}`;

/** Return "anna, bert and 3 more". @param {string[]} names @param {number} [most] */
export function joinNames(names, most = 3) {
  if (names.length > most + 1) return `${names.slice(0, most).join(', ')} and ${names.length - most} more`;
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}

/** Return "0.4 s", "12 s", "3 min 20 s" or "2 h 5 min". @param {number} seconds */
export function formatDuration(seconds) {
  if (seconds < 9.95) return `${seconds.toFixed(1)} s`;
  const whole = Math.round(seconds);
  if (whole < 60) return `${whole} s`;
  const minutes = Math.floor(whole / 60);
  if (minutes < 10 && whole % 60) return `${minutes} min ${whole % 60} s`;
  if (minutes < 60) return `${Math.round(whole / 60)} min`;
  const hours = Math.floor(minutes / 60);
  return minutes % 60 && hours < 24 ? `${hours} h ${minutes % 60} min` : `${hours} h`;
}

/** Return a past time relative to now: "12 s ago", "14:03", "Tue 14:03". @param {number} at */
export function timeAgo(at) {
  const age = now() - at;
  if (age < 5000) return 'just now';
  if (age < MINUTE) return `${Math.floor(age / 1000)} s ago`;
  if (age < HOUR) return `${Math.floor(age / MINUTE)} min ago`;
  return formatTime(at);
}

/** Return a time near today: "16:40", "tomorrow 03:10", "Tue 14:03", "3 Nov". @param {number} at */
export function formatTime(at) {
  const when = new Date(at);
  const today = new Date(now()).setHours(0, 0, 0, 0);
  const days = Math.round((new Date(at).setHours(0, 0, 0, 0) - today) / DAY);
  if (days === 0) return clock.format(when);
  if (days === 1) return `tomorrow ${clock.format(when)}`;
  if (days === -1) return `yesterday ${clock.format(when)}`;
  if (Math.abs(days) < 6) return `${weekday.format(when)} ${clock.format(when)}`;
  return (when.getFullYear() === new Date(now()).getFullYear() ? date : dateOfYear).format(when);
}

/** Return the exact time with its date. @param {number} at */
export const formatDateTime = (at) => dateTime.format(new Date(at));

/** Return "1.4 GB". @param {number} bytes */
export function formatSize(bytes) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let unit = 0;
  for (; bytes >= 999.5 && unit < units.length - 1; unit++) bytes /= 1000;
  return `${unit && bytes < 9.95 ? bytes.toFixed(1) : Math.round(bytes)} ${units[unit]}`;
}

/** Return a job type's or setting's name as a title: "simple-blender-render" -> "Simple Blender Render". @param {string} name */
export const titleCase = (name) =>
  name.replace(/[-_]+/g, ' ').replace(/(^| )\p{L}/gu, (letter) => letter.toUpperCase());

/** @param {string} text */
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

const NUMBERS = ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine', 'ten', 'eleven', 'twelve'];

/** Return "two jobs", for sentences. @param {number} count @param {string} noun */
export const countInWords = (count, noun) => `${NUMBERS[count] ?? formatNumber(count)} ${noun}${count === 1 ? '' : 's'}`;

/** Compares names, "shot 9" before "shot 10". Created once, since that takes longer than comparing a thousand names. */
export const compareNames = new Intl.Collator(undefined, { numeric: true }).compare;

/* The farm's durations, such as "744h0m0s", as people write them: "31 days". */

/** Seconds by unit; a unit is recognised by its first letters. @type {[RegExp, number, string][]} */
const UNITS = [
  [/^w(eeks?)?$/, 604_800, ''],
  [/^d(ays?)?$/, 86_400, 'day'],
  [/^h(ours?|rs?)?$/, 3600, 'hour'],
  [/^m(in|ins|inutes?)?$/, 60, 'minute'],
  [/^s(ec|ecs|econds?)?$/, 1, 'second'],
];
const PART = /(\d+(?:\.\d+)?)\s*([a-z]+)/g;

/** Return the seconds that a text stands for; null if it is no duration. @param {string} text */
function secondsOf(text) {
  const lower = text.trim().toLowerCase();
  if (!lower || lower.replace(PART, '').replace(/[\s,]|and/g, '')) return null;
  const parts = [...lower.matchAll(PART)].map(([, number, unit]) => Number(number) * (UNITS.find(([name]) => name.test(unit))?.[1] ?? NaN));
  const seconds = parts.reduce((sum, each) => sum + each, 0);
  return Number.isNaN(seconds) ? null : seconds;
}

/** Return "31 days", "1 hour 30 minutes"; anything else as it is. @param {any} value */
export function durationText(value) {
  let left = typeof value === 'string' ? secondsOf(value) : null;
  if (!left || !Number.isInteger(left)) return value;
  const parts = [];
  for (const [, size, name] of UNITS) {
    const count = Math.floor(left / size);
    if (!name || !count) continue;
    parts.push(`${count} ${name}${count === 1 ? '' : 's'}`);
    left -= count * size;
  }
  return parts.join(' ');
}

/** Return a typed duration as the farm writes it; what is none stays, so that the farm can say so. @param {string} text */
export function readDuration(text) {
  const seconds = secondsOf(text);
  return seconds === null ? text : `${seconds}s`;
}
