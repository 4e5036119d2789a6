// @ts-check
/** The sections of the settings, with the name of each setting. */

/**
 * `settings`: those that people look for; `advanced`: the others, which are folded away. `browser`: those of this browser, by the ids of their fields.
 * @typedef {{id: string, name: string, words?: string, settings?: Record<string, string>, advanced?: Record<string, string>, browser?: Record<string, string>}} Section
 */

/** @type {Section[]} */
export const SECTIONS = [
  {
    id: '', name: 'Farm',
    settings: { manager_name: 'Name', callers: 'Allowed networks', guests_only_look: 'Read-only for other computers' },
    advanced: { autodiscoverable: 'Discoverable by Flamenco’s workers', short_version: 'Version for Flamenco’s add-on' },
  },
  { id: 'access', name: 'Access' },
  {
    id: 'files', name: 'Files',
    words: 'Files are copied to the machines automatically, unless they are in a shared folder.',
    settings: { shared_storage_path: 'Shared folder', 'jobs.keep_deleted': 'Keep deleted jobs for', 'files.raw_passes': 'Keep raw passes' },
    advanced: { 'files.lost_after': 'Re-render lost frames after', 'shaman.enabled': 'Uploads by Flamenco’s add-on', 'shaman.garbageCollect.maxAge': 'Keep unused files for', 'shaman.garbageCollect.period': 'Delete unused files every' },
  },
  {
    id: 'patience', name: 'Timeouts and retries',
    words: 'How long the farm waits for machines and people, and how often it tries again.',
    settings: { task_fail_after_softfail_count: 'Attempts per frame', task_run_limit: 'Time limit for a frame', pause_limit: 'Approve test frames within' },
    advanced: { worker_timeout: 'A silent machine loses its frame after', task_timeout: 'A silent task has failed after', task_freeze_factor: 'Stalled task limit', blocklist_threshold: 'Failures until a machine is blocked', database_check_period: 'Check the database every' },
  },
  {
    id: 'queue', name: 'Queue',
    words: 'Who is next among jobs of the same priority, and limits that jobs share.',
    settings: { fair_shares: 'Share the farm fairly', agreed_shares: 'Agreed shares', limits: 'Shared limits' },
  },
  {
    id: 'rendering', name: 'Rendering',
    settings: { keep_scenes: 'Let Cycles keep the scene' },
  },
  {
    id: 'on-demand', name: 'Machines on demand',
    words: 'A provider starts machines when tasks wait, within these limits. The command “flamenco-p2p provider set” names it.',
    settings: { 'provider.max_machines': 'Most temporary machines', 'provider.hours_per_day': 'Machine hours a day', 'provider.finish_within': 'Finish the queue within' },
    advanced: { 'provider.cooling_time': 'Time between requests', 'provider.start_time': 'Time for machines to join' },
  },
  {
    id: 'costs', name: 'Costs',
    words: 'What machine time costs. The Machines view shows it.',
    settings: { machine_watts: 'Watts per machine', watts_by_machine: 'Watts of other machines', energy_price: 'Price of a kWh' },
  },
  {
    id: 'programs', name: 'Copies and updates',
    words: 'Machines copy Blender, FFmpeg and updates from each other.',
    settings: { copy_programs: 'Copy Blender and FFmpeg', update_trial: 'Try a new version for' },
  },
  { id: 'tags', name: 'Tags' },
  { id: 'job-types', name: 'Job types' },
  {
    id: 'messages', name: 'Notifications',
    words: 'Notify people of finished and failed jobs by mail or in a chat room.',
    settings: { 'mail.server': 'Mail server', 'mail.from': 'Sender', 'mail.to': 'Recipients', 'chat.webhook': 'Chat room', quiet_hours: 'Quiet hours' },
    advanced: { 'mqtt.client.enabled': 'Send events to MQTT', 'mqtt.client.broker': 'Broker', 'mqtt.client.clientID': 'Client ID', 'mqtt.client.topic_prefix': 'Topic prefix', 'mqtt.client.username': 'User name', 'mqtt.client.password': 'Password' },
  },
  {
    id: 'you', name: 'You', words: 'Stored in this browser only.',
    browser: { 'my-name': 'Your name', 'my-jobs': 'Notify me of my jobs', 'my-keys': 'Single-key shortcuts' },
  },
  { id: 'journal', name: 'Journal', words: 'Who changed what. Names are those that people’s programs report, and those of links.' },
  { id: 'more', name: 'For programs' },
];

/** Settings that only have a meaning while another one is on: how they begin, and the other one. */
export const DEPENDENT = { prefix: 'mqtt.client.', switch: 'mqtt.client.enabled' };

/** Other words by which people look for sections and settings. @type {Record<string, string>} */
export const OTHER_WORDS = {
  callers: 'access firewall IP security subnet', guests_only_look: 'access guests permissions security visitors',
  access: 'lock unlock link invite code admit join password security roles',
  files: 'disk drive paths storage variables', shared_storage_path: 'directory drive NAS network storage', 'jobs.keep_deleted': 'bin restore trash undo',
  patience: 'limits wait', task_fail_after_softfail_count: 'retry tries', task_freeze_factor: 'frozen hang stuck', blocklist_threshold: 'blacklist ban', pause_limit: 'preview',
  costs: 'electricity energy money power', agreed_shares: 'fair priority quota', fair_shares: 'order FIFO first come', limits: 'licences licenses plugin', energy_price: 'electricity',
  programs: 'install upgrade', update_trial: 'rollback update',
  'on-demand': 'autoscaling AWS burst cloud provider spot temporary',
  tags: 'clusters groups labels pools', 'job-types': 'scripts',
  messages: 'alerts email messages', 'mail.server': 'email SMTP', 'mail.from': 'email address', 'mail.to': 'email address', 'chat.webhook': 'Discord Slack message', quiet_hours: 'disturb mute night schedule silent',
  you: 'browser profile user', 'my-name': 'person user', 'my-jobs': 'alerts notifications', 'my-keys': 'hotkeys keyboard keys',
  journal: 'activity audit changes history log', more: 'API developers documentation OpenAPI',
};

/** Return the address of a section, or of a setting in it. @param {Section} section @param {string} [key] */
export const sectionUrl = ({ id }, key) => `/settings${id && `/${id}`}${key ? `?find=${encodeURIComponent(key)}` : ''}`;
