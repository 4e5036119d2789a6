// @ts-check
/**
 * What each machine did in the last hours, from the farm's timeline.
 *
 * There is one record per machine and timeline, so that nothing is drawn again without need.
 * @typedef {[string, number, number, number, boolean, number]} Span worker, job, start, end, failed, task
 * @typedef {[string, number, number, boolean]} Rest worker, start, end, asleep
 * @typedef {{
 *   spans: Span[], rests: Rest[], jobs: {id: string, name: string}[], since: number, length: number, ahead: number,
 *   busy: number, tries: number, failed: number, speed?: number
 * }} History since: in milliseconds; length, ahead: in seconds; busy: the part of its time in which it worked
 */

import { cachedGet } from '../farm/api.js';
import { farm } from '../farm/farm.js';
import { formatDuration } from '../format.js';
import { settingValue } from '../farm/settings.js';

const EVERY_MS = 30_000;
const MS_PER_MACHINE = 1000; // between two requests after changes; longer than the node keeps its answer
const SLOWNESS_FACTOR = 20;
let tookMs = 0;
/** @type {WeakMap<object, Map<string, History>>} */
const histories = new WeakMap();

/** @param {number} hours */
export function fetchTimeline(hours) {
  const interval = Math.max(SLOWNESS_FACTOR * tookMs, Math.min((2 * EVERY_MS) / 3, MS_PER_MACHINE * Math.max(2, farm.workers.size)));
  const answer = cachedGet(`/api/p2p/v1/timeline?hours=${hours}`, `${Math.floor(Date.now() / EVERY_MS)} ${farm.position}`, interval);
  tookMs = Math.min(answer.tookMs, EVERY_MS / SLOWNESS_FACTOR);
  return answer.data;
}

/** @param {any} timeline @param {string} worker @returns {History | undefined} */
export function historyOf(timeline, worker) {
  if (!timeline) return undefined;
  let all = histories.get(timeline);
  if (!all) histories.set(timeline, (all = buildHistories(timeline)));
  let history = all.get(worker);
  if (!history) all.set(worker, (history = emptyHistory(timeline)));
  return history;
}

const HOUR_S = 3600;

/** Return how much of the time shown a machine was busy: "1 % of 12 h". @param {History} history */
export const busyText = ({ busy, length }) => `${Math.round(busy * 100)} % of ${length >= 48 * HOUR_S ? `${Math.round(length / 24 / HOUR_S)} days` : `${Math.round(length / HOUR_S)} h`}`;

/** @param {any} timeline @returns {History} */
function emptyHistory(timeline) {
  const [since, now, until] = [timeline.since, timeline.now, timeline.until].map(Date.parse);
  return { spans: [], rests: [], jobs: timeline.jobs, since, length: (now - since) / 1000, ahead: (until - now) / 1000, busy: 0, tries: 0, failed: 0 };
}

/** @param {any} timeline */
function buildHistories(timeline) {
  /** @type {Map<string, History>} */
  const all = new Map();
  const historyFor = (/** @type {string} */ worker) => {
    const history = all.get(worker) ?? emptyHistory(timeline);
    all.set(worker, history);
    return history;
  };
  for (const span of timeline.spans) historyFor(span[0]).spans.push(span);
  for (const rest of timeline.rests) historyFor(rest[0]).rests.push(rest);
  for (const [worker, , seconds, tries, failed] of timeline.efforts) {
    const history = historyFor(worker);
    history.busy += seconds / history.length;
    history.tries += tries;
    history.failed += failed;
  }
  for (const [worker, speed] of Object.entries(timeline.speeds)) historyFor(worker).speed = speed;
  for (const { spans } of all.values()) spans.sort((a, b) => Number(a[4]) - Number(b[4])); // failures are drawn over the rest
  return all;
}

/*
 * What machine time costs in hours, kWh and money, and which shares of it were agreed, from the farm's
 * settings.
 */

const twoDecimals = new Intl.NumberFormat(undefined, { minimumFractionDigits: 2, maximumFractionDigits: 2 });
const twoDigits = new Intl.NumberFormat(undefined, { maximumSignificantDigits: 2 });

/** Return the numbers after names: "ana 60, Fern 40". @param {string} key @returns {Map<string, number>} */
const parseAmounts = (key) =>
  new Map([...(settingValue(key) ?? '').matchAll(/([^,;]*?)\s*[:=]?\s*(\d+)\s*[%W]?\s*(?:[,;]|$)/g)].map(([, name, part]) => [name.trim(), Number(part)]));

/**
 * Return "31 h of machine time, 9.3 kWh, costs 2.98"; unknown parts are left out.
 * @param {Record<string, number>} seconds by worker id @param {string} [summary] of how the time was used
 */
export function costText(seconds, summary = '') {
  const wattsByName = new Map([...parseAmounts('watts_by_machine')].map(([name, watts]) => [name.toLowerCase(), watts]));
  let total = 0;
  let joules = 0;
  for (const [worker, part] of Object.entries(seconds)) {
    total += part;
    joules += part * (wattsByName.get(farm.workers.get(worker)?.name.toLowerCase() ?? '') ?? (settingValue('machine_watts') || 0));
  }
  const kwh = joules / 3_600_000;
  const money = (kwh * (settingValue('energy_price') || 0)) / 100;
  return [`${formatDuration(total)} of machine time`, summary, kwh && `${twoDigits.format(kwh)} kWh`, money >= 0.005 && `costs ${twoDecimals.format(money)}`].filter(Boolean).join(', ');
}

/** Whether the use of energy can be estimated. */
export const hasPowerSettings = () => Boolean(settingValue('machine_watts') || settingValue('watts_by_machine'));

/** Return the agreed shares in percent by name, scaled down if they add up to more than 100. */
export function agreedShares() {
  const shares = [...parseAmounts('agreed_shares')];
  const total = Math.max(100, shares.reduce((sum, [, share]) => sum + share, 0));
  return new Map(shares.map(([name, share]) => [name, Math.round((100 * share) / total)]));
}
