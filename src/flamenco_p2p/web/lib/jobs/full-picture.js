// @ts-check
/** Loads frames in full size. A new request cancels the one before, whose picture stays until then. */

import { getFile } from '../farm/api.js';
import { taskId } from './tasks.js';

/**
 * @typedef {{job: string, task: number, frame: number, at: number, preview: string}} Source
 * @typedef {{file: string, pass: string, exposure: number}} Choice
 * @typedef {{name: string, url: string, version: string, converted: boolean, changed: boolean}} PictureFile
 * @typedef {{bitmap?: ImageBitmap, files: PictureFile[], file?: PictureFile, passes?: string[], pass?: string, view?: string, note?: string, error?: string}} Loaded
 */

/** Return what a file's name has in common with that of the next frame or job. @param {PictureFile} file */
export const kindOf = ({ name }) => name.replace(/\d{4}-\d\d-\d\d_\d+|\d+(?=\D*$)/g, '#');

/** Return a file's name without the folders that all files share. @param {PictureFile} file @param {PictureFile[]} files */
export function shortName({ name }, files) {
  const parts = name.split('/');
  const text = parts.slice(parts.findIndex((part, at) => files.some((one) => one.name.split('/')[at] !== part))).join('/');
  return text.length > 30 ? `${text.slice(0, 14)}…${text.slice(-15)}` : text; // the end names the eye
}

/** @param {Response} response */
const decode = async (response) => createImageBitmap(await response.blob(), { colorSpaceConversion: 'none' });

export class FullPicture {
  /** With an `error`, the bitmap is only the preview. @type {Loaded} */
  loaded = { files: [] };
  isLoading = false;
  #wanted = '';
  #request = new AbortController();
  #onLoad;

  /** @param {() => void} onLoad */
  constructor(onLoad) {
    this.#onLoad = onLoad;
  }

  /** @param {Source | null} source @param {Choice} choice */
  async show(source, choice) {
    const wanted = JSON.stringify([source, choice]);
    if (wanted === this.#wanted) return;
    this.#wanted = wanted;
    this.#request.abort();
    this.#request = new AbortController();
    const { signal } = this.#request;
    this.isLoading = true;
    const loaded = source ? await load(source, choice, signal) : { files: [] };
    if (signal.aborted) return loaded.bitmap?.close();
    this.loaded.bitmap?.close();
    this.loaded = loaded;
    this.isLoading = false;
    this.#onLoad();
  }
}

/** @param {Source} source @param {Choice} choice @param {AbortSignal} signal @returns {Promise<Loaded>} */
async function load({ job, task, frame, preview }, choice, signal) {
  /** @type {PictureFile[]} */
  let files = [];
  try {
    files = (await (await getFile(`/api/p2p/v1/tasks/${taskId(job, task)}/pictures?frame=${frame}`, signal)).json()).pictures;
    const file = files.find((one) => kindOf(one) === choice.file) ?? files[0];
    const query = new URLSearchParams({ pass: choice.pass, exposure: String(choice.exposure) });
    const response = await getFile(file.converted ? `${file.url}&${query}` : file.url, signal);
    return { ...JSON.parse(response.headers.get('X-Picture') ?? '{}'), files, file, bitmap: await decode(response) };
  } catch (error) {
    const bitmap = preview ? await getFile(preview, signal).then(decode).catch(() => undefined) : undefined;
    return { files, bitmap, error: /** @type {Error} */ (error).message };
  }
}
