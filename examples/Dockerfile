# A temporary node with Blender and FFmpeg: it joins a farm, renders, and ends when it is idle.
# In the folder with pyproject.toml:
#
#   docker build --platform linux/amd64 -f examples/Dockerfile -t flamenco-p2p .
#   docker run --rm --network host --stop-timeout 120 flamenco-p2p --join 10.0.0.7
#
# `--network host` is for Linux hosts: elsewhere, containers run in a virtual machine.
# For a locked farm, add `--env FLAMENCO_P2P_CODE=LINK` after `run`, with a link of the role
# "everything". Do not build the link into the image.

FROM debian:bookworm-slim AS system
# Blender needs these libraries even without a screen; EEVEE needs Mesa where there is no card.
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates python3 tini \
    libx11-6 libxrender1 libxfixes3 libxi6 libxkbcommon0 libsm6 libice6 libgl1 libegl1 libgl1-mesa-dri \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --create-home farm

FROM system AS build
RUN apt-get update && apt-get install -y --no-install-recommends python3-venv
COPY . /source
RUN python3 -m venv /opt/farm && /opt/farm/bin/pip install --no-cache-dir '/source[embedded]'

FROM system
COPY --from=build /opt/farm /opt/farm
USER farm
# On Linux, Blender's wheel is only for amd64; for other processors pip leaves it out in silence.
RUN /opt/farm/bin/python -c "import bpy" \
 || { echo "Blender does not run in this image. Build it with --platform linux/amd64."; exit 1; }
ENV PATH=/opt/farm/bin:$PATH FLAMENCO_P2P_USE=always FLAMENCO_P2P_DISK_PERCENT=80
ENTRYPOINT ["tini", "--", "flamenco-p2p", "--temporary", "--no-discovery"]
