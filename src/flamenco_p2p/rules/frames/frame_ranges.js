// @ts-check
/**
 * Read frame ranges such as "1-10, 20, 30-60x3", with the grammar of rules/frames/frame_ranges.py.
 * Job types (compiler/runtime/globals.js) use this file.
 */

const PART = /^\+?([0-9]+)(?:\s*(?:-|:|\.{2,}|to)\s*\+?([0-9]+)(?:\s*(?:x|by|step|every)\s*([0-9]+))?)?$/i;
const CANONICAL = /^[1-9][0-9]{0,9}(-[0-9]{1,10})?(,[1-9][0-9]{0,9}(-[0-9]{1,10})?)*$/; // a fast path for large jobs
const THOUSANDS_SEPARATOR = /(?:^|[^0-9])[1-9][0-9]?,0[0-9]{2}(?:[^0-9]|$)/;
const HOW_TO_WRITE = 'write for example 1-10,15 or, for every third frame, 1-10x3';

/**
 * Return the frames as sorted runs [first, last] that neither touch nor overlap, and their number.
 *
 * `plain`: the text in plain characters. `problem`: why the text is invalid, for people; then there are no runs.
 * @param {string} typed @param {number} most so many frames of ranges with a step are accepted
 * @returns {{runs: [number, number][], count: number, plain: string, problem: string}}
 */
export function readFrames(typed, most = 1_000_000) {
  const text = typed.trim();
  if (/^[0-9]{1,15}$/.test(text)) return { runs: [[+text, +text]], count: 1, plain: text, problem: '' };
  if (CANONICAL.test(text)) return result(text.split(',').map(parseRun), text);
  const parts = splitParts(normalizeCharacters(text));
  const runs = /** @type {[number, number][]} */ ([]);
  const plain = [];
  let steppedCount = 0;
  for (const part of parts) {
    const [first, last, step] = parseRange(part);
    if (!(step > 0)) return failure(`invalid range "${text}": "${part}" is neither a frame nor a range of frames; ${remedyFor(part)}`);
    plain.push(first === last ? `${first}` : `${first}-${last}${step > 1 ? `x${step}` : ''}`);
    if (step === 1 && first <= last) runs.push([first, last]);
    if (step === 1 || first > last) continue;
    steppedCount += Math.floor((last - first) / step) + 1;
    if (steppedCount > most) return failure(`invalid range "${text}": ${steppedCount} frames are more than the ${most} a job may have`);
    for (let frame = first; frame <= last; frame += step) runs.push([frame, frame]);
  }
  if (!parts.length) return failure('invalid range "": empty range');
  return result(runs, plain.join(','));
}

/** @param {[number, number][]} runs @param {string} plain */
function result(runs, plain) {
  const merged = mergeRuns(runs.filter(([first, last]) => first <= last));
  return { runs: merged, count: merged.reduce((sum, [first, last]) => sum + last - first + 1, 0), plain, problem: '' };
}

/** @param {string} part "5" or "5-9" @returns {[number, number]} */
function parseRun(part) {
  const dash = part.indexOf('-');
  return dash < 0 ? [+part, +part] : [+part.slice(0, dash), +part.slice(dash + 1)];
}

/** @param {string} problem */
const failure = (problem) => ({ runs: [], count: 0, plain: '', problem });

/** Return a text with plain digits, dashes and separators instead of similar characters. @param {string} text */
function normalizeCharacters(text) {
  return text
    .replace(/[\uff01-\uff5e]/g, (letter) => String.fromCharCode(letter.charCodeAt(0) - 0xfee0))
    .replace(/(?![0-9])\p{Nd}/gu, plainDigit)
    .replace(/[\u2010-\u2015\u2043\u2212\u301c\u30fc~]/g, '-')
    .replace(/\u2025|\u2026/g, '..')
    .replace(/[;\u060c\u3001]/g, ',')
    .replace(/\u00d7/g, 'x')
    .replace(/["'\u2018-\u201f\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]/g, '');
}

/** Return a digit of any script as a plain one: Unicode has each script's digits in a row, from 0 on. @param {string} letter */
function plainDigit(letter) {
  let value = 0;
  for (let code = Number(letter.codePointAt(0)) - 1; /\p{Nd}/u.test(String.fromCodePoint(code)); code--) value++;
  return String(value % 10);
}

/** Return each frame or range; an invalid part unchanged. @param {string} text @returns {string[]} */
function splitParts(text) {
  const bare = text.replace(/^[\s,]+|[\s,]+$/g, '');
  if (!bare) return [];
  if (THOUSANDS_SEPARATOR.test(bare)) return [bare];
  return bare.split(',').flatMap((part) => {
    const lines = part.split(/[\r\n]+/).map((line) => line.trim()).filter(Boolean);
    return lines.length ? lines.flatMap(splitAtSpaces) : [''];
  });
}

/**
 * Split "1-10 20-30", which can only be two ranges. "1 10" may be one range, and "1 100-1 200" has large numbers.
 * @param {string} part @returns {string[]}
 */
function splitAtSpaces(part) {
  const numbers = part.replace(/([0-9])\s+(?=\+?[0-9])/g, '$1,').split(',');
  const isClear = numbers.some((one) => !/^\+?[0-9]+$/.test(one)) && !PART.test(part.replace(/([0-9])\s(?=[0-9]{3}(?![0-9]))/g, '$1'));
  return numbers.length > 1 && isClear ? numbers : [part];
}

/** Return the first frame, the last frame and the step of a part; step 0: it is invalid. @param {string} part */
function parseRange(part) {
  const found = PART.exec(part);
  const numbers = found ? [found[1], found[2] ?? found[1], found[3] ?? '1'].map(Number) : [];
  return numbers.length && numbers.every(Number.isSafeInteger) ? numbers : [0, 0, 0];
}

/** Return how to correct an invalid part. @param {string} part */
function remedyFor(part) {
  if (!part) return 'remove the extra comma';
  if (THOUSANDS_SEPARATOR.test(part)) return 'write large numbers without separators, as in 1000-1200';
  if (/^[0-9]+(\s+[0-9]+)+$/.test(part)) {
    const numbers = part.split(/\s+/);
    return `did you mean ${numbers[0]}-${numbers[numbers.length - 1]} or ${numbers.join(',')}?`;
  }
  if (/^-|[-.:]\s*-/.test(part)) return 'frames cannot be negative';
  return HOW_TO_WRITE;
}

/** @param {[number, number][]} runs */
function mergeRuns(runs) {
  /** @type {[number, number][]} */
  const merged = [];
  for (const [first, last] of runs.sort((one, other) => one[0] - other[0])) {
    const previous = merged[merged.length - 1];
    if (previous && first <= previous[1] + 1) previous[1] = Math.max(previous[1], last);
    else merged.push([first, last]);
  }
  return merged;
}
