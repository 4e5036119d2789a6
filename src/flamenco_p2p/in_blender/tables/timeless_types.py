"""The types that are known not to read the time, for `hold_proof`.

The lists cover Blender 3.4 to 5.3. A type that is missing here only costs renders; a wrong entry
costs wrong frames, so try it in `tests/holds` first.
"""

_DATA_BLOCKS = """
    Action Annotation Armature Brush Camera Collection Curve Curves FreestyleLineStyle GreasePencil
    GreasePencilv3 Image Key Lattice Library Light LightProbe Material Mesh MetaBall NodeTree Object
    PaintCurve Palette PointCloud Scene Sound Speaker Text Texture VectorFont Volume World
"""
_MODIFIERS = """
    ARMATURE ARRAY BEVEL BOOLEAN CAST COLLISION CORRECTIVE_SMOOTH CURVE DATA_TRANSFER DECIMATE
    DISPLACE EDGE_SPLIT GREASE_PENCIL_ARMATURE GREASE_PENCIL_ARRAY GREASE_PENCIL_COLOR
    GREASE_PENCIL_DASH GREASE_PENCIL_ENVELOPE GREASE_PENCIL_HOOK GREASE_PENCIL_LATTICE
    GREASE_PENCIL_MIRROR GREASE_PENCIL_MULTIPLY GREASE_PENCIL_OFFSET GREASE_PENCIL_OPACITY
    GREASE_PENCIL_OUTLINE GREASE_PENCIL_SHRINKWRAP GREASE_PENCIL_SIMPLIFY GREASE_PENCIL_SMOOTH
    GREASE_PENCIL_SUBDIV GREASE_PENCIL_TEXTURE GREASE_PENCIL_THICKNESS GREASE_PENCIL_TINT
    GREASE_PENCIL_VERTEX_WEIGHT_ANGLE GREASE_PENCIL_VERTEX_WEIGHT_PROXIMITY HOOK LAPLACIANDEFORM
    LAPLACIANSMOOTH LATTICE LINEART MASK MESH_DEFORM MESH_TO_VOLUME MIRROR MULTIRES NODES
    NORMAL_EDIT REMESH SCREW SHRINKWRAP SIMPLE_DEFORM SKIN SMOOTH SOLIDIFY SUBSURF SURFACE_DEFORM
    TRIANGULATE UV_PROJECT UV_WARP VERTEX_WEIGHT_EDIT VERTEX_WEIGHT_MIX VERTEX_WEIGHT_PROXIMITY
    VOLUME_DISPLACE VOLUME_TO_MESH WARP WEIGHTED_NORMAL WELD WIREFRAME GP_ARMATURE GP_ARRAY GP_COLOR
    GP_DASH GP_ENVELOPE GP_HOOK GP_LATTICE GP_LINEART GP_MIRROR GP_MULTIPLY GP_OFFSET GP_OPACITY
    GP_OUTLINE GP_SIMPLIFY GP_SMOOTH GP_SUBDIV GP_TEXTURE GP_THICK GP_TINT GP_WEIGHT_ANGLE
    GP_WEIGHT_PROXIMITY FX_BLUR FX_COLORIZE FX_FLIP FX_GLOW FX_PIXEL FX_RIM FX_SHADOW FX_SWIRL
    FX_WAVE
"""
_CONSTRAINTS = """
    ACTION ARMATURE CHILD_OF CLAMP_TO COPY_LOCATION COPY_ROTATION COPY_SCALE COPY_TRANSFORMS
    DAMPED_TRACK FLOOR FOLLOW_PATH GEOMETRY_ATTRIBUTE IK LIMIT_DISTANCE LIMIT_LOCATION
    LIMIT_ROTATION LIMIT_SCALE LOCKED_TRACK MAINTAIN_VOLUME PIVOT SHRINKWRAP SPLINE_IK STRETCH_TO
    TRACK_TO TRANSFORM
"""
_TEXTURES = """
    BLEND CLOUDS DISTORTED_NOISE IMAGE MAGIC MARBLE MUSGRAVE NONE STUCCI VORONOI WOOD
"""
_DEFAULT_INPUTS = """
    HANDLE_LEFT HANDLE_RIGHT ID_OR_INDEX INDEX INSTANCE_TRANSFORM NORMAL POSITION SELF_OBJECT
    UNIFORM_IMAGE_COORDINATES VALUE
"""
_SHADER_NODES = """
    AddShader AmbientOcclusion Attribute Background Bevel Blackbody BrightContrast BsdfAnisotropic
    BsdfDiffuse BsdfGlass BsdfGlossy BsdfHair BsdfHairPrincipled BsdfMetallic BsdfPrincipled
    BsdfRayPortal BsdfRefraction BsdfSheen BsdfToon BsdfTranslucent BsdfTransparent BsdfVelvet Bump
    CameraData Clamp CombineColor CombineHSV CombineRGB CombineXYZ Displacement EeveeSpecular
    Emission FloatCurve Fresnel Gamma Group HairInfo Holdout HueSaturation Invert LayerWeight
    LightAccumulation LightEvaluation LightFalloff LightInfo LightIterInternalInput
    LightIterInternalOutput LightPath MapRange Mapping Math Mix MixRGB MixShader NewGeometry Normal
    NormalMap ObjectInfo OutputAOV OutputLight OutputLineStyle OutputMaterial OutputWorld PointInfo
    RGB RGBCurve RGBToBW RadialTiling Raycast SeparateColor SeparateHSV SeparateRGB SeparateXYZ
    ShaderToRGB ShadowRaycast Squeeze SubsurfaceScattering Tangent TexBrick TexChecker TexCoord
    TexEnvironment TexGabor TexGradient TexIES TexImage TexMagic TexMusgrave TexNoise TexSky
    TexVoronoi TexWave TexWhiteNoise UVAlongStroke UVMap ValToRGB Value VectorCurve
    VectorDisplacement VectorMath VectorRotate VectorTransform VertexColor VolumeAbsorption
    VolumeCoefficients VolumeInfo VolumePrincipled VolumeScatter Wavelength Wireframe
"""
# Simulation zones are here as far as switches leave them out; `hold_proof` asks for that.
_GEOMETRY_NODES = """
    AccumulateField AttributeDomainSize AttributeStatistic BlurAttribute BoneInfo BoundBox
    CameraInfo CaptureAttribute ClosureInput ClosureOutput ClosureToList ClusterByConnected
    ClusterByDistance CollectionChildren CollectionInfo CombineBundle CombineList ConstructCurves
    ConvexHull CornersOfEdge CornersOfFace CornersOfVertex CubeGridTopology CurveArc
    CurveEndpointSelection CurveHandleTypeSelection CurveLength CurveOfPoint
    CurvePrimitiveBezierSegment CurvePrimitiveCircle CurvePrimitiveLine CurvePrimitiveQuadrilateral
    CurveQuadraticBezier CurveSetHandles CurveSpiral CurveSplineType CurveStar CurveToMesh
    CurveToPoints CurvesToGreasePencil DeformCurvesOnSurface DeleteGeometry DistributePointsInGrid
    DistributePointsInVolume DistributePointsOnFaces DualMesh DuplicateElements EdgePathsToCurves
    EdgePathsToSelection EdgesOfCorner EdgesOfVertex EdgesToFaceGroups EvaluateClosure ExtrudeMesh
    FaceOfCorner FieldAtIndex FieldAverage FieldMinAndMax FieldOnDomain FieldToGrid FieldToList
    FieldVariance FillCurve FilletCurve FilterList FlipFaces ForeachGeometryElementInput
    ForeachGeometryElementOutput GeometryMaterials GeometryToInstance GetAttributeNames
    GetGeometryBundle GetGeometryComponent GetGridNames GetNamedGrid GizmoDial GizmoLinear
    GizmoTransform GreasePencilColor GreasePencilDrawTime GreasePencilFillID GreasePencilOpacity
    GreasePencilStrokeSoftness GreasePencilStrokeVisibility GreasePencilToCurves GridAdvect GridClip
    GridCurl GridDeactivateVoxels GridDilateAndErode GridDivergence GridGradient GridInfo
    GridLaplacian GridMean GridMedian GridPrune GridSolvePoisson GridToMesh GridToPoints
    GridTopologyBoolean GridVoxelize Group ImageInfo ImageTexture ImportCSV ImportOBJ ImportPLY
    ImportSPZ ImportSTL ImportText ImportVDB IndexOfNearest IndexSwitch InputActiveCamera
    InputCollection InputCurveHandlePositions InputCurveTilt InputEdgeSmooth InputFont InputID
    InputImage InputIndex InputInstanceBounds InputInstanceReference InputInstanceRotation
    InputInstanceScale InputMaterial InputMaterialIndex InputMeshEdgeAngle InputMeshEdgeNeighbors
    InputMeshEdgeVertices InputMeshFaceArea InputMeshFaceIsPlanar InputMeshFaceNeighbors
    InputMeshIsland InputMeshVertexNeighbors InputNamedAttribute InputNamedLayerSelection
    InputNormal InputObject InputPosition InputRadius InputShadeSmooth InputShortestEdgePaths
    InputSplineCyclic InputSplineResolution InputTangent InputVoxelIndex InstanceOnPoints
    InstanceTransform InstancesToPoints InterpolateCurves IsViewport JoinGeometry List ListGetItem
    ListLength MaterialSelection MenuSwitch MergeByDistance MergeLayers MergePoints MeshBevel
    MeshBoolean MeshCircle MeshCone MeshCube MeshCylinder MeshFaceSetBoundaries MeshGrid
    MeshIcoSphere MeshLine MeshToCurve MeshToDensityGrid MeshToPoints MeshToSDFGrid MeshToVolume
    MeshUVSphere NURBSOrder NURBSWeight ObjectInfo OffsetCornerInFace OffsetPointInCurve Points
    PointsOfCurve PointsSetType PointsToCurves PointsToSDFGrid PointsToVertices PointsToVolume
    Proximity RasterizePoints Raycast RealizeInstances RemoveAttribute RenameAttribute RepeatInput
    RepeatOutput ReplaceMaterial ResampleCurve ReverseCurve RotateInstances SDFGridBoolean
    SDFGridFillet SDFGridLaplacian SDFGridMean SDFGridMeanCurvature SDFGridMedian SDFGridOffset
    SampleCurve SampleGrid SampleGridIndex SampleIndex SampleNearest SampleNearestSurface
    SampleUVSurface ScaleElements ScaleInstances SelfObject SeparateBundle SeparateComponents
    SeparateGeometry SetCurveHandlePositions SetCurveNormal SetCurveRadius SetCurveTilt
    SetGeometryBundle SetGeometryName SetGreasePencilColor SetGreasePencilDepth
    SetGreasePencilSoftness SetGridBackground SetGridTransform SetID SetInstanceTransform
    SetMaterial SetMaterialIndex SetMeshNormal SetNURBSOrder SetNURBSWeight SetPointRadius
    SetPosition SetShadeSmooth SetSplineCyclic SetSplineResolution SimulationInput SimulationOutput
    SortElements SortList SplineLength SplineParameter SplitEdges SplitToInstances
    StoreNamedAttribute StoreNamedGrid StringJoin StringToCurves SubdivideCurve SubdivideMesh
    SubdivisionSurface Switch TagFilter TransferAttributes Transform TranslateInstances Triangulate
    TrimCurve UVPackIslands UVTangent UVUnwrap VertexOfCorner Viewer VolumeCube VolumeToMesh Warning
    XPBDSolver
"""
_FUNCTION_NODES = """
    AlignEulerToVector AlignRotationToVector AxesToRotation AxisAngleToRotation BitMath BooleanMath
    CombineColor CombineMatrix CombineTransform Compare EulerToRotation FindInString FloatToInt
    FormatString GetVectorComponent HashValue InputBool InputColor InputInt InputIntVector InputMenu
    InputRotation InputSpecialCharacters InputString InputVector IntegerMath InvertMatrix
    InvertRotation MatchString MatrixDeterminant MatrixMultiply MatrixSVD ProjectPoint
    QuaternionToRotation RandomValue ReplaceString ReverseString RotateEuler RotateRotation
    RotateVector RotationToAxisAngle RotationToEuler RotationToQuaternion SeparateColor
    SeparateMatrix SeparateTransform SetStringCase SliceString SplitString StringLength
    StringToValue TransformDirection TransformPoint TransposeMatrix TrimString ValueToString
"""
_COMPOSITOR_NODES = """
    AlphaOver AntiAliasing Bilateralblur BlankImage Blur BokehBlur BokehImage BoxMask BrightContrast
    ChannelMatte ChromaMatte ColorBalance ColorCorrection ColorMatte ColorSpill CombHSVA CombRGBA
    CombYCCA CombYUVA CombineColor CombineXYZ Composite ConvertColorSpace ConvertToDisplay Convolve
    CornerPin Crop Cryptomatte CryptomatteV2 CurveRGB CurveVec DBlur Defocus Denoise Despeckle
    DiffMatte DilateErode Displace DistanceMatte DoubleEdgeMask EllipseMask Exposure Filter Flip
    Gamma Glare Group HueCorrect HueSat IDMask Image ImageCoordinates ImageInfo Inpaint Invert
    Keying Kuwahara Levels LumaMatte MapRange MapUV MapValue MaskToSDF Math MixRGB Normal Normalize
    OutputFile Pixelate Posterize PremulKey RGB RGBToBW RLayers RelativeToPixel Rotate Scale SepHSVA
    SepRGBA SepYCCA SepYUVA SeparateColor SeparateXYZ SetAlpha Split SplitViewer StringToImage
    SunBeams Switch SwitchView Texture Tonemap Transform Translate ValToRGB Value VecBlur Viewer
    Zcombine
"""
_OTHER_NODES = """
    ClosureInput ClosureOutput CombineBundle Comment EnableOutput EvaluateClosure Frame
    GetBundleItem GetNestedBundlePaths Group GroupInput GroupOutput ImplicitConversion JoinBundle
    Reroute SeparateBundle StoreBundleItem
"""

DATA_BLOCKS = frozenset(_DATA_BLOCKS.split())
MODIFIERS = frozenset(_MODIFIERS.split())
CONSTRAINTS = frozenset(_CONSTRAINTS.split())
TEXTURES = frozenset(_TEXTURES.split())
DEFAULT_INPUTS = frozenset(_DEFAULT_INPUTS.split())
INPUT_TYPES = frozenset(("ATTRIBUTE", "FALLBACK", "LAYER", "VALUE"))  # of modifiers and effects
NODES = frozenset(
    prefix + name
    for prefix, names in (
        ("ShaderNode", _SHADER_NODES),
        ("GeometryNode", _GEOMETRY_NODES),
        ("FunctionNode", _FUNCTION_NODES),
        ("CompositorNode", _COMPOSITOR_NODES),
        ("Node", _OTHER_NODES),
    )
    for name in names.split()
)
