// @ts-check
/** Why a job has failed, in a sentence. */

import { cachedGet } from '../farm/cached-get.js';
import { summaryOf } from './summary.js';

/** Return the main failure, such as "Frames 7, 9: A library is missing."; "" until it is known. @param {import('../farm/farm.js').Job} job @returns {string} */
function mainFailure(job) {
  const errors = cachedGet(`/api/p2p/v1/jobs/${job.id}/errors`, job.updated, 4000).data?.errors ?? [];
  return errors.find((/** @type {any} */ { failure }) => failure)?.failure ?? '';
}

/** Return why a job has failed in one sentence, with the frames if they are known: "Frames 7, 9: A library is missing." @param {import('../farm/farm.js').Job} job */
export function failureText(job) {
  const { failure = '' } = summaryOf(job);
  const main = mainFailure(job);
  const frames = /^Frames? [^:]+: /.exec(main)?.[0] ?? '';
  if (!failure) return main;
  return main.includes(failure.replace(/\.$/, '')) ? frames + failure : failure;
}
