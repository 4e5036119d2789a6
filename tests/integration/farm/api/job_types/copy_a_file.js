// One task that copies the job's file somewhere, as a render would read it.

const JOB_TYPE = {
  label: "Copy a File",
  settings: [
    { key: "blendfile", type: "string", required: true },
    { key: "target", type: "string", required: true },
  ],
};

function compileJob(job) {
  const task = author.Task("copy", "file-management");
  const { blendfile, target } = job.settings;
  task.addCommand(author.Command("copy-file", { src: blendfile, dest: target }));
  job.addTask(task);
}
