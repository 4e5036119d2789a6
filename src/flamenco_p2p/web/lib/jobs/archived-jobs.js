// @ts-check
/**
 * Loads older jobs, which the event stream does not send: a single one for a link, or the next ones of
 * a list.
 */

import { get } from '../farm/api.js';
import { addArchivedJobs, farm } from '../farm/farm.js';
import { jobFilter, parseQuery, queryValue, readDate } from './job-search.js';
import { publish } from '../farm/topics.js';

/** @typedef {import('../farm/farm.js').Job} Job */

const PAGE_SIZE = 500;
const DEBOUNCE_MS = 300; // people may still be typing
const ENDED = ['completed', 'failed', 'canceled']; // the event stream sends all others

/** Answers about jobs that are not in `farm.jobs`. @type {Map<string, Job | null | undefined>} */
const results = new Map();

/**
 * Return a job that is missing in `farm.jobs`: undefined while it is loading, null if there is none, the job
 * if it was deleted and can be restored. Any other job is added to `farm.jobs`.
 * @param {string} id
 */
export function findArchivedJob(id) {
  if (!results.has(id)) void fetchJob(id);
  return results.get(id);
}

/** Forget the answer about a job. @param {string} id */
export function refetchJob(id) {
  results.delete(id);
  publish(`jobs/${id}`);
}

/** @param {string} id */
async function fetchJob(id) {
  results.set(id, undefined);
  const { deletions } = farm;
  try {
    const job = await get(`/api/v3/jobs/${id}`);
    if (deletions !== farm.deletions) return refetchJob(id);
    if (job.delete_requested_at) results.set(id, null);
    else if (job.binned_at) results.set(id, job);
    else {
      results.delete(id);
      addArchivedJobs([job]);
    }
  } catch (error) {
    if (/** @type {import('../farm/api.js').FarmError} */ (error).isTemporary) return void setTimeout(refetchJob, DEBOUNCE_MS, id);
    results.set(id, null);
  }
  publish(`jobs/${id}`);
}

/** The present search, and the job after which it goes on. */
let currentSearch = { key: '', after: '', isDone: true, busy: false };

/** Whether the farm is searching older jobs. */
export const isSearchingArchive = () => currentSearch.busy;

/** Load the next jobs of a list. @param {string} query @param {(status: string) => boolean} fits */
export async function loadArchivedJobs(query, fits) {
  const parts = parseQuery(query);
  const statuses = ENDED.filter((status) => fits(status) && parts.every(({ name, value }) => name !== 'status' || status.includes(value)));
  const key = [farm.resets, ...statuses, query].join();
  if (key !== currentSearch.key) currentSearch = { key, after: '', isDone: !farm.archivedCount || !statuses.length, busy: false };
  const search = currentSearch;
  if (search.isDone || search.busy) return;
  search.busy = true;
  const { deletions } = farm;
  if (query && !search.after) await new Promise((resolve) => setTimeout(resolve, DEBOUNCE_MS));
  if (search !== currentSearch) return;
  const terms = parts.filter(({ name }) => !['status', 'type', 'tag', 'since', 'until'].includes(name)).map(({ value }) => value);
  const params = new URLSearchParams({
    order: 'newest', limit: `${PAGE_SIZE}`, after: search.after, status: statuses.join(),
    search: terms.sort((a, b) => b.length - a.length)[0] ?? '',
  });
  try {
    const { jobs } = await get(`/api/v3/jobs?${params}`);
    if (search !== currentSearch) return;
    if (deletions !== farm.deletions) throw new Error('some of these jobs may have been deleted');
    const isTooOld = Date.parse(jobs.at(-1)?.created) < readDate(queryValue(query, 'since')); // the others are older still
    Object.assign(search, { after: jobs.at(-1)?.id ?? '', isDone: jobs.length < PAGE_SIZE || isTooOld, busy: false });
    addArchivedJobs(jobs.filter(jobFilter(query)));
  } catch {
    setTimeout(() => {
      search.busy = false;
      publish('jobs');
    }, DEBOUNCE_MS);
  }
}
