// A job type with an invalid expression.

const JOB_TYPE = {
  label: "Wrong Expression",
  settings: [{ key: "broken", type: "int32", visible: "web", eval: "C.scene.no_such_thing" }],
};

function compileJob() {}
