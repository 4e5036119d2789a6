"""The fields of a .blend that are known not to matter for pictures. All other fields count.

A wrong entry causes wrong frames. Before you add a field, find out what can read it. Features that
do read ignored fields, such as scripts, must be caught in `limits`.
"""

import re
from typing import Final

# The names are those in .blend files, which may be older than the names in Blender's source. With
# `field&bits`, only those bits are ignored. The length of a list is ignored if `ignored_parts`
# removes items from that list.
_TABLE: Final = """
ID: next newid asset_data flag&0x200 tag us icon_id recalc recalc_up_to_undo_push
    recalc_after_undo_push session_uid orig_id py_instance library_weak_reference
ListBase: last
IDProperty: flag&0x80 len totallen
IDPropertyData: children_map
IDOverrideLibraryProperty: tag
IDOverrideLibraryPropertyOperation: tag
Scene: basact cursor flag&0x1b toolsettings transform_spaces orientation_slots fps_info
    depsgraph_hash playback_loop_mode active_keyingset keyingsets gpd customdata_mask
    customdata_mask_modal nodetree
RenderData: psfra pefra flag time_jump_delta time_jump_unit actview
TimeMarker: flag
ViewLayer: stats basact active_collection active_aov active_lightgroup
Base: base_orig flag flag_from_collection flag_legacy local_view_bits local_collections_bits
LayerCollection: flag&0x80 runtime_flag local_collections_bits
Collection: active_exporter_index color_tag
Object: avs mpath mode&0x40 restore_mode actcol constinv flag&1 transflag&4 protectflag base_flag
    base_local_view_bits actdef
ModifierData: execution_time flag&4 ui_expand_flag layout_panel_open_flag error
bConstraint: flag&0x10 ui_expand_flag lin_error rot_error
bPose: flag&0x1b ctime active_group avs
bPoseChannel: flag protectflag constflag selectflag drawflag child iktree siktree mpath chan_mat
    pose_mat disp_mat disp_tail_mat constinv pose_head pose_tail temp draw_data orig_pchan
bArmature: bonehash edbo act_bone act_edbone needs_flush_to_id active_collection_name
Bone: flag&7
BoneCollection: flags
AnimData: act_track actstrip driver_array flag&0x7fc00
bAction: layer_active_index flag&3 active_marker
ActionSlot: slot_flags
bActionGroup: flag&0x40010f customCol cs
FCurve: grp active_keyframe_index flag&0x40f local_view_bits color_mode color prev_norm_factor
    prev_offset curval
BezTriple: f1 f2 f3
FModifier: curve flag&6 ui_expand_flag
ChannelDriver: expr_comp expr_simple curval flag&0x18
DriverVar: curval
DriverTarget: flag&0x60
NlaTrack: flag&3
NlaStrip: flag&3 orig_strip
Mesh: vertex_group_active_index attributes_active_index mselect totselect act_face editflag
    face_sets_color_seed face_sets_color_default
AttributeStorage: dna_attributes_num
AttributeArray: sharing_info
AttributeSingle: sharing_info
CustomDataLayer: sharing_info
Curve: editnurb actnu actvert pos selstart selend editfont curinfo curve_eval batch_cache
BPoint: f1
Lattice: actbp
bNodeTree: typeinfo gpd view_center view_width active_viewer_key
bNodeTreeInterface: active_index
bNode: typeinfo flag&0x8401d ui_order location width height locx locy offsetx offsety
bNodePanelState: flag
bNodeSocket: typeinfo flag&1 stack_index
Material: pr_type pr_texture pr_flag paint_active_slot paint_clone_slot tot_slots texpaintslot
    gpumaterial
World: gpumaterial last_update
Image: anims rr lastframe
ImageUser: framenr flag&8
CurveProfile: changed_timestamp
CurveMapping: cur changed_timestamp curr
CurveMapPoint: flag&1
ColorBand: cur
Sequence: flag&7
Text: compiled curl sell curc selc mtime
"""
_EVERYWHERE: Final = ("prev", "preview", "runtime")
_BITS: Final = {
    (owner, name): int(bits or "-1", 0)
    for owner, words in re.findall(r"(\w+):(.*(?:\n .*)*)", _TABLE)
    for name, bits in re.findall(r"(\w+)&?(\w*)", words)
}


def ignored_bits(structure: str, field: str) -> int:
    return (
        -1 if field in _EVERYWHERE or field.startswith("_pad") else _BITS.get((structure, field), 0)
    )
