// @ts-check
/** The notices of a job or a set, with links to what they name, and a button for each action. */

import { refetch } from '../lib/farm/api.js';
import { farm } from '../lib/farm/farm.js';
import { pauseFarm } from '../lib/farm/settings.js';
import { html, nothing, repeat } from '../vendor/lit-html.js';
import { continueAnyway, removeDeadline } from '../lib/jobs/conditions.js';
import { copyText } from '../lib/farm/actions.js';
import { RETRY, acceptSamples, allowCpu, folderOf, makeFinalVideo, openFolder, pathOf, repairJobs, runJobAction, setOverrides, setPriority, setTag } from '../lib/jobs/jobs.js';
import { groupBy, jobsIn } from '../lib/jobs/sets.js';
import { about, viewOf, wholePath, wholeView } from '../lib/jobs/views.js';
import { changeTags, runMachineAction } from '../lib/machines/machines.js';
import { changesOf, fromOldFiles, renderAgain, versionActions } from '../pages/job/changes.js';
import { fetchResults } from '../pages/job/fetch-results.js';
import { folderActions, folderContents } from '../pages/job/folder.js';
import { isOnNodesMachine } from '../lib/browser/route.js';
import { renderFrames } from '../pages/job/task.js';
import { awaitsFacts, revert, revertActions, saveScene, sceneActions, versionFacts } from '../pages/job/version.js';
import { withCode } from '../lib/component.js';

/** @typedef {import('../lib/farm/farm.js').Job} Job */
/** @typedef {import('../lib/jobs/views.js').Action} Action */
/** @typedef {import('../lib/jobs/views.js').Notice} Notice */

const MAX_NAMED = 3; // more machines are counted instead of named
const MAX_OBSTACLES = 4;
const RENDERING = ['repair', 'retry', 'resume', 'approve', 'requeue'];
const FOLDER_ACTIONS = ['open-folder', 'copy-path']; // never the main one while the folder has another version
const QUOTING_PYTHON = ['script', 'script-to-run']; // the list of problems has their details

/** @param {Job[]} all @param {Action} action */
const switchOn = (all, { value = '' }) => Promise.all(all.map((job) => setOverrides(job, { ...job.overrides, [value]: true })));

/** @param {Action} action */
const workersOf = ({ workers = [] }) => workers.flatMap((id) => farm.workers.get(id) ?? []);

/** The tooltip of each kind of action, and what it does. Other kinds have no button. @type {Record<string, [string, (all: Job[], action: Action) => Promise<unknown> | undefined]>} */
const ACTIONS = {
  repair: ['Remove the cause, and render only what is missing', (all, { value = '', label }) => repairJobs(all, value, label)],
  retry: ['What is done is kept', (all) => RETRY.act(all)],
  resume: ['Resume the job', (all) => runJobAction('Resume', all)],
  approve: ['The test frames are right', (all) => runJobAction('Resume', all)],
  pause: ['Finish running frames first', (all) => runJobAction('Pause', all)],
  requeue: ['What is done is kept', (all) => runJobAction('Requeue', all)],
  'render-again': ['Submit its files as they are now', ([job], { value }) => renderAgain(job, value)],
  revert: ['Put its frames and video back into their folder. Nothing is rendered', ([job]) => revert(job)],
  'fetch-missing': ['Put them back into their folder. Nothing is rendered', ([job]) => revert(job)],
  'save-scene': ['Save the .blend of this version beside the original', ([job]) => saveScene(job)],
  'accept-samples': ['Finished frames are rendered again', (all, { value }) => acceptSamples(all, Number(value))],
  'open-folder': ['Show its results in the file manager', ([job]) => openFolder(job)],
  'copy-path': ['Of the folder with its results', (_, { value = '' }) => copyText(value, 'Path copied.')],
  download: ['Its results so far, as a zip archive', async ([job]) => Object.assign(document.createElement('a'), { href: `${pathOf(job)}/outputs.zip`, download: '' }).click()],
  fetch: ['Save its results in a folder that you choose', ([job]) => fetchResults(job)],
  continue: ['Do not wait for that job', (all) => Promise.all(all.map(continueAnyway))],
  'start-now': ['Do not wait any longer', (all) => Promise.all(all.map(continueAnyway))],
  'allow-cpu': ['Let machines without a suitable graphics card render this job with their processor', allowCpu],
  'resume-farm': ['Render again', () => pauseFarm(false)],
  wake: ['Wake up until the next sleep', (_, action) => runMachineAction('Wake', workersOf(action))],
  'tag-machine': ['Give it the job’s tag', ([job], action) => Promise.all(workersOf(action).map(
    (worker) => changeTags(worker, (ids) => [...ids, job.worker_tag ?? ''], `${worker.name} has the tag now.`)))],
  'remove-tag': ['Remove the tag from the job', (all) => setTag(all, '')],
  'set-priority': ['Raise its priority above all other jobs', (all, { value }) => setPriority(all, Number(value))],
  'remove-deadline': ['Render it as it is', (all) => Promise.all(all.map(removeDeadline))],
  'render-frames': ['From the job’s own scene, with its present overrides', (all, { value = '' }) => Promise.all(all.map((job) => renderFrames(job, value)))],
  'make-final-video': ['From the finished frames, with the scene’s video settings and sound', makeFinalVideo],
  'switch-on': ['For the rest of the job', switchOn],
};

/** @param {Job} job or set @param {Action} action */
const run = (job, action) => ACTIONS[action.kind][1](action.jobs?.flatMap((id) => farm.jobs.get(id) ?? []) ?? [job], action)?.then(() => refetch(wholePath(job)));

/** @param {Job} job @param {Action[]} actions @param {string} [look] @param {string} [from] follows the labels of those that render */
export const offerButtons = (job, actions, look, from = '') => repeat(actions.filter(({ kind }) => kind in ACTIONS), ({ label }) => `${job.id} ${look ?? label}`, // the main one keeps the focus
  (action) => html` <button class=${look ?? nothing} title=${ACTIONS[action.kind][0]} @click=${() => run(job, action)}>${action.label}${RENDERING.includes(action.kind) ? from : ''}</button>`);

/** Return the ways to a job's results, the most direct first. @param {Job} job @returns {Action[]} */
function resultActions(job) {
  const { isKnown, isHere, path } = folderOf(job);
  const hasCopies = isKnown && jobsIn([job]).some(({ storage, tally }) => storage?.files && tally.done);
  const [folder, download] = [isHere && { kind: 'open-folder', label: 'Open folder' }, hasCopies && { kind: 'download', label: `Download all${folderContents(job).retouched ? ' (may lack retouches)' : ''}` }];
  const copyPath = isKnown && path && { kind: 'copy-path', label: 'Copy path', value: path };
  const fetch = hasCopies && isOnNodesMachine && !job.members && { kind: 'fetch', label: 'Fetch results' };
  return [...revertActions(job), ...(versionFacts(job).is_replaced ? [download, folder] : [folder, download]), fetch, copyPath].filter(Boolean);
}

/** Return what a job offers, with the main action that its view names. Only the artist's machine knows of a newer scene. @param {Job} job */
export function offersOf(job) {
  const [view, results, versions, changes] = [wholeView(job), resultActions(job), versionActions(job), changesOf(job)];
  const own = new Map([['open-folder', results], ['render-again', versions]]).get(view.main?.kind ?? '') ?? [view.main];
  const { is_replaced: isReplaced, is_reverted_to: isChosen, can_revert: canRevert } = versionFacts(job);
  const isDue = changes?.causes.length && !changes.newer_job && !isChosen && !canRevert && versions.length;
  const folder = folderActions(job);
  const needed = isDue && folder.action?.kind === 'make-final-video' ? undefined : folder.action; // its video would lack the fix
  const main = needed ?? (isDue ? versions[0] : own.find((one) => !(isReplaced && FOLDER_ACTIONS.includes(one?.kind ?? ''))));
  const ofNotices = (view.notices ?? []).flatMap(({ actions = [] }) => actions).filter(({ kind }) => !folder.offers.some((one) => one.kind === kind));
  const all = [main, ...own, ...folder.offers, ...ofNotices, ...results, ...sceneActions(job), ...versions];
  const offers = /** @type {Action[]} */ (all.filter((one, at) => one && all.findIndex((other) => other?.label === one.label) === at));
  return { main: awaitsFacts(job) ? undefined : main, offers };
}

/** @param {Job} job */
export const mainButton = (job) => offerButtons(job, [offersOf(job).main ?? []].flat(), 'primary', fromOldFiles(job));

/** Return what helps a failed job, if anything does without another file. @param {Job} job */
function fixOf(job) {
  const { action, notices } = viewOf(job);
  const all = [...(action ? [action] : []), ...about(notices, 'failure').flatMap(({ actions = [] }) => actions)];
  return all.filter(({ kind }) => !job.binned_at && ['repair', 'retry'].includes(kind)).slice(0, 1);
}

/** The same for a choice of commands. @type {import('./action-button.js').Action<Job>} */
export const REPAIR = {
  name: 'Repair', title: ACTIONS.repair[0],
  label: (job) => fixOf(job)[0]?.label ?? 'Repair',
  fits: (job) => fixOf(job)[0]?.kind === 'repair',
  act: (all) => Promise.all(all.map((job) => run(job, fixOf(job)[0]))),
};

/** @param {Job} job */
export const fixButton = (job) => offerButtons(job, fixOf(job));

/** Return the same for a row of a list, where only a pointer reaches it: the row's menu has it, too. @param {Job} job */
export const fixInRow = (job) => fixOf(job).map((action) => html`<span class="button small fix" title=${ACTIONS[action.kind][0]} @click=${(/** @type {MouseEvent} */ event) => {
  event.stopPropagation(); // it would open the job
  if (event.detail === 1) void run(job, action);
}}>${action.label}</span>`);

/** Return why a job has failed or waits. @param {Job} job @returns {Notice | undefined} */
export const causeOf = (job) => about(wholeView(job).notices, 'failure', 'waiting')[0];

/** Return a notice. Only the tooltip has remedies that name commands. @param {Notice} notice @param {unknown} [buttons] */
export function noticeLine({ code, topic, severity, line, details, remedy = '', jobs = [], machines = [] }, buttons = '') {
  const isBrief = ['waiting', 'delivery'].includes(topic);
  const aside = machines.length ? describeMachines(machines) : !isBrief && withCode(remedy);
  return html`<span class=${topic === 'waiting' ? 'why' : `notice ${topic}`} data-severity=${severity} title=${(isBrief && remedy) || nothing}>
    <span class=${topic === 'failure' ? 'cause' : ''}>${withLinks(briefly({ code, line, details }), jobs)}</span>${aside ? html` <span class="dim">${aside}</span>` : ''}${buttons}</span>`;
}

/** @param {{code: string, line: string, details: string}} [notice] */
export const briefly = (notice) => (QUOTING_PYTHON.includes(notice?.code ?? '') ? notice?.line : notice?.details) ?? '';

/** Return a text in which the first mention of each job is a link. @param {string} text @param {{id: string, name: string}[]} jobs @returns {unknown} */
function withLinks(text, [job, ...others]) {
  const at = job ? text.indexOf(job.name) : -1;
  if (at < 0) return job ? withLinks(text, others) : withCode(text);
  return html`${text.slice(0, at)}<a href=${`/jobs/${job.id}`}>${job.name}</a>${withLinks(text.slice(at + job.name.length), others)}`;
}

/** Return "anna, bert: It is asleep." for each obstacle. @param {import('../lib/jobs/views.js').KeptMachine[]} machines */
const describeMachines = (machines) => [...groupBy(machines, ({ sentence }) => sentence)].slice(0, MAX_OBSTACLES).map(([sentence, some]) => {
  const names = some.map(({ name }) => name).join(', ');
  return html` ${some.length <= MAX_NAMED
    ? some.map(({ id, name }, at) => html`${at ? ', ' : ''}<a href=${`/machines/${id}`}>${name}</a>`)
    : html`<a href=${`/machines?${new URLSearchParams({ q: names })}`} title=${names}>${some.length} machines</a>`}: ${withCode(sentence)}`;
});
