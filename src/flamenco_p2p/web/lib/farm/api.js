// @ts-check
/**
 * Requests to the farm's API.
 *
 * Errors have messages that can be shown as they are. A change has an id of its own and is sent again
 * until it is answered; the farm applies it only once. Its effects arrive through the event stream
 * (stream.js).
 */

import { farm, hasNoManager } from './farm.js';
import { me } from '../browser/me.js';
import { followTopic } from '../component.js';
import { hasSubscribers, publish } from './topics.js';

const RETRY_FOR_MS = 20_000;
const RETRY_PAUSE_MS = 400;
const TIMEOUT_MS = 30_000; // a machine that takes longer is considered gone

/** A failed request, with a message for people. `status` 0: there was no answer. */
export class FarmError extends Error {
  /** @param {string} message @param {number} status @param {boolean} [isClosed] the farm does not trust this browser's network */
  constructor(message, status, isClosed = false) {
    super(message);
    this.status = status;
    this.isClosed = isClosed;
  }

  /** Whether the same request may succeed in a moment. */
  get isTemporary() {
    return this.status === 0 || this.status === 429 || this.status >= 500;
  }
}

/** Return a random version 4 UUID; `crypto.randomUUID` exists only on pages served over https. */
function randomId() {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  bytes[6] = (bytes[6] & 15) | 64;
  bytes[8] = (bytes[8] & 63) | 128;
  const digits = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}

/** Tell the node how much this page knows already: its answer must not be older. */
const positionHeader = () => ({ 'X-Farm-Known': farm.position });

/** @param {string} path @returns {Promise<any>} null if there is no content */
export async function get(path) {
  return parseResponse(await fetchOrThrow(path, { headers: positionHeader(), signal: AbortSignal.timeout(TIMEOUT_MS) }));
}

/** Return a successful response, however long it takes. @param {string} path @param {AbortSignal} signal */
export async function getFile(path, signal) {
  const response = await fetchOrThrow(path, { signal });
  if (!response.ok) await parseResponse(response);
  return response;
}

/** Call `again` after a pause if an error may pass, as when a machine is back. @param {unknown} error @param {() => void} again */
export function retryIfTemporary(error, again) {
  if (error instanceof FarmError && error.isTemporary) setTimeout(again, POLL_MS);
}

/**
 * Return a part of a file, the position where it ends, and the file's size; the last bytes if `from` is
 * negative; null if there is no more.
 * @param {string} path @param {number} from @param {number} maxBytes if the farm supports partial answers
 * @returns {Promise<{bytes: Uint8Array, end: number, total: number} | null>}
 */
export async function getPart(path, from, maxBytes) {
  const overlap = from > 0 ? 1 : 0; // include the byte before: browsers report an error for an empty part
  const headers = { Range: from < 0 ? `bytes=${from}` : `bytes=${from - overlap}-${from + maxBytes - 1}` };
  const response = await fetchOrThrow(path, { headers, cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT_MS) });
  if ([204, 404, 416].includes(response.status)) return null;
  if (!response.ok) await parseResponse(response);
  const bytes = new Uint8Array(await response.arrayBuffer().catch(throwUnreachable));
  const range = /(\d+)-\d+\/(\d+)/.exec(response.headers.get('Content-Range') ?? '');
  const end = (range ? Number(range[1]) : 0) + bytes.length;
  return { bytes: range ? bytes.subarray(overlap) : bytes, end, total: range ? Number(range[2]) : end };
}

/**
 * Send a change, again until it is answered.
 * @param {string} method @param {string} path @param {unknown} [body] @returns {Promise<any>}
 */
export async function request(method, path, body) {
  /** @type {Record<string, string>} */
  const headers = { 'Idempotency-Key': randomId() };
  if (me.name) headers.From = encodeURIComponent(me.name);
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  const text = body === undefined ? undefined : JSON.stringify(body);
  const options = { method, headers, body: text, keepalive: text === undefined }; // completes even if the page is closed
  const deadline = hasNoManager() ? 0 : Date.now() + RETRY_FOR_MS; // without a manager, waiting is useless
  for (;;) {
    try {
      return await parseResponse(await fetchOrThrow(path, options));
    } catch (error) {
      const retry = error instanceof FarmError && (error.status === 0 || error.status === 503);
      if (!retry || Date.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, RETRY_PAUSE_MS));
    }
  }
}

/** @param {string} path @param {RequestInit} options */
const fetchOrThrow = (path, options) => fetch(path, options).catch(throwUnreachable);

/** @returns {never} */
function throwUnreachable() {
  throw new FarmError('This machine does not answer.', 0);
}

/** @param {Response} response */
async function parseResponse(response) {
  if (response.status === 204 || response.status === 202) return null;
  const contentType = response.headers.get('Content-Type') ?? '';
  const text = await response.text().catch(throwUnreachable);
  const body = contentType.includes('json') ? JSON.parse(text || 'null') : text;
  if (response.ok) return body;
  throw new FarmError(body?.message ?? `The farm answered with status ${response.status}.`, response.status, response.headers.has('X-Flamenco-Closed'));
}

/*
 * GET requests whose answers are shared by all components that show them.
 *
 * They are for data that the event stream does not send. An answer is requested again when what it
 * depends on has changed, but not more often than makes sense, and after a failure.
 */

/**
 * `stale`: it has to be requested again, even if its version is the same.
 * @typedef {{data: any, error: string, version: string, fetchedAt: number, tookMs: number, loading: boolean, stale: boolean, timer: number, isPolled?: boolean}} Entry
 */

const MIN_INTERVAL_MS = 2500;
const POLL_MS = 3000;
const SLOWNESS_FACTOR = 20;
const MAX_ENTRIES = 200;
/** The most recently used ones come last. @type {Map<string, Entry>} */
const cache = new Map();

/**
 * Return the answer known so far, for a component that is being drawn; it is drawn again when a newer
 * answer arrives. `version`: what the answer depends on; if it differs, the answer is requested again.
 * @param {string} path @param {string | number} [version] @param {number} [interval] least time between two requests, in milliseconds
 * @returns {Entry}
 */
export function cachedGet(path, version = '', interval = MIN_INTERVAL_MS) {
  followTopic(`answers${path}`);
  followTopic('merges');
  const wanted = `${version} ${farm.merges}`;
  const entry = cache.get(path) ?? { data: undefined, error: '', version: '', fetchedAt: 0, tookMs: 0, loading: false, stale: true, timer: 0 };
  cache.delete(path);
  cache.set(path, entry);
  if (cache.size > MAX_ENTRIES) evictOldest();
  if ((entry.stale || entry.version !== wanted) && !entry.loading) void fetchEntry(path, entry, wanted, interval);
  return entry;
}

/** Return the last answer, without a request. @param {string} path */
export const knownAnswer = (path) => cache.get(path)?.data;

/** Remove the least recently used answer that is not shown. */
function evictOldest() {
  for (const path of cache.keys()) if (!hasSubscribers(`answers${path}`)) return cache.delete(path);
}

/** Request an answer again: a request of this page has changed it. @param {string} path */
export function refetch(path) {
  const entry = cache.get(path);
  if (!entry) return;
  Object.assign(entry, { stale: true, fetchedAt: 0 });
  publish(`answers${path}`);
}

/**
 * Like `cachedGet`, for an answer that also changes without an event, as with the time or the disk.
 * It is requested again every few seconds while it is shown; a slow one less often.
 * @param {string} path @param {string | number} [version] @param {number} [interval]
 */
export function polledGet(path, version, interval) {
  return Object.assign(cachedGet(path, version, interval), { isPolled: true });
}

setInterval(() => {
  for (const [path, { isPolled, loading, fetchedAt, tookMs }] of document.hidden ? [] : [...cache]) {
    const isDue = Date.now() - fetchedAt >= Math.max(POLL_MS, SLOWNESS_FACTOR * tookMs);
    if (isPolled && isDue && !loading && hasSubscribers(`answers${path}`)) refetch(path);
  }
}, 1000);

/** @param {string} path @param {Entry} entry @param {string} version @param {number} interval */
async function fetchEntry(path, entry, version, interval) {
  const wait = entry.fetchedAt + interval - Date.now();
  if (entry.fetchedAt && wait > 0) {
    entry.timer ||= window.setTimeout(() => {
      entry.timer = 0;
      publish(`answers${path}`);
    }, wait);
    return;
  }
  Object.assign(entry, { loading: true, stale: false });
  const began = Date.now();
  let failed = false;
  try {
    entry.data = await get(path);
    entry.error = '';
  } catch (error) {
    entry.error = /** @type {Error} */ (error).message;
    failed = !(error instanceof FarmError) || error.isTemporary;
  }
  const staleAgain = entry.stale; // a newer answer was wanted meanwhile
  Object.assign(entry, { loading: false, version, tookMs: Date.now() - began, fetchedAt: staleAgain ? 0 : Date.now(), stale: staleAgain || failed });
  publish(`answers${path}`);
}
