"""Runs inside Blender: the settings with which ranges are known to merge into Blender's own image.

Any other setting, such as one that a newer Blender adds, must be off, or at its default if it is
no switch. To judge one, compare a scene that uses it in `tests/projects/images_in_ranges.py`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

SAFE = {
    "render": """
        anisotropic_filter bake_bias bake_margin bake_margin_type bake_samples bake_type
        bake_user_scale border_max_x border_max_y border_min_x border_min_y
        compositor_denoise_device compositor_denoise_final_quality
        compositor_denoise_preview_quality compositor_device compositor_precision dither_intensity
        engine filepath film_transparent filter_size fps fps_base frame_map_new frame_map_old
        hair_subdiv hair_type line_thickness line_thickness_mode metadata_input motion_blur_position
        motion_blur_shutter pixel_aspect_x pixel_aspect_y ppm_base ppm_factor preview_pixel_size
        resolution_percentage resolution_x resolution_y save_output sequencer_gl_preview
        simplify_child_particles simplify_child_particles_render simplify_gpencil
        simplify_gpencil_antialiasing simplify_gpencil_modifier simplify_gpencil_onplay
        simplify_gpencil_shader_fx simplify_gpencil_tint simplify_gpencil_view_fill
        simplify_subdivision simplify_subdivision_render simplify_volumes stamp_background
        stamp_font_size stamp_foreground stamp_note_text threads threads_mode
        use_auto_generate_texture_cache use_bake_clear use_bake_lores_mesh use_bake_multires
        use_bake_selected_to_active use_bake_user_scale use_border use_compositing
        use_compositor_frames_cache use_crop_to_border use_file_extension use_high_quality_normals
        use_lock_interface use_motion_blur use_overwrite use_persistent_data use_placeholder
        use_render_cache use_sequencer use_sequencer_override_scene_strip use_simplify
        use_simplify_normals use_single_layer use_stamp use_stamp_camera use_stamp_date
        use_stamp_filename use_stamp_frame use_stamp_frame_range use_stamp_hostname use_stamp_labels
        use_stamp_lens use_stamp_marker use_stamp_memory use_stamp_note use_stamp_render_time
        use_stamp_scene use_stamp_sequencer_strip use_stamp_time use_texture_cache views_format
    """,
    "cycles": """
        adaptive_min_samples adaptive_threshold ao_bounces ao_bounces_render
        auto_scrambling_distance bake_type blur_glossy camera_cull_margin caustics_reflective
        caustics_refractive debug_bvh_layout debug_bvh_time_steps debug_bvh_type
        debug_texture_cache_preserve_unused debug_use_compact_bvh debug_use_cpu_avx
        debug_use_cpu_avx2 debug_use_cpu_sse2 debug_use_cpu_sse3 debug_use_cpu_sse41
        debug_use_cpu_sse42 debug_use_cuda_adaptive_compile debug_use_hair_bvh
        debug_use_hip_adaptive_compile debug_use_metal_adaptive_compile debug_use_optix_debug
        debug_use_spatial_splits debug_use_texture_cache_eviction denoiser denoising_input_passes
        denoising_prefilter denoising_quality denoising_use_gpu device dicing_camera dicing_rate
        diffuse_bounces direct_light_sampling_type distance_cull_margin fast_gi_method feature_set
        film_exposure film_transparent_glass film_transparent_roughness filter_width glossy_bounces
        guiding_directional_sampling_type guiding_distribution_type guiding_roughness_threshold
        guiding_training_samples light_sampling_threshold max_bounces max_subdivisions
        min_light_bounces min_transparent_bounces motion_blur_position name offscreen_dicing_scale
        pixel_filter_type preview_adaptive_min_samples preview_adaptive_threshold preview_denoiser
        preview_denoising_input_passes preview_denoising_prefilter preview_denoising_quality
        preview_denoising_start_sample preview_denoising_upscale_quality preview_denoising_use_gpu
        preview_dicing_rate preview_pause preview_samples preview_scrambling_distance
        rolling_shutter_duration rolling_shutter_type sample_clamp_direct sample_clamp_indirect
        sample_offset sample_subset_length samples sampling_pattern scrambling_distance seed
        shading_system surface_guiding_probability texture_limit texture_limit_render
        texture_resolution texture_resolution_render tile_size transmission_bounces
        transparent_max_bounces use_adaptive_sampling use_animated_seed use_auto_tile
        use_camera_cull use_denoising use_deterministic_guiding use_distance_cull use_fast_gi
        use_guiding_direct_light use_guiding_mis_weights use_layer_samples use_light_tree
        use_preview_adaptive_sampling use_preview_denoising use_surface_guiding use_volume_guiding
        volume_biased volume_bounces volume_guiding_probability volume_max_steps
        volume_preview_step_rate volume_step_rate
    """,
    "cycles_curves": """
        name shape subdivisions
    """,
    "view_layer": """
        active_aov_index active_layer_collection active_lightgroup_index material_override name
        pass_alpha_threshold pass_cryptomatte_depth samples use use_ao use_freestyle
        use_grease_pencil use_motion_blur use_pass_ambient_occlusion use_pass_combined
        use_pass_cryptomatte_accurate use_pass_cryptomatte_asset use_pass_cryptomatte_material
        use_pass_cryptomatte_object use_pass_diffuse_color use_pass_diffuse_direct
        use_pass_diffuse_indirect use_pass_emit use_pass_environment use_pass_glossy_color
        use_pass_glossy_direct use_pass_glossy_indirect use_pass_grease_pencil
        use_pass_material_index use_pass_mist use_pass_normal use_pass_object_index
        use_pass_position use_pass_shadow use_pass_subsurface_color use_pass_subsurface_direct
        use_pass_subsurface_indirect use_pass_transmission_color use_pass_transmission_direct
        use_pass_transmission_indirect use_pass_uv use_pass_vector use_pass_z use_sky use_solid
        use_strand use_volumes world_override
    """,
    "view_layer.cycles": """
        denoising_pass_follow_reflections denoising_pass_use_albedo_roughness_weighting
        denoising_store_passes name use_denoising use_pass_shadow_catcher use_pass_volume_direct
        use_pass_volume_indirect use_pass_volume_majorant use_pass_volume_scatter
        use_pass_volume_transmit
    """,
}
"""By their owner. `range_rendering` looks at those that are only safe in some combinations."""

UNSAFE = {
    "render.use_multiview": "stereoscopy",
    "render.use_freestyle": "Freestyle",
    "cycles.time_limit": "a time limit",
    "cycles.use_sample_subset": "a subset of samples",
    "cycles.use_guiding": "path guiding",
    "cycles.use_pixel_jitter": "pixel jitter",
    "view_layer.cycles.pass_debug_sample_count": "the pass Sample Count",
    "view_layer.cycles.pass_render_time": "the pass Render Time",
    "view_layer.cycles.denoising_store_motion_passes": "motion passes for denoising",
}


def unlisted_settings(scene: Any) -> Iterator[tuple[str, Any, Any]]:
    """Yield the path, the owner and the description of each setting that is not in `SAFE`."""
    owners = [(name, getattr(scene, name)) for name in ("render", "cycles", "cycles_curves")]
    for layer in scene.view_layers:
        owners += [("view_layer", layer), ("view_layer.cycles", layer.cycles)] if layer.use else []
    for name, owner in owners:
        safe = set(SAFE[name].split())
        for one in owner.bl_rna.properties:
            is_of_addon = one.is_runtime and "cycles" not in name  # Cycles does not read these
            if not (one.identifier in safe or one.is_readonly or is_of_addon):
                yield f"{name}.{one.identifier}", owner, one


def unsafe_setting(scene: Any) -> str:
    """Return words for a setting in use that is not known to be safe; "" if there is none."""
    for path, owner, one in unlisted_settings(scene):
        value, default = getattr(owner, one.identifier), getattr(one, "default", None)
        if getattr(one, "is_array", False):
            value, default = value[:], one.default_array[:]
        if value if isinstance(value, bool) else value != default:
            return UNSAFE.get(path, f"the setting {path}, which is not known to be safe for ranges")
    return ""
