// Reads JOB_TYPE of a script, and checks the settings of a job against it.
(function (runtime) {
  "use strict";

  const {
    config, evaluateGlobally, GoError, given, isObject, json, show, storable, toMap, toText,
    readFrames,
  } = runtime;

  function improper(reason) {
    return new GoError(`script (${config.script}) does not define a proper JOB_TYPE object: ${reason}`);
  }

  /** Return JOB_TYPE as the API returns it, without its etag. */
  function readJobType() {
    if (evaluateGlobally("typeof JOB_TYPE") === "undefined") {
      throw new GoError(`script (${config.script}) does not define a JOB_TYPE object`);
    }
    const source = evaluateGlobally("JOB_TYPE");
    if (!isObject(source) || Array.isArray(source)) throw improper(`it is ${show(source)}`);
    const { label, description, settings } = source;
    if (!given(label)) throw improper("it has no label");
    if (!isObject(settings) || typeof settings[Symbol.iterator] !== "function") {
      throw improper("its settings are not an array");
    }
    const jobType = { etag: "", label: toText(label), name: config.name, settings: Array.from(settings, readSetting) };
    if (given(description)) jobType.description = toText(description);
    return jobType;
  }

  function readSetting(source) {
    if (!isObject(source)) throw improper(`a setting is ${show(source)}`);
    const { key, type, choices, propargs, evalInfo } = source;
    const setting = { key: toText(key), type: toText(type) };
    const named = (attribute) => `setting "${setting.key}": ${attribute}`;
    for (const attribute of ["subtype", "eval", "visible"]) {
      if (given(source[attribute])) setting[attribute] = toText(source[attribute]);
    }
    for (const attribute of ["required", "editable"]) {
      if (given(source[attribute])) setting[attribute] = Boolean(source[attribute]);
    }
    for (const attribute of ["description", "label", "default"]) {
      if (given(source[attribute])) setting[attribute] = storable(source[attribute], named(attribute));
    }
    if (given(choices)) {
      if (!Array.isArray(choices)) throw improper(named("choices is not an array"));
      setting.choices = choices.map(toText);
    }
    if (given(propargs)) {
      if (!isObject(propargs)) throw improper(named("propargs is not an object"));
      setting.propargs = toMap(propargs, named("propargs"));
    }
    if (given(evalInfo)) {
      if (!isObject(evalInfo)) throw improper(named("evalInfo is not an object"));
      const { description, showLinkButton } = evalInfo;
      setting.evalInfo = { description: toText(description), showLinkButton: Boolean(showLinkButton) };
    }
    return setting;
  }

  /** Return JSON as Flamenco hashes it: sorted keys, no spaces, and <, > and & escaped. */
  function canonical(value) {
    if (Array.isArray(value)) return `[${value.map(canonical).join(",")}]`;
    if (isObject(value)) {
      const fields = Object.keys(value).sort().map((key) => `${canonical(key)}:${canonical(value[key])}`);
      return `{${fields.join(",")}}`;
    }
    if (Object.is(value, -0)) return "-0";
    const escape = (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`;
    return json(value).replace(/[<>&\u2028\u2029]/g, escape);
  }

  // Checks the settings of a job against its job type.

  const FITS = {
    string: (value) => typeof value === "string" || typeof value === "number",
    int32: (value) => Number.isInteger(value) && value === (value | 0),
    float: (value) => typeof value === "number",
    bool: (value) => typeof value === "boolean",
  };

  const NUMBER = /^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)(e[+-]?[0-9]+)?$/i;

  /** Convert text to a number or boolean if the setting has that type, as Flamenco does. */
  function convertText(type, value) {
    if (typeof value !== "string" || !["int32", "float", "bool"].includes(type)) return value;
    const text = value.trim().toLowerCase();
    if (text === "") return undefined;
    if (type === "bool") return ["true", "false"].includes(text) ? text === "true" : value;
    return NUMBER.test(text) ? Number(text) : value;
  }

  /** Throw an error for the first setting that does not fit; convert the others to their types. */
  function checkSettings(declared, settings) {
    for (const { key, type, required, choices, visible, evalInfo } of declared) {
      const value = Object.hasOwn(settings, key) ? convertText(type, settings[key]) : undefined;
      if (!given(value)) {
        if (typeof settings[key] === "string") delete settings[key];
        // Blender's form fills in some settings. The blendfile may be missing if the job type needs none.
        const isForForm = visible === "submission" || given(evalInfo);
        if (required && key !== "blendfile" && !isForForm) throw new GoError(`the setting "${key}" is required, but was not given`);
        continue;
      }
      if (Object.hasOwn(FITS, type) && !FITS[type](value)) {
        throw new GoError(`the setting "${key}" must be of type ${type}, but ${show(value)} was given`);
      }
      if (choices && !fitsChoices(String(value), choices)) {
        throw new GoError(`the setting "${key}" must be one of ${choices.join(", ")}, but ${show(value)} was given`);
      }
      settings[key] = value;
    }
  }

  /** Simplify the frames for scripts that parse them or use them in names: "1–10; 20" becomes "1-10,20". */
  function writeFramesPlainly(settings) {
    if (typeof settings.frames !== "string" || /^[0-9 ,.+x-]*$/.test(settings.frames)) return;
    settings.frames = readFrames(settings.frames).plain || settings.frames;
  }

  function fitsChoices(text, choices) {
    // A farm variable may have replaced a path among the choices.
    return text === "" || choices.includes(text) || /\{[^{}]+\}/.test(text);
  }

  Object.assign(runtime, { readJobType, canonical, checkSettings, writeFramesPlainly });
})
