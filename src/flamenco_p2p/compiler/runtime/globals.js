// Defines what scripts can call: frameChunker, frameCount, shellSplit, path, process and require.
(function (runtime) {
  "use strict";

  const { config, readFrames, GoError, toText, toInteger, author, formatTimestampLocal, show } = runtime;

  // Splits frame ranges into chunks: frameChunker, frameCount.

  function parseFrames(text) {
    const range = toText(text).trim();
    const { runs, count, problem } = readFrames(range, config.frames);
    if (problem) throw new GoError(problem);
    return { range, runs, count };
  }

  function frameChunker(text, size) {
    if (toText(text).trim() === "") throw new GoError('invalid range "": empty range');
    const perChunk = toInteger(size);
    if (perChunk < 1) throw new GoError(`invalid chunk size, must be positive number: ${perChunk}`);
    const { range, runs, count } = parseFrames(text);
    if (count === 0) {
      throw new GoError(`invalid range "${range}": empty range, as the first frame comes after the last`);
    }
    tooMany(range, count, "frames", config.frames);
    tooMany(range, Math.ceil(count / perChunk), "chunks", config.tasks);
    return cut(runs, perChunk);
  }

  function tooMany(range, count, noun, most) {
    if (count > most) throw new GoError(`invalid range "${range}": ${count} ${noun} are more than the ${most} a job may have`);
  }

  function cut(runs, perChunk) {
    const chunks = [];
    let chunk = [];
    let room = perChunk;
    for (const [start, last] of runs) {
      for (let first = start; first <= last; ) {
        const end = Math.min(last, first + room - 1);
        chunk.push(runText(first, end));
        room -= end - first + 1;
        first = end + 1;
        if (room === 0) {
          chunks.push(chunk.join(","));
          chunk = [];
          room = perChunk;
        }
      }
    }
    if (chunk.length > 0) chunks.push(chunk.join(","));
    return chunks;
  }

  function runText(first, last) {
    if (first === last) return String(first);
    return last === first + 1 ? `${first},${last}` : `${first}-${last}`;
  }

  runtime.shortestFrames = (text) => (/^[1-9][0-9]{0,8}$/.test(text) ? `${text}` : frameChunker(text, config.frames)[0]);

  function frameCount(text) {
    return parseFrames(text).count;
  }

  // Splits a command line into words: shellSplit.

  function shellSplit(text) {
    const line = toText(text);
    const words = [];
    let word = null; // null between words, so that '' is a word
    for (let i = 0; i < line.length; i++) {
      const letter = line[i];
      if (" \t\r\n".includes(letter)) {
        if (word !== null) words.push(word);
        word = null;
      } else if (letter === "#" && word === null) {
        while (i + 1 < line.length && line[i + 1] !== "\n") i++;
      } else if (letter === "'" || letter === '"') {
        const [quoted, end] = quotedText(line, i);
        word = (word ?? "") + quoted;
        i = end;
      } else if (letter === "\\") {
        if (++i === line.length) throw new GoError("EOF found after escape character");
        word = (word ?? "") + line[i];
      } else {
        word = (word ?? "") + letter;
      }
    }
    if (word !== null) words.push(word);
    return words;
  }

  /** Return the text between the quote at `start` and the closing one, and the position of the latter. */
  function quotedText(line, start) {
    let text = "";
    for (let i = start + 1; i < line.length; i++) {
      if (line[i] === line[start]) return [text, i];
      if (line[i] === "\\" && line[start] === '"') {
        if (++i === line.length) throw new GoError("EOF found after escape character");
      }
      text += line[i];
    }
    throw new GoError("EOF found when expecting closing quote");
  }

  // Provides the modules path and process.

  const slashes = (text) => text.replaceAll("\\", "/");

  /** Resolve ".", ".." and double slashes in a path, without looking at the disk. */
  function clean(text) {
    const rooted = text.startsWith("/");
    const kept = [];
    for (const element of text.split("/")) {
      if (element === "" || element === ".") continue;
      if (element !== "..") kept.push(element);
      else if (kept.length > 0 && kept.at(-1) !== "..") kept.pop();
      else if (!rooted) kept.push("..");
    }
    return (rooted ? "/" : "") + kept.join("/") || ".";
  }

  const path = {
    basename(text) {
      const given = slashes(toText(text));
      if (given === "") return ".";
      const bare = given.replace(/\/+$/, "");
      return bare === "" ? "/" : bare.slice(bare.lastIndexOf("/") + 1);
    },
    dirname(text) {
      const given = slashes(toText(text));
      const last = given.lastIndexOf("/");
      return last < 0 ? "." : given.slice(0, last) || "/";
    },
    join(...elements) {
      const kept = elements.map(toText).filter((element) => element !== "");
      return kept.length === 0 ? "" : slashes(clean(kept.join("/")));
    },
    stem(text) {
      if (toText(text) === "") return "";
      const name = path.basename(text);
      const dot = name.lastIndexOf(".");
      return dot < 0 ? name : name.slice(0, dot);
    },
  };

  const process = { platform: config.platform, cwd: () => config.cwd };

  // Loads the modules that scripts require, from the scripts folder only.

  const evaluateGlobally = globalThis.eval;
  const native = { author, path, process };
  const modules = new Map();
  const sources = [...config.sources]; // [first line, file name], in the order they were evaluated
  let nextLine = config.nextLine;

  const isFile = (name) => Object.hasOwn(config.files, name);

  /** Return the path of `name`, as seen from `folder`, below the scripts folder. Throws if it is outside. */
  function inside(folder, name) {
    const target = clean(slashes(folder === "" ? name : `${folder}/${name}`));
    if (name.startsWith("/") || /^[A-Za-z]:/.test(name) || target === ".." || target.startsWith("../")) {
      throw new GoError(`require("${name}") leads out of the scripts folder`);
    }
    return target;
  }

  function findModule(target) {
    const inFolder = [`${target}/index.js`, `${target}/index.json`];
    if (isFile(`${target}/package.json`)) {
      const main = toText(JSON.parse(config.files[`${target}/package.json`]).main);
      if (main !== "") {
        const start = inside(target, main);
        inFolder.unshift(start, `${start}.js`, `${start}/index.js`);
      }
    }
    return [target, `${target}.js`, `${target}.json`, ...inFolder].find(isFile);
  }

  function locate(folder, name) {
    if (/^(\.{0,2}[\\/]|\.{1,2}$|[A-Za-z]:)/.test(name)) return findModule(inside(folder, name));
    for (let at = folder; ; at = path.dirname(at)) {
      const base = at === "." ? "" : at;
      const found = findModule(inside(base, `node_modules/${name}`));
      if (found !== undefined || base === "") return found;
    }
  }

  function load(file) {
    if (modules.has(file)) return modules.get(file).exports;
    const module = { exports: {} };
    modules.set(file, module);
    const text = config.files[file];
    if (file.endsWith(".json")) {
      module.exports = JSON.parse(text);
      return module.exports;
    }
    // Every source has its own range of lines, so that a line number identifies the file.
    sources.push([nextLine, file]);
    const padding = "\n".repeat(nextLine - 1);
    nextLine += text.split("\n").length + 1;
    const body = evaluateGlobally(`${padding}(function (exports, require, module) {${text}\n})`);
    body.call(module.exports, module.exports, requireFrom(path.dirname(file)), module);
    return module.exports;
  }

  function requireFrom(folder) {
    return (name) => {
      const wanted = toText(name);
      if (Object.hasOwn(native, wanted)) return native[wanted];
      const file = locate(folder === "." ? "" : folder, wanted);
      if (file === undefined) throw new GoError(`Invalid module: "${wanted}" is not in the scripts folder, or is not saved as UTF-8`);
      return load(file);
    };
  }

  // Defines what scripts can use without `require`.
  //
  // All are ordinary properties of globalThis, so scripts may redeclare them (`const path = require("path")`).

  const printed = [];

  function printer(level) {
    return (...values) => {
      if (printed.length < 1000) printed.push([level, values.map(show).join(" ").slice(0, 2000)]);
    };
  }

  const globals = {
    author, path, process, frameChunker, frameCount, formatTimestampLocal, shellSplit, GoError,
    require: requireFrom(""), print: printer("info"), alert: printer("warning"),
  };
  for (const [name, value] of Object.entries(globals)) {
    Object.defineProperty(globalThis, name, { value, writable: true, configurable: true, enumerable: false });
  }

  // Called by the first statement of a script. If that does not happen, the script cannot be parsed.
  let begun = false;
  globalThis[config.beginMarker] = () => {
    delete globalThis[config.beginMarker];
    begun = true;
  };

  Object.assign(runtime, { evaluateGlobally, modules, sources, printed, begun: () => begun });
})
