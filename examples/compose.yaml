# Makes a NAS or a server a lasting member of the farm. In this folder:
#
#   docker compose up -d
#
# A file `.env` in this folder sets the variables, with lines such as NODE_NAME=nas.
# The manual explains them in docs/containers.md.
name: flamenco-p2p

services:
  node:
    image: flamenco-p2p
    pull_policy: build
    platform: linux/amd64
    build:
      context: ..
      dockerfile: examples/Dockerfile
      args:
        BLENDER: ${NODE_BLENDER:-5.2}
    hostname: ${NODE_NAME:-server} # the machine's name in the farm
    user: ${NODE_USER:-1000:1000}
    network_mode: ${NODE_NETWORK:-host} # "bridge" also needs FLAMENCO_P2P_JOIN
    volumes:
      - ${NODE_DATA:-data}:/data
    environment:
      FLAMENCO_P2P_TEMPORARY: "false"
      FLAMENCO_P2P_JOIN: # the address of any machine of the farm
      FLAMENCO_P2P_CODE: # for a locked farm
    restart: unless-stopped
    stop_grace_period: 2m # to hand over finished frames
    cap_drop: [ALL]
    security_opt: [no-new-privileges]

    # To leave cores and memory to the server's other work:
    # cpus: 4
    # mem_limit: 16g

    # For NVIDIA cards (untested). The host needs the NVIDIA Container Toolkit, and its runtime:
    # `sudo nvidia-ctk runtime configure --runtime=docker`, then restart Docker.
    # runtime: nvidia
    # deploy:
    #   resources:
    #     reservations:
    #       devices:
    #         - {driver: nvidia, count: all, capabilities: [gpu, compute, utility, graphics]}

    # For AMD cards (untested). `getent group video render` prints the host's numbers of the groups.
    # Cycles also needs the host's ROCm: add `- /opt/rocm:/opt/rocm:ro` to the volumes above.
    # devices: [/dev/kfd, /dev/dri]
    # group_add: ["44", "992"]

volumes:
  data:
