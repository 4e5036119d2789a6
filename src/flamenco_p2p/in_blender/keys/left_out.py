"""The properties that the walk through a scene leaves out. All others count, also future ones.

Each table has one reason. It names types, which include their subtypes, and patterns of properties.
A wrong entry costs wrong frames, so try it with `python -m tests.trials.frame_keys`.
"""

# Only Blender's window shows or uses these.
_EDITOR = {
    "*": """
        rna_type bl_* select show_expanded is_expanded color_tag description annotation
        active_index active_item active_*_index open_*_panel
    """,
    "Camera": """
        background_images show_background_images show_composition_* composition_guide_color
        show_limits show_mist show_name show_passepartout passepartout_alpha show_safe_* show_sensor
        display_size
    """,
    "Collection": "hide_select hide_viewport exporters importer",
    "Curves": "use_mirror_* selection_domain use_sculpt_collision surface_collision_distance",
    "CyclesRenderSettings": "preview_* use_preview_* volume_preview_step_rate texture_limit",
    "GreasePencil": """
        use_autolock_layers ghost_* use_ghost_custom_colors *onion_* before_color after_color
    """,
    "GreasePencilv3": """
        use_autolock_layers ghost_* use_ghost_custom_colors *onion_* before_color after_color
    """,
    "GreasePencilLayer": "lock lock_frame use_onion_skinning channel_color ignore_locked_materials",
    "GreasePencilLayerGroup": "lock use_onion_skinning channel_color",
    "Image": "render_slots",
    "MaskSplinePoint": "select_*",
    "Material": "preview_render_type use_preview_world texture_paint_* paint_*_slot",
    "Mesh": """
        *remesh_* use_mirror_* radial_symmetry use_paint_* total_*_sel is_editmode uv_layer_clone*
        uv_layer_stencil*
    """,
    "Modifier": """
        is_active show_viewport show_in_editmode show_on_cage execution_time persistent_uid
    """,
    "Node": """
        location location_absolute width width_hidden height dimensions label parent hide color
        use_custom_color show_options show_preview panel_states warning_propagation
    """,
    "NodeLink": "is_hidden",
    "NodeSocket": """
        label hide hide_value link_limit is_inactive is_icon_visible pin_gizmo display_shape
        inferred_structure_type
    """,
    "NodeTree": "view_center default_group_node_width",
    "Object": """
        mode lock_* hide_select hide_viewport hide_surface_pick active_material active_shape_key
        show_instancer_for_viewport show_bounds display_bounds_type show_name show_axis
        show_texture_space *empty_* image_user use_mesh_mirror_* use_shape_key_edit_mode
        use_dynamic_topology_sculpting use_camera_lock_parent animation_visualization motion_path
    """,
    "ParticleSettings": "active_texture active_instanceweight trail_count",
    "ParticleSystem": "is_editable active_particle_target",
    "RenderSettings": """
        bake bake_* use_bake_* preview_pixel_size use_lock_interface has_multiple_engines
        simplify_subdivision simplify_child_particles
    """,
    "Scene": """
        tool_settings cursor keying_sets* transform_orientation_slots safe_areas time_jump_*
        lock_frame_selection_to_range allow_preroll use_preview_range show_subframe grease_pencil
        show_keys_from_selected_only wrap_timeline_navigation sync_mode playback_loop_mode
        is_nla_tweakmode active_clip
    """,
    "SceneCompositorEffect": "is_active enable_for_preview show_node_group_selector",
    "SceneEEVEE": "taa_samples",
    "Text": "current_* select_* indentation is_dirty is_modified is_in_memory filepath",
    "ViewLayer": "active_aov active_lightgroup active_layer_collection has_export_collections",
}

# These tell where data is stored, who uses it, and whether it has been loaded.
_BOOKKEEPING = {
    "ID": """
        name name_full session_uid deep_hash is_evaluated original users use_fake_user
        use_extra_user is_linked_packed is_runtime_data is_editable tag is_library_indirect library
        library_weak_reference asset_data override_library preview
    """,
    "Image": "has_data bindcode is_dirty",
    "CompositorNodeImage": "has_layers has_views",
    "ViewLayer": "depsgraph",
}

# The evaluation has turned these into instances, matrices and geometry, which count.
_EVALUATED = {
    "ID": "animation_data",
    "Curves": "surface",
    "Mesh": "shape_keys texture_mesh texco_mesh skin_vertices",
    "Object": """
        parent parent_* location rotation_* scale delta_* matrix_* dimensions bound_box pose
        constraints collision soft_body rigid_body* instance_collection use_simulation_cache
        grease_pencil_modifiers
    """,
    "ParticleSettings": "instance_object instance_collection instance_weights",
    "ParticleSystem": "point_cache has_multiple_caches cloth dt_frac",
    "Scene": """
        objects collection background_set timeline_markers rigidbody_world frame_*
        use_custom_simulation_range simulation_frame_*
    """,
    "ViewLayer": "objects",
}

# These follow from something else that counts, or lead back to it.
_DERIVED = {
    "Collection": "all_objects",
    "Curves": "curves points position_data normals color_attributes",
    "GPencilStroke": "triangles bound_box_* edit_curve",
    "GreasePencil": "root_nodes color_attributes",
    "GreasePencilLayer": "next_node prev_node",
    "GreasePencilLayerGroup": "next_node prev_node children",
    "Image": """
        filepath_raw packed_file file_format type size depth channels resolution is_float
        frame_duration is_multiview is_stereo_3d
    """,
    "ImageUser": "frame_current",
    "Mesh": """
        *_normals normals_domain loop_triangle* vertex_colors sculpt_vertex_colors color_attributes
        vertex_layers_* polygon_layers_* vertex_paint_masks face_maps *_creases
    """,
    "MovieClip": "size frame_duration fps",
    "Node": "internal_links",
    "NodeLink": "from_node to_node",
    "NodeSocket": "node is_linked",
    "PointCloud": "points color_attributes",
    "RenderSettings": "stereo_views use_spherical_stereo",
    "Scene": "use_stamp_note",
    "UDIMTile": "size channels",
    "Volume": "velocity_?_grid",
}

# The farm sets these on each worker. They say where a picture is made and saved.
_FARM = {
    "CompositorNodeOutputFile": "directory base_path file_name",
    "CyclesRenderSettings": "denoising_use_gpu",
    "RenderSettings": """
        filepath use_overwrite use_placeholder save_output threads threads_mode use_persistent_data
        use_single_layer use_render_cache
    """,
}

# A frame has no sound, and is encoded later. A scene whose strips show has no keys.
_VIDEO = {
    "RenderSettings": "ffmpeg",
    "Scene": "use_audio* audio_* sequence_editor",
}

# These count, but other modules of this package read them, faster or by their meaning.
_READ_APART = {
    "Collection": "objects",
    "Curves": "attributes curve_offset_data",
    "CyclesRenderSettings": "seed use_animated_seed denoiser",
    "FluidDomainSettings": "*_grid cache_directory",
    "GPencilLayer": "frames active_frame",
    "GPencilStroke": "points",
    "GreasePencil": "attributes",
    "GreasePencilv3": "attributes color_attributes",
    "GreasePencilLayer": "frames",
    "Image": "filepath pixels",
    "ImagePackedFile": "filepath",
    "Mesh": "attributes vertices edges loops polygons uv_layers",
    "MovieClip": "filepath",
    "Node": "show_texture",
    "NodeTree": "nodes links",
    "Object": "data material_slots modifiers particle_systems vertex_groups face_maps field",
    "PackedFile": "data",
    "ParticleSystem": "particles child_particles",
    "PointCloud": "attributes",
    "RenderSettings": "engine",
    "Scene": "view_layers",
    "ViewLayer": "layer_collection use_grease_pencil freestyle_settings",
    "Volume": "filepath grids",
}

# These count for how a picture is finished, and not for what the engine renders.
FINISH = {
    "RenderSettings": """
        image_settings dither_intensity use_stamp* stamp_* metadata_input ppm_* use_compositing
        use_sequencer compositor_* use_file_extension file_extension is_movie_format
    """,
    "Scene": """
        view_settings display_settings sequencer_colorspace_settings compositor_effects
        compositing_node_group node_tree use_nodes
    """,
}

LEFT_OUT = (_EDITOR, _BOOKKEEPING, _EVALUATED, _DERIVED, _FARM, _VIDEO, _READ_APART, FINISH)
