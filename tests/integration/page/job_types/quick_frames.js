// Renders the shipped scene in frames that are small and coarse, so that each takes a moment.

const JOB_TYPE = {
  label: "Quick Frames",
  settings: [
    { key: "frames", type: "string", required: true },
    { key: "chunk_size", type: "int32" },
    { key: "folder", type: "string", required: true },
    { key: "blendfile", type: "string", required: true },
    { key: "broken", type: "string", default: "" },
    { key: "black", type: "string", default: "" },
    { key: "pretty", type: "bool", default: false },
    { key: "test_first", type: "bool", required: false },
  ],
};

const SMALL = ["--python-expr",
  "import bpy; s = bpy.context.scene; s.render.resolution_percentage = 20; s.cycles.samples = 1"];
const BLACK = ["--python-expr", "import bpy; bpy.context.scene.view_settings.exposure = -32"];
const HOSTILE = "<img src=x onerror=alert(1)> {{7*7}}";

function compileJob(job) {
  const { frames, chunk_size, folder, blendfile, broken, black, pretty, test_first } = job.settings;
  for (const chunk of frameChunker(frames, chunk_size)) {
    const task = author.Task(`render-${chunk}`, "blender");
    task.addCommand(author.Command("blender-render", {
      exe: "{blender}",
      exeArgs: "{blenderArgs}",
      argsBefore: [],
      blendfile: chunk === broken ? `/missing/${chunk} ${HOSTILE}.blend` : blendfile,
      args: [...(pretty ? [] : SMALL), ...(chunk === black ? BLACK : []), "--render-output", path.join(folder, "######"),
        "--render-format", "PNG", "--render-frame", chunk.replaceAll("-", "..")],
    }, frameChunker(chunk, 1).length));
    job.addTask(task);
    if (test_first && job.tasks.length === 3) {
      const pause = author.Task("look-at-test-frames", "pause");
      for (const tested of job.tasks) pause.addDependency(tested);
      job.addTask(pause);
    }
  }
}
