// @ts-check
/** The page's frame: bar, navigation, keyboard shortcuts, and the view that belongs to the address. */

import { me } from './lib/browser/me.js'; // first: other modules read what it restores
import './lib/browser/click-guard.js';
import './elements/notices.js';
import './elements/network-obstacle.js';
import './lib/browser/drafts.js';
import './elements/when-done.js';
import './pages/finder.js';
import { pauseButton } from './pages/overview.js';
import './pages/jobs/jobs.js';
import './pages/machines.js';
import './pages/settings/settings.js';
import { menuButton } from './elements/menu.js';
import { reportButton } from './elements/problem-report.js';
import { hasQuit, quitButton, quitView } from './pages/quit.js';
import { isRemoving, removalView, removeButton } from './pages/removal.js';
import { farm } from './lib/farm/farm.js';
import { html, nothing } from './vendor/lit-html.js';
import { findSet } from './lib/jobs/sets.js';
import { percent, titleOf } from './lib/jobs/summary.js';
import { viewOf } from './lib/jobs/views.js';
import { Component } from './lib/component.js';
import { navigate, route } from './lib/browser/route.js';
import { connection, start } from './lib/farm/stream.js';
import { nextTheme, theme } from './lib/browser/theme.js';
import { onNextFrame, publish, subscribe } from './lib/farm/topics.js';
import { capitalize } from './lib/format.js';
import { showToast } from './lib/farm/actions.js';
import { linkPrefix } from './lib/farm/access.js';

const VIEWS = [
  { view: '', name: 'Farm', key: 'f', render: () => html`<farm-overview></farm-overview>` },
  { view: 'jobs', name: 'Jobs', key: 'g', render: () => html`<jobs-view></jobs-view>` },
  { view: 'machines', name: 'Machines', key: 'm', render: () => html`<machines-view></machines-view>` },
  { view: 'settings', name: 'Settings', key: 's', render: () => html`<settings-view></settings-view>` },
];

class FarmApp extends Component {
  get topics() {
    return ['route', 'farm', 'connection', `jobs/${route.id}`];
  }

  draw() {
    if (isRemoving()) {
      document.title = 'Remove from this machine';
      return removalView();
    }
    if (connection.lockedOut && connection.isClosed) {
      document.title = 'Closed farm';
      return closedView();
    }
    if (connection.lockedOut) {
      document.title = 'Locked farm';
      return lockedOutView();
    }
    if (hasQuit()) {
      document.title = 'Stopped';
      return quitView();
    }
    const here = VIEWS.find(({ view }) => view === route.view) ?? VIEWS[0];
    document.title = [tabTitle(), farm.name || 'Render farm'].filter(Boolean).join(' · ');
    return html`<a class="skip" href="#main">Skip to content</a>
      <header class="bar">
        <a class="farm" href="/" title="Overview of the farm">${logo}<span class="ellipsis">${farm.name}</span></a>
        <nav aria-label="Views">
          ${VIEWS.map(
            ({ view, name }) =>
              html`<a href=${`/${view}`} aria-current=${view === here.view ? 'page' : nothing}>${name}</a>`,
          )}
          <a href=${helpFor(route)} title="Help for this view">Help</a>
        </nav>
        <farm-status></farm-status>
        <button class="quiet dim" title="Find a job, frame, machine, setting or action, and do it (Ctrl K)" @click=${openFinder}>Find</button>
        ${menuButton('Menu', () => html`<button data-quick @click=${nextTheme}>Theme: ${theme()}</button><button @click=${showKeys}>Keyboard shortcuts</button>${reportButton()}${pauseButton()}${quitButton()}${removeButton()}`)}
      </header>
      <div><addon-question></addon-question><farm-banner></farm-banner><network-obstacle></network-obstacle><join-requests></join-requests><power-warning></power-warning></div>
      <main id="main" tabindex="-1">${here.render()}</main>
      <popup-menu></popup-menu>
      <toast-stack></toast-stack>
      <unsaved-question></unsaved-question>
      <key-help></key-help>
      <problem-report></problem-report>
      <farm-finder></farm-finder>`;
  }
}

/** The chapter for each view, and for each section of the settings. @type {Record<string, string>} */
const HELP = {
  jobs: 'page#find-jobs', machines: 'machines', start: 'first-steps', settings: 'settings', 'settings/access': 'lock', 'settings/files': 'files', 'settings/queue': 'queue',
  'settings/on-demand': 'on-demand', 'settings/programs': 'updates', 'settings/costs': 'page#costs',
  'settings/tags': 'queue#choose-the-machines-of-a-job', 'settings/job-types': 'job-types', 'settings/messages': 'notifications#notifications-about-jobs', 'settings/journal': 'notifications#the-journal',
};

/** Return the address of the help for a view. @param {import('./lib/browser/route.js').Route} shown */
const helpFor = ({ view, id }) => {
  const chapter = view === 'jobs' && id ? 'jobs' : (HELP[`${view}/${id}`] ?? HELP[view]);
  return chapter ? `/docs/${chapter}` : '/docs';
};

/** Return the tab's title: the open job with its progress, or the view. */
function tabTitle() {
  const job = route.view === 'jobs' ? farm.jobs.get(route.id) ?? findSet(route.id) : undefined;
  if (!job) return VIEWS.find(({ view }) => view && view === route.view)?.name;
  const { state } = viewOf(job);
  return state === 'rendering' ? `${Math.floor(percent(job))} % ${titleOf(job)}` : `${capitalize(state)}: ${titleOf(job)}`;
}

const logo = html`<svg viewBox="0 0 32 32" width="22" height="22" aria-hidden="true"><g fill="none" stroke="var(--works)" stroke-width="3.500" stroke-linecap="square"><path d="M4 11V4H11M21 4H28V11M28 21V28H21M11 28H4V21"/></g><path fill="currentColor" d="M11.500 11.500h9v9h-9z"/></svg>`;

const openFinder = () => /** @type {any} */ (document.querySelector('farm-finder')).show();
const showKeys = () => /** @type {any} */ (document.querySelector('key-help')).show();

/** Handle shortcuts; all but Ctrl K work only where nobody is typing. @param {KeyboardEvent} event */
function press(event) {
  const target = /** @type {HTMLElement} */ (event.target);
  if (event.key.toLowerCase() === 'k' && (event.ctrlKey || event.metaKey) && !event.altKey && !event.shiftKey) {
    event.preventDefault();
    return openFinder();
  }
  if (target.closest('input:not([type=checkbox]), textarea, select, [contenteditable]') || event.altKey || event.repeat) return;
  if (event.ctrlKey || event.metaKey) {
    const undo = /** @type {HTMLElement | undefined} */ ([...document.querySelectorAll('toast-stack .undo:not([hidden])')].at(-1));
    if (event.key !== 'z' || !undo) return;
    undo.click();
    return event.preventDefault();
  }
  if (!me.keys) return;
  const view = VIEWS.find(({ key }) => key === event.key);
  if (event.key === '/') {
    if (!focusSearch()) navigate('/jobs');
    onNextFrame(focusSearch);
  } else if (event.key === '?') showKeys();
  else if (event.key === 'p') /** @type {HTMLElement | null} */ (document.querySelector('.player button'))?.click();
  else if (view) {
    navigate(`/${view.view}`);
    onNextFrame(focusList);
  } else if (LIST_KEYS.includes(event.key) && isNothingFocused()) {
    const list = focusList();
    if (!list) return;
    list.dispatchEvent(new KeyboardEvent('keydown', { key: event.key, shiftKey: event.shiftKey }));
  } else return;
  event.preventDefault();
}

const LIST_KEYS = ['ArrowUp', 'ArrowDown', 'j', 'k', 'Home', 'End'];

/** Whether keys belong to no element, for example after a click beside the list. */
const isNothingFocused = () => [null, document.body, document.getElementById('main')].includes(/** @type {HTMLElement | null} */ (document.activeElement));

/** Move the focus into the list of the view, if it has one. */
function focusList() {
  const list = /** @type {HTMLElement | null} */ (document.querySelector('#main list-box'));
  list?.focus({ preventScroll: true });
  return list;
}

function focusSearch() {
  const field = /** @type {HTMLElement | null} */ (document.querySelector('input[type=search]'));
  field?.closest('details')?.setAttribute('open', '');
  field?.focus();
  return field;
}

/** Move the focus into the new view if the focused element is gone with the old one. */
function keepFocus() {
  const had = document.activeElement;
  if (!had || had === document.body) return;
  onNextFrame(() => {
    if (!had.isConnected && document.activeElement === document.body) document.getElementById('main')?.focus({ preventScroll: true });
  });
}

/* The list of keyboard shortcuts, opened with `?`. */

/** @type {[string[], string][]} */
const KEYS = [
  [['f', 'g', 'm', 's'], 'Farm, jobs, machines, settings'],
  [['Ctrl K'], 'Find a job, frame, machine, setting or action, and do it'],
  [['/'], 'Search'],
  [['↑', '↓', 'j', 'k'], 'Move through a list'],
  [['←', '→'], 'Step through frames, if the picture or the strip has the focus'],
  [['Shift'], 'With an arrow key or a click: select a range'],
  [['Ctrl'], 'With a click: add a row or frame to the selection, or remove it'],
  [['Space'], 'Add a row to the selection, or remove it'],
  [['Ctrl A', 'Esc'], 'Select all, none'],
  [['p'], 'Play the open job'],
  [['Ctrl Z'], 'Undo'],
  [['?'], 'Show this list'],
];

class KeyHelp extends Component {
  draw() {
    return html`<dialog aria-label="Keyboard shortcuts" @click=${(/** @type {any} */ { target }) => target.localName === 'dialog' && target.close()}>
      <form method="dialog"><h2>Keyboard shortcuts</h2>
        <dl>${KEYS.map(([keys, words]) => html`<dt>${keys.map((key) => html`<kbd>${key}</kbd> `)}</dt><dd>${words}</dd>`)}</dl>
        <p class="small dim">Turn single-key shortcuts off under <a href="/settings/you" @click=${() => this.querySelector('dialog')?.close()}>Settings, You</a>.</p>
        <button>Close</button></form>
    </dialog>`;
  }

  show() {
    const dialog = /** @type {HTMLDialogElement} */ (this.querySelector('dialog'));
    if (!dialog.open) dialog.showModal();
  }
}
customElements.define('key-help', KeyHelp);

/* All that a stranger sees of an open farm on a network that it does not trust. */

const closedView = () => html`<main id="main" class="locked-out"><section class="section">
    <h1>This farm is closed on this network</h1>
    <p>If farm and network are yours, go to the machine at ${location.hostname}. Press <strong>Trust This Network</strong> there,
      under Settings on the farm’s page.</p>
    <p class="dim">This page then opens by itself. <a href="/docs/connections#use-the-farm-on-another-network" target="_self">About trusted networks</a></p>
  </section></main>`;

/* All that a browser without a valid link sees of a locked farm. */

const lockedOutView = () => html`<main id="main" class="locked-out"><section class="section">
    <h1>This farm is locked</h1>
    <p>${linkPrefix() ? 'The link of this browser is no longer valid. Ask for a new one.' : 'Ask somebody at one of its machines for a link.'}
      Links are made on the farm’s page, under <strong>Settings</strong>, <strong>Access</strong>.</p>
    <form class="line" @submit=${open}><input name="link" aria-label="Link" placeholder="Paste a link" required autocomplete="off"> <button class="primary">Open</button></form>
    <p class="dim">On a machine of the farm, its own page needs no link: open it from Blender’s panel, or with <strong>Render Farm</strong> among your apps.
      To let this computer render, <a href="/get" target="_self">install flamenco-p2p</a>; it then asks to join.
      <a href="/docs/lock" target="_self">Who can do what</a></p>
  </section></main><toast-stack></toast-stack>`;

/** @param {SubmitEvent} event */
function open(event) {
  event.preventDefault();
  const text = String(new FormData(/** @type {HTMLFormElement} */ (event.target)).get('link')).trim();
  const key = /(?:^|\/as\/)([0-9a-f]{32})(?:\/|$)/.exec(text)?.[1];
  if (key) location.assign(`/as/${key}${location.pathname}`);
  else showToast('That is not a complete link. It ends with /as/ and 32 letters and digits.', { isError: true });
}

subscribe(['route'], keepFocus); // before any component is drawn for the new address
customElements.define('farm-app', FarmApp);
addEventListener('keydown', press);
setInterval(() => publish('clock'), 1000);
start();
