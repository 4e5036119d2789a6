// @ts-check
/**
 * The event stream that keeps the page's copy of the farm up to date (farm.js).
 *
 * Each event has an id, and after a break the next connection continues after the last one. What has
 * no place in the farm's log (pictures, task logs) is requested again then; the topic `back` says so.
 * A tab without a slot (stream-slots.js) connects only now and then, for one event.
 */

import { get } from './api.js';
import { hasSlot, releaseSlot, takeFreeSlot, takeSlot } from '../browser/stream-slots.js';
import { applyUpdate, farm, setThumbnails } from './farm.js';
import { taskId } from '../jobs/tasks.js';
import { publish, subscribe } from './topics.js';

const SILENCE_MS = 12_000; // the farm sends something every five seconds
const QUIET_MS = 3000; // and a pulse every second
const RETRY_MS = 500;
const LOCKED_RETRY_MS = 5000;
const HIDDEN_MS = 20_000;
const VISIBLE_MS = 3000; // between the connections of a visible tab without a slot
const PAGE_SIZE = 10_000;

export const connection = {
  /** Whether events arrive. */
  open: false,
  /** Since when none arrive, in milliseconds of this machine's clock. */
  lost: 0,
  /** When the last one arrived; a silent loss is noticed much later. */
  heard: Date.now(),
  /** Whether the farm is locked, and this browser has no valid link. */
  lockedOut: false,
  /** Whether it is locked out only because the farm does not trust its network. */
  isClosed: false,
};

let lastMessageAt = Date.now();
let followedJob = '';
/** @type {EventSource | null} */
let source = null;
let timer = 0;
let hideTimer = 0;
/** Whether events may have been missed that are sent only once. */
let missedEvents = true;
let knownSources = '';
let loading = false;
let hasPulse = false;

/** Whether the node's pulse has stopped. The connection is kept for longer: a busy node recovers. */
export const isQuiet = () => Boolean(source) && hasPulse && Date.now() - lastMessageAt > QUIET_MS;

/** Connect, and stay connected from now on. */
export function start() {
  subscribe(['followed'], follow);
  subscribe(['tasks'], () => void loadTasks());
  subscribe(['clock'], () => {
    if (source && Date.now() - lastMessageAt > SILENCE_MS) reconnectSoon(); // by the clock: timers stop while a machine sleeps
  });
  document.addEventListener('visibilitychange', () => {
    clearTimeout(hideTimer);
    if (document.hidden) hideTimer = window.setTimeout(releaseSlot, HIDDEN_MS);
    else resume();
  });
  addEventListener('storage', () => {
    if (source && !missedEvents && !hasSlot()) rest();
  });
  // A page in the back/forward cache would keep its connection.
  addEventListener('pagehide', () => {
    releaseSlot();
    rest();
  });
  for (const type of ['pageshow', 'focus', 'pointerdown']) addEventListener(type, resume);
  addEventListener('online', connect);
  resume();
}

/** Connect, as this tab is being used. */
function resume() {
  if (!document.hidden) takeSlot();
  if (!source) connect();
}

function follow() {
  const job = farm.tasks?.job ?? '';
  if (job !== followedJob) connect();
}

function connect() {
  source?.close();
  clearTimeout(timer);
  if (!document.hidden) takeFreeSlot();
  missedEvents = true;
  hasPulse = false;
  lastMessageAt = Date.now();
  followedJob = farm.tasks?.job ?? '';
  const query = new URLSearchParams({ since: farm.position, pulse: 'true', ...(followedJob && { job: followedJob }) });
  source = new EventSource(`/api/p2p/v1/follow?${query}`);
  source.onmessage = (event) => {
    connection.heard = lastMessageAt = Date.now();
    applyUpdate(JSON.parse(event.data), event.lastEventId);
    if (!connection.open) {
      Object.assign(connection, { open: true, lost: 0, lockedOut: false });
      publish('connection');
    }
    if ((missedEvents || sources() !== knownSources) && !document.hidden) catchUp();
    if (!hasSlot()) rest();
  };
  source.addEventListener('pulse', () => {
    connection.heard = lastMessageAt = Date.now();
    hasPulse = true;
  });
  source.onerror = () => {
    if (source?.readyState === EventSource.CLOSED) get('/api/p2p/v1/access').catch(noteLockedOut); // refused, not broken
    reconnectSoon();
  };
}

/** @param {import('./api.js').FarmError} error */
function noteLockedOut({ status, isClosed }) {
  if (status !== 401 || (connection.lockedOut && connection.isClosed === isClosed)) return;
  Object.assign(connection, { lockedOut: true, isClosed });
  publish('connection');
}

/** Connect again in a moment. */
function reconnectSoon() {
  source?.close();
  source = null;
  clearTimeout(timer);
  timer = window.setTimeout(connect, connection.lockedOut ? LOCKED_RETRY_MS : RETRY_MS);
  if (connection.open || !connection.lost) {
    Object.assign(connection, { open: false, lost: Date.now() });
    publish('connection');
  }
}

/** Leave the connection to other tabs for a while. */
function rest() {
  source?.close();
  source = null;
  clearTimeout(timer);
  timer = window.setTimeout(connect, document.hidden ? HIDDEN_MS : VISIBLE_MS);
}

/** Return whom the node hears. While it is cut off it misses events, too, although this stream goes on. */
const sources = () => [farm.cluster?.manager?.id, farm.merges, farm.cluster?.nodes.filter(({ online, temporary }) => online && !temporary).length].join();

/** Request what may have been missed and is sent only once. */
function catchUp() {
  [missedEvents, knownSources] = [false, sources()];
  const { tasks } = farm;
  get('/api/p2p/v1/stills').then(({ stills }) => setThumbnails(stills), catchUpLater);
  if (tasks && !tasks.stale) void loadThumbnails(tasks);
  publish('back');
}

/** Request the thumbnails of a job; later ones are sent by the stream. @param {import('../jobs/tasks.js').Tasks} tasks */
const loadThumbnails = (tasks) =>
  get(`/api/p2p/v1/jobs/${tasks.job}/stills`).then(({ stills }) => {
    tasks.setThumbnails(stills);
    tasks.areThumbnailsKnown = true;
    publish('tasks');
  }, catchUpLater);

/** Try again with the next event. @param {import('./api.js').FarmError} error */
function catchUpLater({ isTemporary }) {
  missedEvents ||= isTemporary;
}

/** Request all tasks of the open job, page by page. */
async function loadTasks() {
  const tasks = farm.tasks;
  if (!tasks?.stale || loading) return;
  loading = true;
  tasks.stale = false;
  tasks.updatedAt.clear();
  try {
    void loadThumbnails(tasks);
    for (let after = 0, more = true; more && farm.tasks === tasks; ) {
      const requestedAt = performance.now();
      const query = new URLSearchParams({ limit: `${PAGE_SIZE}`, after: taskId(tasks.job, after) });
      const page = await get(`/api/p2p/v1/jobs/${tasks.job}/cells?${query}`);
      tasks.total = page.total;
      tasks.update(page.cells, requestedAt);
      more = page.cells.length === PAGE_SIZE;
      after = page.cells.at(-1)?.[0] ?? 0;
      publish('tasks');
    }
    tasks.isComplete = true;
  } catch {
    setTimeout(() => {
      tasks.stale = true;
      publish('tasks');
    }, RETRY_MS);
  } finally {
    loading = false;
    publish('tasks');
  }
}
