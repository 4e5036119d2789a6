// Answers the requests of the engine: describe the job type, compile a job, return its tasks.
//
// An answer is JSON text {"value": …} or {"error": {"text", "stack", "sources"}}; a batch of tasks is
// plain text.
(function (runtime) {
  "use strict";

  const {
    GoError, Task, isObject, show, toText, config, given, isStorable, json, storable, toInteger,
    evaluateGlobally, printed, begun, sources, readJobType, canonical, checkSettings,
    writeFramesPlainly, makeJob,
  } = runtime;

  // Checks which tasks a task waits for.

  /** Return for every task the sorted numbers of its dependencies; undefined for none. */
  function resolveDependencies(added) {
    const noOf = [];
    added.forEach((task, index) => (noOf[Task.numberOf(task)] = index + 1));
    let backwards = false;
    const waits = added.map((task, index) => {
      if (task.dependencies.length === 0) return undefined;
      const numbers = Uint32Array.from(task.dependencies, (dependency) => {
        const no = noOf[Task.numberOf(dependency)];
        if (no !== undefined) return no;
        const name = isObject(dependency) ? toText(dependency.name) : show(dependency);
        throw new GoError(`task "${task.name}" depends on "${name}", which was not added to the job`);
      }).sort();
      numbers.forEach((no, i) => {
        if (i > 0 && no === numbers[i - 1]) {
          throw new GoError(`task "${task.name}" depends on "${added[no - 1].name}" twice`);
        }
      });
      backwards ||= numbers.at(-1) > index;
      task.dependencies = [];
      return numbers;
    });
    if (backwards) refuseCycles(waits, added);
    return waits;
  }

  /** Follow every chain of dependencies once, and throw an error with the first cycle. */
  function refuseCycles(waits, added) {
    const none = [];
    const seen = new Uint8Array(added.length); // 1: on the chain, 2: has no cycle
    for (let start = 0; start < added.length; start++) {
      const chain = seen[start] === 0 ? [start] : [];
      const next = [0];
      seen[start] ||= 1;
      while (chain.length > 0) {
        const at = chain.at(-1);
        const dependencies = waits[at] ?? none;
        if (next.at(-1) === dependencies.length) {
          seen[at] = 2;
          chain.pop();
          next.pop();
          continue;
        }
        const then = dependencies[next[next.length - 1]++] - 1;
        if (seen[then] === 1) {
          const names = [...chain.slice(chain.indexOf(then)), then].slice(0, 10).map((i) => `"${added[i].name}"`);
          throw new GoError(`these tasks wait for each other: ${names.join(" → ")}`);
        }
        if (seen[then] === 0) {
          seen[then] = 1;
          chain.push(then);
          next.push(0);
        }
      }
    }
  }

  // Writes the compiled tasks as text, in batches.

  const TASKS_PER_BATCH = 500;
  const LETTERS_PER_BATCH = 1 << 20;

  // Worker commands and their mandatory parameters. Others only cause a warning, as a farm may have
  // workers with more commands.
  const COMMANDS = {
    "blender-render": ["exe", "blendfile"],
    "frames-to-video": ["exe", "fps", "inputGlob", "outputFile"],
    exec: ["exe"],
    echo: ["message"],
    sleep: ["duration_in_seconds"],
    "make-directory": ["path"],
    "move-directory": ["src", "dest"],
    "copy-file": ["src", "dest"],
    "pause-job": [],
  };

  const stepsOf = (task) => task.commands.reduce((sum, { totalStepCount }) => sum + Math.max(1, toInteger(totalStepCount)), 0);

  /** Return a task as it is stored. Called for one batch at a time, while the node saves the previous one. */
  function finishTask(task, no) {
    const name = toText(task.name).replace(/[\x00-\x1f\x7f-\x9f\u2028\u2029]+/g, " ").trim();
    const steps = stepsOf(task);
    const commands = json(
      task.commands.map((command) => {
        const parameters = command.parameters;
        const where = `task "${name}": command ${command.name}`;
        return {
          name: toText(command.name),
          parameters: isStorable(parameters) ? parameters : storable(parameters, `${where}: parameter`),
          total_step_count: toInteger(command.totalStepCount),
        };
      }),
    );
    task.commands = []; // the memory has no space for two copies of a large job
    const head = [no, name, toText(task.type), toInteger(task.priority), steps, task.role, task.frames];
    const bytes = utf8Bytes(commands) + utf8Bytes(name) + utf8Bytes(head[2]) + task.frames.length;
    if (bytes > config.taskBytes) {
      throw new GoError(`task "${name.slice(0, 100)}" is too large: its commands need ${bytes} bytes, ` +
        `but a task may have ${config.taskBytes}`);
    }
    return { head, commands };
  }

  /** Return warnings about the first tasks; the others are usually similar. */
  function warningsAbout(tasks) {
    const warnings = new Set();
    for (const task of tasks.slice(0, TASKS_PER_BATCH)) {
      for (const command of task.commands) {
        const where = `task "${toText(task.name)}": command ${command.name}`;
        if (!Object.hasOwn(COMMANDS, command.name)) {
          warnings.add(`${where} is not a command that every worker knows`);
          continue;
        }
        for (const key of COMMANDS[command.name]) {
          if (!given(command.parameters[key])) warnings.add(`${where} has no parameter "${key}"`);
        }
      }
    }
    return [...warnings].slice(0, 20);
  }

  /** Return the length of a text in UTF-8; for short texts only the number of characters. */
  function utf8Bytes(text) {
    if (text.length * 9 <= config.taskBytes) return text.length;
    let bytes = text.length;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code > 0x7f) bytes += code > 0x7ff && (code < 0xd800 || code > 0xdfff) ? 2 : 1;
    }
    return bytes;
  }

  /** Return sorted numbers as runs [first, last]. */
  function runsOf(numbers) {
    const runs = [];
    for (const no of numbers) {
      const run = runs.at(-1);
      if (run && run[1] === no - 1) run[1] = no;
      else runs.push([no, no]);
    }
    return runs;
  }

  /** Yield batches of tasks: a line of heads, one of dependencies, then one line of commands per task. */
  function* batchesOf(tasks, waits) {
    for (let next = 0; next < tasks.length; ) {
      let letters = 0;
      const heads = [];
      const dependencies = [];
      const lines = [];
      while (next < tasks.length && lines.length < TASKS_PER_BATCH && letters < LETTERS_PER_BATCH) {
        const { head, commands } = finishTask(tasks[next], next + 1);
        if (waits[next]) dependencies.push([next + 1, runsOf(waits[next])]);
        next++;
        letters += commands.length;
        heads.push(head);
        lines.push(commands);
      }
      yield [json(heads), json(dependencies), ...lines].join("\n");
    }
  }

  let jobType; // JOB_TYPE, as the API returns it
  let job;
  let promise = "none"; // of compileJob: none, pending, kept, broken
  let promiseFailure;
  let batches; // generator of the compiled tasks

  function describe() {
    jobType = readJobType();
    return { label: jobType.label, description: jobType.description ?? "", text: canonical(jobType) };
  }

  function compile(request) {
    request.settings = JSON.parse(request.settings);
    if (!isObject(request.settings) || Array.isArray(request.settings)) {
      throw new GoError("the settings of a job must be an object");
    }
    checkSettings(jobType.settings, request.settings);
    writeFramesPlainly(request.settings);
    const exists = evaluateGlobally("typeof compileJob") === "function";
    if (!exists) throw new GoError(`script (${config.script}) does not define a compileJob(job) function`);
    const compileJob = evaluateGlobally("compileJob");
    job = makeJob(request);
    const result = compileJob(job);
    if (result instanceof Promise) {
      promise = "pending";
      result.then(
        () => (promise = "kept"),
        (error) => {
          promise = "broken";
          promiseFailure = error;
        },
      );
    }
    return null;
  }

  function finish() {
    if (promise === "broken") throw promiseFailure;
    if (promise === "pending") {
      throw new GoError("compileJob waits for something that never happens (there are no timers here)");
    }
    const { tasks } = job;
    const stranger = tasks.find((task) => Task.numberOf(task) === 0);
    if (stranger !== undefined) throw new GoError(`job.tasks holds ${show(stranger)}, which is not a task`);
    batches = batchesOf(tasks, resolveDependencies(tasks));
    const metadata = {};
    for (const [key, value] of Object.entries(job.metadata)) metadata[key] = toText(value);
    return {
      name: job.name,
      priority: job.priority,
      settings: json(storable(job.settings, "setting")),
      metadata,
      conditions: json(storable(job.conditions, "condition")),
      task_count: tasks.length,
      steps_total: tasks.reduce((sum, task) => sum + stepsOf(task), 0),
      warnings: warningsAbout(tasks),
    };
  }

  function errorText(error) {
    try {
      return error instanceof GoError ? error.message : String(error);
    } catch {
      return show(error);
    }
  }

  const answers = {
    describe,
    compile: (text) => compile(JSON.parse(text)),
    finish,
    printed: () => printed,
    modules: () => [...runtime.modules.keys()],
    sources: () => sources,
    begun,
  };

  return (what, argument) => {
    if (what === "batch") return batches.next().value ?? "";
    try {
      return json({ value: answers[what](argument) });
    } catch (error) {
      const stack = error instanceof Error ? toText(error.stack) : "";
      return json({ error: { text: errorText(error), stack, sources } });
    }
  };
})
