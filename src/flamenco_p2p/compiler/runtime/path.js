// Provides the modules path and process.
(function (runtime) {
  "use strict";

  const { config, toText } = runtime;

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

  Object.assign(runtime, { slashes, clean, path, process });
})
