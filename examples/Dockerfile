# A node with Blender and FFmpeg. `compose.yaml` runs it as a lasting member of a farm.
# By default it is a temporary node: it joins a farm, renders, and ends when it is idle.
# In the folder with pyproject.toml:
#
#   docker build --platform linux/amd64 -f examples/Dockerfile -t flamenco-p2p .
#   docker run --rm --network host --stop-timeout 120 flamenco-p2p --join 10.0.0.7
#
# `--network host` is for Linux hosts: elsewhere, containers run in a virtual machine.
# For a locked farm, add `--env FLAMENCO_P2P_CODE=LINK` after `run`, with a link of the role
# "everything". Do not build the link into the image.

FROM docker.io/library/python:3.15-slim-trixie AS packages
# Blender needs these libraries even without a screen; EEVEE needs Mesa where there is no card.
# The host's ROCm, for AMD cards, loads libnuma.
# A machine id would differ in each image, and a node would take its own data for a copy.
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates curl tini \
    libx11-6 libxrender1 libxfixes3 libxi6 libxkbcommon0 libsm6 libice6 libgl1 libegl1 libgl1-mesa-dri \
    libnuma1 \
 && rm -rf /var/lib/apt/lists/* /etc/machine-id /var/lib/dbus/machine-id \
 && useradd --uid 1000 --home-dir /data farm
COPY downloads/packages.txt /opt/farm/packages.txt
RUN test "$(uname -m)" = x86_64 \
 || { echo "Blender does not run in this image. Build it with --platform linux/amd64."; exit 1; }
RUN python3 -m venv /opt/farm \
 && /opt/farm/bin/pip install --no-cache-dir --requirement /opt/farm/packages.txt \
 && /opt/farm/bin/pip install --no-cache-dir imageio-ffmpeg openexr

FROM packages AS build
COPY . /source
# Git may have given the script the line ends of Windows.
RUN /opt/farm/bin/pip install --no-cache-dir --no-deps --root /program /source \
 && tr -d '\r' </source/examples/run_in_container.sh >/program/opt/farm/run_in_container.sh

FROM packages
COPY --from=build /program/opt/farm /opt/farm
# Blender has a Python of its own. With the cache, a new version of the program seldom downloads
# them again. pip has nothing to do, unless BLENDER names another series than the fetched one.
ARG BLENDER=5.2
RUN --mount=type=cache,target=/fetched \
    XDG_DATA_HOME=/fetched /opt/farm/bin/flamenco-p2p fetch-blender >/fetched/said \
 && python=$(tail -n 1 /fetched/said) \
 && cp -r "${python%/bin/*}" /opt/blender \
 && ln -s "${python##*/}" /opt/blender/bin/python \
 && /opt/farm/bin/pip --python /opt/blender/bin/python install --no-cache-dir "bpy==$BLENDER.*" \
 && /opt/blender/bin/python -c "import bpy"
ENV FLAMENCO_P2P_EMBEDDED_PYTHON=/opt/blender/bin/python
# The file IMAGE tells the program that only a new image updates it.
# All users may write to /data, so that the container can run as any user of its host.
RUN touch /opt/farm/IMAGE && mkdir --mode 1777 /data
# With `--gpus all`, Docker brings NVIDIA's libraries, but not always the file that names them for
# EGL. Without "graphics", OptiX is missing, and EEVEE draws in software.
RUN echo '{"file_format_version": "1.0.0", "ICD": {"library_path": "libEGL_nvidia.so.0"}}' \
    >/usr/share/glvnd/egl_vendor.d/10_nvidia.json
ENV NVIDIA_DRIVER_CAPABILITIES=compute,utility,graphics
USER 1000:1000
ENV PATH=/opt/farm/bin:$PATH HOME=/data FLAMENCO_P2P_DATA_DIR=/data/node
# The drivers keep compiled kernels and shaders in the volume. OptiX would use /var/tmp, and Mesa
# the home that /etc/passwd names, which other users than 1000 lack.
ENV XDG_CACHE_HOME=/data/.cache OPTIX_CACHE_PATH=/data/.cache/optix
# The node takes another port if its own is in use, and notes its address in this file.
HEALTHCHECK --interval=30s --timeout=15s --start-period=2m \
  CMD curl --fail --silent --show-error --max-time 10 --noproxy '*' \
      "$(cat "$FLAMENCO_P2P_DATA_DIR/address")/api/v3/version" || exit 1
ENTRYPOINT ["tini", "--", "sh", "/opt/farm/run_in_container.sh"]
