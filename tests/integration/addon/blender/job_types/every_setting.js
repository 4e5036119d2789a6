// A job type with each kind of setting.

const JOB_TYPE = {
  label: "Every Setting",
  settings: [
    { key: "text", type: "string", default: "as it comes", description: "Any text" },
    { key: "whole", type: "int32", default: 3, propargs: { min: 1, max: 9 } },
    { key: "part", type: "float", default: 0.5, propargs: { max: 1, precision: 3 } },
    { key: "yes_or_no", type: "bool", default: true, label: "Do It" },
    { key: "colour", type: "string", choices: ["red", "green", "blue"], default: "green" },
    { key: "folder", type: "string", subtype: "dir_path", visible: "submission" },
    { key: "file", type: "string", subtype: "hashed_file_path" },
    { key: "begins_with_the_scene", type: "int32", eval: "C.scene.frame_end" },
    {
      key: "follows", type: "string", eval: "f'{C.scene.frame_start}-{C.scene.frame_end}'",
      evalInfo: { showLinkButton: true, description: "Scene frame range" },
    },
    { key: "read_only", type: "string", editable: false, eval: "settings.text + '!' + jobname" },
    { key: "of_the_scene", type: "string", visible: "web", eval: "C.scene.name" },
    { key: "never_seen", type: "int32", visible: "hidden", default: 7 },
  ],
};

function compileJob(job) {
  const task = author.Task("say", "misc");
  task.addCommand(author.Command("echo", { message: JSON.stringify(job.settings) }));
  job.addTask(task);
}
