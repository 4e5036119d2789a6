// @ts-check
/** Where the files of a job are, and why its frames are not in their folder. */

import { followTopic } from '../component.js';
import { cachedGet, knownAnswer } from '../farm/cached-get.js';
import { counted } from '../format.js';

/** @typedef {import('../farm/farm.js').Job} Job */

const PAUSE_MS = 3000;
const CHECK_MS = 10_000; // files are delivered without an event

/** @param {any} files */
const isDelivering = (files) => Boolean(files?.home) && files.outputs.delivered < files.outputs.files;

/** Return the answer about a job's files; while some are not delivered yet, it is requested again and again. @param {Job} job */
export function filesOf(job) {
  const path = `/api/p2p/v1/jobs/${job.id}/files`;
  const delivers = isDelivering(knownAnswer(path));
  if (delivers) followTopic('clock');
  return cachedGet(path, `${job.tally.done}.${job.updated}.${delivers ? Math.floor(Date.now() / CHECK_MS) : ''}`, PAUSE_MS);
}

/** Return why files are missing in the job's folder, and how many, as far as this machine knows. @param {Job} job @returns {{reason: string, missing: number} | null} */
export function deliveryProblem(job) {
  const { data } = job.storage?.files ? filesOf(job) : {};
  if (!isDelivering(data)) return null;
  const { home, outputs, trouble } = data;
  const missing = outputs.files - outputs.delivered;
  const reason = trouble || (home.online ? '' : `${counted(missing, 'file')} not delivered yet: ${home.name || 'the submitting machine'} cannot be reached.`);
  return reason ? { reason, missing } : null;
}
