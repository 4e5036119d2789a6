// Bake, Then Render: one machine bakes the simulations into a copy of the file; Simple Blender Render renders that copy.

const simple = require("flamenco-p2p/simple_blender_render"); // a studio's own file of that name may be anything

const JOB_TYPE = {
  label: "Bake, Then Render",
  description: "Bake physics and simulation nodes on one machine, then render an image sequence and a preview video",
  settings: simple.JOB_TYPE.settings,
};

// Blender changes the paths in the copy, but not those in its scripts. A bare "//" is only a path if something is made of it.
const REMAP_SCRIPTS = `
def remapped(node, parent):
    for field, value in ast.iter_fields(node):
        if isinstance(value, ast.AST):
            setattr(node, field, remapped(value, node))
        elif isinstance(value, list):
            value[:] = [remapped(one, node) if isinstance(one, ast.AST) else one for one in value]
    if isinstance(node, ast.Attribute) and ast.unparse(node) in OWN_PATH and isinstance(node.ctx, ast.Load):
        return ast.parse("__import__('os').path.normpath(__import__('bpy').path.abspath(%r))" % original).body[0].value
    if not (isinstance(node, ast.Constant) and isinstance(node.value, str) and re.fullmatch("//([^ /].*)?", node.value)):
        return node
    is_inside = node is getattr(parent, "right", None) or isinstance(parent, ast.JoinedStr) and node is not parent.values[0]
    is_searched = isinstance(parent, ast.Compare) or hasattr(str, getattr(getattr(parent, "func", None), "attr", "").replace("join", ""))
    if is_inside or is_searched and node.value == "//":
        return node
    folder = original.rpartition("/")[0]
    if isinstance(getattr(parent, "op", None), ast.Mod):
        folder = folder.replace("%", "%%")
    return ast.Constant(folder + node.value[1:])

OWN_PATH = ("bpy.data.filepath", "D.filepath", "bpy.context.blend_data.filepath", "context.blend_data.filepath", "C.blend_data.filepath")
original, changed = scene["baked_from"].replace(os.sep, "/"), []
for text in bpy.data.texts if any(one.use_module for one in bpy.data.texts) else ():
    with contextlib.suppress(SyntaxError, ValueError):  # it is no script
        code = ast.unparse(remapped(ast.parse(text.as_string()), None))
        if (text.use_module or text.name.endswith(".py")) and not text.library and code != ast.unparse(ast.parse(text.as_string())):
            text.from_string(code)
            changed.append(text.name)
if changed:  # the bake needs them, too
    bpy.ops.wm.save_mainfile(compress=False)
    for handlers in (one for one in bpy.app.handlers if isinstance(one, list)):
        handlers[:] = [one for one in handlers if not hasattr(one, "__code__") or not one.__code__.co_filename.startswith(source)]
    with contextlib.suppress(RuntimeError):  # warnings, as at the first time
        bpy.ops.wm.open_mainfile(filepath=copy, load_ui=False)
    scene = bpy.context.scene
`;

// Nor does it change the texts of which nodes build paths, and some Blenders not even those that import nodes have themselves.
const TEXTS_OF_NODES = `
def texts_of_nodes():
    trees = [one for one in bpy.data.node_groups if one.type == "GEOMETRY"]
    if not any(node.bl_idname.startswith("GeometryNodeImport") for tree in trees for node in tree.nodes):
        return
    for node in (node for tree in trees if not tree.library for node in tree.nodes):
        if node.bl_idname == "FunctionNodeInputString":
            yield node, "string", getattr, setattr
        yield from ((one, "default_value", getattr, setattr) for one in node.inputs if one.type == "STRING" and not is_only_text(one))
    for modifier in (one for obj in bpy.data.objects if not obj.library for one in obj.modifiers if one.type == "NODES" and one.node_group):
        for item in modifier.node_group.interface.items_tree:
            if getattr(item, "in_out", "") == "INPUT" and item.socket_type == "NodeSocketString":
                if hasattr(modifier, "properties"):  # since Blender 5.2
                    yield getattr(modifier.properties.inputs, item.identifier), "value", getattr, setattr
                else:
                    yield modifier, item.identifier, type(modifier).get, type(modifier).__setitem__

def is_only_text(socket):
    return socket.node.bl_idname == "GeometryNodeStringToCurves" or socket.name in ("Delimiter", "Find", "Key")

of_nodes = [(owner, key, read, write, read(owner, key)) for owner, key, read, write in texts_of_nodes()]
`;
const REMAP_NODES = `
for owner, key, read, write, text in of_nodes:
    if re.fullmatch("//([^ /].*)?", text or "") and read(owner, key) == text:
        write(owner, key, scene["baked_from"].replace(os.sep, "/").rpartition("/")[0] + text[1:])
        owner.id_data.update_tag()
`;

// For paths that are not in the file's own texts, such as in add-ons and custom properties.
const LOOK_BESIDE_ORIGINAL = `
def look_beside_original():
    import bpy, os
    plain = getattr(bpy.path.abspath, "plain", bpy.path.abspath)
    folder = os.path.dirname(os.path.normpath(plain(bpy.context.scene["baked_from"])))
    def abspath(path, **options):
        found = plain(path, **options)
        if any(options.values()) or not isinstance(path, str) or os.path.exists(found):
            return found
        return plain(path, start=folder)
    bpy.path.abspath, abspath.plain = abspath, plain
look_beside_original()
`;

// Blender calls a cache baked even if it has simulated nothing. Workers know this line as BAKE_INCOMPLETE.
const REPORT_UNFILLED = `
def rendered_objects(layer_collection):
    if not layer_collection.collection.hide_render:
        if not layer_collection.exclude:
            yield from (one for one in layer_collection.collection.objects if not one.hide_render)
        for child in layer_collection.children:
            yield from rendered_objects(child)

def is_filled(cache, has_every_frame=True):
    count = re.search("[0-9]+", cache.info)  # only this text has the number of frames
    needed = len(range(cache.frame_start, min(cache.frame_end, scene.frame_end) + 1, cache.frame_step))
    return cache.use_external or (int(count[0]) if count else 0) >= (needed if has_every_frame else min(1, needed))

def has_baked_files(folder):
    return any(files for _, _, files in os.walk(bpy.path.abspath(folder)))

def has_bake(obj, modifier):
    if (obj, modifier) in nodes:
        return has_baked_files("//nodes-%d" % nodes.index((obj, modifier)))
    if modifier.type == "FLUID" and modifier.fluid_type == "DOMAIN":
        return has_baked_files(os.path.join(modifier.domain_settings.cache_directory, "data"))
    if modifier.type == "DYNAMIC_PAINT" and modifier.canvas_settings:
        surfaces = modifier.canvas_settings.canvas_surfaces
        return all(is_filled(one.point_cache) for one in surfaces if one.is_active and one.surface_format == "VERTEX")
    if modifier.type == "PARTICLE_SYSTEM" and not has_moving_hair(modifier.particle_system):
        system = modifier.particle_system
        moves = system.settings.type == "EMITTER" and system.settings.count and system.settings.physics_type not in ("NO", "KEYED")
        return not moves or is_filled(system.point_cache, has_every_frame=False)
    return all(map(is_filled, point_caches(modifier)))

rendered = set(obj for layer in scene.view_layers if layer.use for obj in rendered_objects(layer.layer_collection))
unfilled = [obj for obj, one in modifiers if obj in rendered and not has_bake(obj, one)]
world = scene.rigidbody_world
if world and world.enabled and world.collection and not is_filled(world.point_cache):
    unfilled += [one for one in world.collection.all_objects if one in rendered and one.rigid_body and one.rigid_body.type == "ACTIVE"][:1]
for obj in dict.fromkeys(unfilled):
    cause = "stopped" if obj.name in bpy.context.view_layer.objects else "excluded"
    print(os.linesep + "The bake is incomplete:", cause, obj.name, flush=True)
`;

// The copy is saved first: Blender then makes its paths lead to the job's files, and puts new caches beside it.
// Farm variables would replace words in braces, so there are none.
const BAKE = `import ast, bpy, contextlib, os, re, sys
source, copy = bpy.data.filepath, sys.argv[-1]
scene = bpy.context.scene
scene["baked_with"] = repr(list(bpy.app.driver_namespace.get("farm overrides", ())))
os.makedirs(os.path.dirname(copy), exist_ok=True)
bpy.context.preferences.filepaths.save_version = 0
${TEXTS_OF_NODES}
bpy.ops.wm.save_as_mainfile(filepath=copy, relative_remap=True, compress=False)
scene["baked_from"] = bpy.path.relpath(source) if source[0] == copy[0] else source
${REMAP_NODES}${REMAP_SCRIPTS}${LOOK_BESIDE_ORIGINAL}
def run(operator, context, **values):
    with bpy.context.temp_override(**context):
        if "FINISHED" not in operator(**values):
            raise RuntimeError("Blender cannot bake: " + operator.idname_py())

def as_active(obj):
    return dict(object=obj, active_object=obj, selected_objects=[obj], selected_editable_objects=[obj])

def point_caches(modifier):
    if modifier.type in ("CLOTH", "SOFT_BODY"):
        return [modifier.point_cache]
    if modifier.type == "PARTICLE_SYSTEM":
        return [modifier.particle_system.point_cache]
    canvas = modifier.canvas_settings if modifier.type == "DYNAMIC_PAINT" else None
    return [surface.point_cache for surface in canvas.canvas_surfaces] if canvas else []

def has_moving_hair(system):
    return system.settings.type == "HAIR" and system.use_hair_dynamics

def simulates(tree):
    return tree is not None and any(
        node.bl_idname == "GeometryNodeSimulationOutput" or simulates(getattr(node, "node_tree", None)) for node in tree.nodes)

modifiers = [(obj, one) for obj in scene.objects if not obj.library for one in obj.modifiers if one.show_render]
fluids = [(obj, one.domain_settings) for obj, one in modifiers if one.type == "FLUID" and one.fluid_type == "DOMAIN"]
nodes = [(obj, one) for obj, one in modifiers if one.type == "NODES" and simulates(one.node_group)]
caches = [cache for obj, one in modifiers for cache in point_caches(one)]
if scene.rigidbody_world:
    caches.append(scene.rigidbody_world.point_cache)
for obj, one in modifiers:  # Blender bakes what the viewport shows
    if point_caches(one) or one.type in ("FLUID", "COLLISION") or (obj, one) in nodes:
        obj.hide_viewport, one.show_viewport = False, True
        for collection in bpy.data.collections:
            if collection.hide_viewport and not collection.hide_render and obj.name in collection.all_objects:
                collection.hide_viewport = False

for cache in caches:
    if cache.is_baked and cache.use_disk_cache and not cache.use_external:  # its files are beside the original
        run(bpy.ops.ptcache.free_bake, dict(point_cache=cache))
if caches:
    print("Baking physics", flush=True)
    run(bpy.ops.ptcache.bake_all, dict(scene=scene), bake=True)
for system in (one.particle_system for obj, one in modifiers if one.type == "PARTICLE_SYSTEM"):
    cache = system.point_cache
    if has_moving_hair(system) and not (cache.is_baked and cache.use_disk_cache or cache.use_external):  # bake_all skips hair
        print("Baking the hair of", system.id_data.name, flush=True)
        run(bpy.ops.ptcache.free_bake, dict(point_cache=cache))
        cache.use_disk_cache = True  # after a bake into memory, the saved file renders no hair
        run(bpy.ops.ptcache.bake, dict(point_cache=cache), bake=True)

for number, (obj, domain) in enumerate(fluids):
    has_files = os.path.isdir(os.path.join(bpy.path.abspath(domain.cache_directory, library=obj.library), "data"))
    if domain.cache_type == "REPLAY" or not (domain.has_cache_baked_data and has_files):
        print("Baking the fluid of", obj.name, flush=True)
        domain.cache_directory = "//fluid-%d" % number
        domain.cache_type = "ALL"
        run(bpy.ops.fluid.bake_all, as_active(obj))

for number, (obj, modifier) in enumerate(nodes):
    folder = "//nodes-%d" % number
    if not hasattr(modifier, "bake_directory"):  # before Blender 4.1
        modifier.simulation_bake_directory = folder
    for bake in getattr(modifier, "bakes", ()):
        if getattr(getattr(bake, "node", None), "type", "") != "BAKE":  # Bake nodes keep what they have
            bake.use_custom_path, bake.directory = True, "%s/%d" % (folder, bake.bake_id)
            if hasattr(bake, "bake_target"):
                bake.bake_target = "DISK"
for obj in dict.fromkeys(obj for obj, modifier in nodes):
    print("Baking the simulation nodes of", obj.name, flush=True)
    run(bpy.ops.object.simulation_nodes_cache_bake, as_active(obj), selected=True)
${REPORT_UNFILLED}
scene.frame_set(scene.frame_start)
bpy.ops.wm.save_mainfile(compress=False)
`;

// Without this check, frames could lack their textures unnoticed, or keep an override. Older workers do not list theirs.
const CHECK = `import ast, bpy, os
assert os.path.isfile(bpy.path.abspath(bpy.context.scene["baked_from"])), "The baked file cannot find the job's files. Requeue the task bake."
for name in ast.literal_eval(bpy.context.scene.get("baked_with", "[]")):
    if name not in bpy.app.driver_namespace.get("farm overrides", [name]):
        print("Error: The override %s was removed, but the baked file has its value." % name, flush=True)
        os._exit(1)
${LOOK_BESIDE_ORIGINAL}`;

function compileJob(job) {
  const settings = job.settings;
  if (!settings.render_output_path) throw "no render_output_path setting!";
  const timestamp = formatTimestampLocal(job.created);
  const folder = path.dirname(simple.outputPath(job));
  const original = settings.blendfile;
  const baked = path.join(folder, `bake_${timestamp}`, path.basename(original));

  const bake = author.Task("bake", "blender");
  bake.role = "bake";
  bake.addCommand(author.Command("blender-render", {
    exe: "{blender}",
    exeArgs: "{blenderArgs}",
    argsBefore: [],
    blendfile: original,
    args: [...simple.sceneArguments(settings), "--python-expr", BAKE, "--", baked],
  }));
  job.addTask(bake);

  settings.blendfile = baked;
  simple.compileJob(job);
  settings.blendfile = original;
  for (const task of job.tasks.slice(1)) {
    if (task.dependencies.length) continue;
    task.addDependency(bake);
    const { args } = task.commands[0].parameters;
    args.splice(args.indexOf("--render-output"), 0, "--python-expr", CHECK);
  }
}
