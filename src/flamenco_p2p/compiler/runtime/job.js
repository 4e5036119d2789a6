// Makes the job object that compileJob gets.
(function (runtime) {
  "use strict";

  const { config, GoError, Task, newTask, isObject, show, toInteger, toMap, toText } = runtime;

  /** Make a Date tell the time of a zone that is this far ahead of UTC. */
  function readInZone(date, offsetMinutes) {
    for (const field of ["FullYear", "Month", "Date", "Day", "Hours", "Minutes"]) {
      const value = () => new Date(date.getTime() + offsetMinutes * 60_000)[`getUTC${field}`]();
      Object.defineProperty(date, `get${field}`, { value });
    }
    Object.defineProperty(date, "getTimezoneOffset", { value: () => -offsetMinutes });
  }

  /** Return a Date that also has the methods of Flamenco's time objects. */
  function creationTime(millis, offsetMinutes) {
    const date = new Date(millis);
    if (offsetMinutes !== null) readInZone(date, offsetMinutes);
    const methods = {
      unix: () => Math.floor(date.getTime() / 1000),
      unixMilli: () => date.getTime(),
      year: () => date.getFullYear(),
      month: () => date.getMonth() + 1,
      day: () => date.getDate(),
      hour: () => date.getHours(),
      minute: () => date.getMinutes(),
      second: () => date.getSeconds(),
      nanosecond: () => date.getMilliseconds() * 1e6,
      weekday: () => date.getDay(),
    };
    for (const [name, value] of Object.entries(methods)) Object.defineProperty(date, name, { value });
    return date;
  }

  /** Make a task from a plain object with the same fields. */
  function adopt(fields) {
    const task = newTask(toText(fields.name), toText(fields.type), toInteger(fields.priority));
    for (const command of fields.commands ?? []) task.addCommand(command);
    for (const dependency of fields.dependencies ?? []) task.addDependency(dependency);
    return task;
  }

  /** Restore paths on these Windows shares: as in Flamenco, the module path turns \\nas\a into //nas/a, then /nas/a. */
  function restoreShares(parameters, shares) {
    for (const [key, value] of Object.entries(parameters ?? {})) {
      if (Array.isArray(value)) restoreShares(value, shares);
      if (typeof value !== "string" || !value.startsWith("/")) continue;
      const restored = value.replace(/^\/+/, "//").replaceAll("/", "\\");
      if (shares.some((share) => `${restored}\\`.startsWith(`${share}\\`))) parameters[key] = restored;
    }
  }

  function makeJob(request) {
    const texts = Object.values(request.settings ?? {}).filter((value) => typeof value === "string");
    const shares = texts.flatMap((text) => text.match(/^\\\\[^\\/]+\\[^\\/]+/) ?? []);
    const tasks = [];
    const target = {
      jobID: config.jobId,
      workerTagUUID: request.worker_tag,
      name: request.name,
      jobType: config.name,
      priority: request.priority,
      status: "under-construction",
      created: creationTime(request.created_ms, request.offset_minutes),
      settings: request.settings,
      metadata: request.metadata,
      storage: { shamanCheckoutID: request.shaman_checkout_id },
      tasks,
      addTask(task) {
        if (!isObject(task)) throw new TypeError(`addTask: ${show(task)} is not a task`);
        const known = Task.numberOf(task) > 0 ? task : adopt(task);
        if (tasks.length >= config.tasks) throw new GoError(`a job may have at most ${config.tasks} tasks`);
        if (shares.length) for (const command of known.commands) restoreShares(command.parameters, shares);
        tasks.push(known.snapshot());
      },
    };
    Object.defineProperty(target, "conditions", { value: {}, writable: true }); // Flamenco's scripts do not list it
    const writable = {
      name: toText,
      jobType: toText,
      status: toText,
      priority: toInteger,
      settings: (value) => toMap(value, "job.settings"),
      metadata: (value) => toMap(value, "job.metadata"),
      conditions: (value) => toMap(value, "job.conditions"),
    };
    return new Proxy(target, {
      set(fields, key, value) {
        if (!Object.hasOwn(writable, key)) throw new TypeError(`Cannot assign to property ${String(key)} of a job`);
        fields[key] = writable[key](value);
        return true;
      },
      defineProperty: () => false,
      deleteProperty: () => false,
    });
  }

  Object.assign(runtime, { makeJob });
})
