// @ts-check
/**
 * The tasks of one job and the frames that they render; fast also for a hundred thousand.
 *
 * Rows are as in the API's `JobCells`. A task's details are requested when people look at it.
 */

/** @typedef {[number, string, string, string, number, number, string, number, string, string, string, number, [number, number][]]} Cell */

/** The columns of a row. */
export const NO = 0, NAME = 1, TYPE = 2, STATUS = 3, STEPS = 4, TOTAL_STEPS = 5, WORKER = 6, SECONDS = 7, FRAMES = 8, ROLE = 9, OTHER_FRAMES = 10, SHOWN_TASKS = 12;

/** A waiting task names the machine that had it last. @param {Cell} row */
export const hasMachine = (row) => !['queued', 'paused'].includes(row[STATUS]);

/** @typedef {{frames: Int32Array, rows: Int32Array, parts: Int32Array, counts: Int32Array, pieces: Map<number, number[]>}} Frames */

export class Tasks {
  /** @param {string} job */
  constructor(job) {
    this.job = job;
    /** By task number. @type {Cell[]} */
    this.rows = [];
    /** @type {Map<number, number>} */
    this.rowIndex = new Map();
    /** The number of tasks by status. @type {Map<string, number>} */
    this.counts = new Map();
    /** Whether the rows have to be requested. */
    this.stale = true;
    this.total = 0;
    /** Whether all rows are loaded. */
    this.isComplete = false;
    /** When the stream last updated each row, while others are still being loaded. @type {Map<number, number>} */
    this.updatedAt = new Map();
    /** When the thumbnail of each frame was made. @type {Map<number, number>} */
    this.thumbnails = new Map();
    /** The task that made each of them. @type {Map<number, number>} */
    this.thumbnailTasks = new Map();
    this.areThumbnailsKnown = false;
    /** The task that the node has named for each frame of several tasks, and when. @type {Map<number, {task: number, at: number}>} */
    this.shownTasks = new Map();
    /** @type {Frames | null} */
    this.frameIndex = null;
  }

  /** Add or update rows; `requestedAt`: when they were requested, since later updates are newer. @param {Cell[]} cells @param {number} [requestedAt] */
  update(cells, requestedAt) {
    const now = performance.now();
    let unsorted = false;
    for (const cell of cells) {
      if (requestedAt === undefined) this.updatedAt.set(cell[NO], now);
      else if ((this.updatedAt.get(cell[NO]) ?? 0) > requestedAt) continue;
      this.#noteShownTasks(cell[SHOWN_TASKS], requestedAt ?? now);
      const index = this.rowIndex.get(cell[NO]);
      if (index !== undefined) this.#count(this.rows[index][STATUS], -1);
      this.#count(cell[STATUS], 1);
      if (index === undefined) {
        unsorted ||= this.rows.length > 0 && this.rows[this.rows.length - 1][NO] > cell[NO];
        this.rowIndex.set(cell[NO], this.rows.push(cell) - 1);
        this.frameIndex = null;
      } else {
        if (this.rows[index][FRAMES] !== cell[FRAMES]) this.frameIndex = null;
        this.rows[index] = cell;
      }
    }
    if (unsorted) this.#sort();
  }

  /** Remember the node's newest choice for each frame. @param {[number, number][]} shown @param {number} at */
  #noteShownTasks(shown, at) {
    for (const [frame, task] of shown) {
      const known = this.shownTasks.get(frame);
      if (known && known.at > at) continue;
      if (known?.task !== task) this.frameIndex = null;
      this.shownTasks.set(frame, { task, at });
    }
  }

  /** @param {[number, number, number][]} thumbnails frame, task, instant */
  setThumbnails(thumbnails) {
    for (const [frame, task, at] of thumbnails) {
      if ((this.thumbnails.get(frame) ?? 0) >= at) continue;
      this.thumbnails.set(frame, at);
      this.thumbnailTasks.set(frame, task);
    }
  }

  /** @param {string} status @param {number} more */
  #count(status, more) {
    this.counts.set(status, (this.counts.get(status) ?? 0) + more);
  }

  #sort() {
    this.rows.sort((a, b) => a[NO] - b[NO]);
    this.rowIndex = new Map(this.rows.map((row, index) => [row[NO], index]));
  }

  /** Return a task by its number. @param {number} no @returns {Cell | undefined} */
  get(no) {
    const index = this.rowIndex.get(no);
    return index === undefined ? undefined : this.rows[index];
  }

  /**
   * The frames, ascending, each with its row and its position among the row's frames; `counts`: frames per row.
   * If two tasks render a frame, it belongs to the one that the node names, else to the later one. `pieces`: by the row of an image, the rows of its slices, tiles and other cameras.
   * @returns {Frames}
   */
  get frames() {
    return (this.frameIndex ??= buildFrames(this.rows, this.shownTasks));
  }

  /** The tasks before the job's pause, which render its test frames. */
  get tests() {
    return this.rows.slice(0, Math.max(0, this.rows.findIndex((row) => row[TYPE] === 'pause')));
  }

  /** Return the index of a frame; -1 if there is none. @param {number} frame */
  indexOfFrame(frame) {
    const { frames } = this.frames;
    let low = 0;
    for (let high = frames.length; low < high; ) {
      const middle = (low + high) >> 1;
      if (frames[middle] < frame) low = middle + 1;
      else high = middle;
    }
    return frames[low] === frame ? low : -1;
  }

  /** Return the status of a frame by its index; a task with several frames renders them in order. @param {number} index */
  statusAt(index) {
    const { rows, parts } = this.frames;
    const [own, cameras] = [this.rows[rows[index]], this.otherCameras(index)];
    const row = cameras.find((one) => one[STATUS] === 'failed') ?? [own, ...cameras].find((one) => one[STATUS] !== 'completed') ?? own;
    if (row[STATUS] === 'queued' && this.frames.pieces.get(rows[index])?.some((at) => this.rows[at][STATUS] === 'active')) return 'active';
    if (row[STATUS] !== 'active') return row[STATUS];
    const done = row[STEPS];
    return parts[index] < done ? 'completed' : parts[index] === done ? 'active' : 'queued';
  }

  /** Whether a frame is finished; the slices of an image may be done long before. */
  hasFinishedFrame() {
    return this.frames.frames.some((_, at) => this.statusAt(at) === 'completed');
  }

  /** Return the tasks that render a frame with other cameras than its own task. @param {number} index */
  otherCameras(index) {
    return (this.frames.pieces.get(this.frames.rows[index]) ?? []).map((at) => this.rows[at]).filter((one) => one[ROLE] === 'image');
  }

  /** Return the machine time of a frame, by its index, in seconds; 0 if unknown. @param {number} index */
  secondsAt(index) {
    const { rows, counts } = this.frames;
    if (!this.isInPieces(index)) return this.rows[rows[index]][SECONDS] / counts[rows[index]];
    return this.workAt(index).reduce((sum, [, seconds]) => sum + seconds, 0);
  }

  /** @param {number} index */
  isInPieces(index) {
    return this.frames.pieces.has(this.frames.rows[index]);
  }

  /** Return the workers of a finished frame, each with its seconds. @param {number} index @returns {[string, number][]} */
  workAt(index) {
    const own = this.frames.rows[index];
    const pieces = this.frames.pieces.get(own);
    if (!pieces) return [[this.rows[own][WORKER], this.secondsAt(index)]];
    /** @type {Map<string, number>} */
    const work = new Map();
    for (const at of this.rows[own][STATUS] === 'completed' ? new Set([...pieces, own]) : []) {
      const { [WORKER]: worker, [SECONDS]: seconds } = this.rows[at];
      if (seconds) work.set(worker, (work.get(worker) ?? 0) + seconds);
    }
    return [...work];
  }
}

/** @param {Cell[]} rows @param {number[]} owners the rows that frames belong to @returns {Frames['pieces']} */
function findPieces(rows, owners) {
  // Flamenco's job type for one image has only tiles, and the task that joins them.
  if (owners.length === 1 && rows.at(-1)?.[ROLE] === 'merge') return new Map([[owners[0], [...rows.keys()]]]);
  /** @type {Map<string, number[]>} */
  const slices = new Map();
  rows.forEach((row, index) => {
    const image = row[ROLE] === 'slice' ? row[OTHER_FRAMES] : row[ROLE] === 'image' && row[FRAMES];
    if (image) slices.get(image)?.push(index) ?? slices.set(image, [index]);
  });
  return new Map(owners.flatMap((at) => {
    const pieces = slices.get(rows[at][FRAMES])?.filter((index) => index !== at);
    return pieces?.length ? [[at, pieces]] : [];
  }));
}

/** @param {Cell[]} rows @param {Tasks['shownTasks']} shownTasks @returns {Frames} */
function buildFrames(rows, shownTasks) {
  /** @type {Map<number, [number, number]>} */
  const found = new Map();
  const counts = new Int32Array(rows.length);
  rows.forEach((row, index) => {
    let part = 0;
    for (const [first, last] of spansOf(row[FRAMES])) {
      for (let frame = first; frame <= last; frame++) {
        const twin = found.get(frame);
        if (!twin || rows[twin[0]][NO] !== shownTasks.get(frame)?.task) found.set(frame, [index, part]);
        part++;
      }
    }
    counts[index] = part;
  });
  const frames = Int32Array.from(found.keys()).sort();
  const pieces = findPieces(rows, Array.from(found.values(), ([row]) => row));
  const result = { frames, rows: new Int32Array(frames.length), parts: new Int32Array(frames.length), counts, pieces };
  frames.forEach((frame, at) => {
    [result.rows[at], result.parts[at]] = /** @type {[number, number]} */ (found.get(frame));
  });
  return result;
}

/** "1-10,20" -> [[1, 10], [20, 20]]. @param {string} text @returns {[number, number][]} */
export function spansOf(text) {
  if (!text) return [];
  return text.split(',').map((part) => {
    const [first, last = first] = part.split('-').map(Number);
    return [first, last];
  });
}

/** Return how many frames a text stands for. @param {string} text */
export const countFrames = (text) => spansOf(text).reduce((sum, [first, last]) => sum + last - first + 1, 0);

/** Return the shortest text for ascending frames: "1-3, 5, 10-40x10". @param {number[]} frames */
export function rangesText(frames) {
  const parts = [];
  for (let at = 0; at < frames.length; ) {
    const step = frames[at + 1] - frames[at];
    let end = at + 1;
    while (frames[end] - frames[end - 1] === step) end++;
    const isRange = end - at >= (step === 1 ? 2 : 4);
    parts.push(isRange ? `${frames[at]}-${frames[end - 1]}${step === 1 ? '' : `x${step}`}` : `${frames[at]}`);
    at = isRange ? end : at + 1;
  }
  return parts.join(', ');
}

/** Return the shortest text for ranges of frames that are sorted by their first frame. @param {[number, number][]} spans */
export function spansText(spans) {
  /** @type {[number, number][]} */
  const merged = [];
  for (const [first, last] of spans) {
    const before = merged[merged.length - 1];
    if (before && first <= before[1] + 1) before[1] = Math.max(before[1], last);
    else merged.push([first, last]);
  }
  return merged.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`)).join(', ');
}

/** @typedef {{name?: string, role?: string, frames?: string}} Named */

/** Return how many frames or images a task renders. @param {Named} task */
export const picturesOf = ({ role, frames = '' }) => (role === 'frame' || role === 'image' ? countFrames(frames) : 0);

/** Return what a task renders, for people: "frame 12"; or else its name. @param {Named} task */
export const taskLabel = (task) => (picturesOf(task) ? `frame${picturesOf(task) > 1 ? 's' : ''} ${task.frames?.replace(/,/g, ', ')}` : (task.name ?? ''));

/** Return a task's id: the job's, ending in the task's number. @param {string} job @param {number} no */
export const taskId = (job, no) => job.slice(0, -6) + no.toString(16).padStart(6, '0');

/** @param {string} id of a task */
export const taskNumber = (id) => parseInt(id.slice(-6), 16);
