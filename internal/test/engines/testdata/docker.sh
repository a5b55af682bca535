#!/usr/bin/env bash
# docker.sh IMAGES starts Docker with Compose and loads the image. It runs inside sandbox.sh, whose
# exit stops everything.
set -euo pipefail
mkdir -p ~/.docker/cli-plugins
ln -s "$(command -v docker-compose)" ~/.docker/cli-plugins
# The daemon raises these host-wide limits unless they appear to be high enough.
echo 1000000000 >/run/keys
mount --bind /run/keys /proc/sys/kernel/keys/root_maxkeys
mount --bind /run/keys /proc/sys/kernel/keys/root_maxbytes
dockerd --oom-score-adjust 0 --cgroup-parent "/$ENGINES_CGROUP" --storage-driver vfs </dev/null &>/var/log/dockerd.log &
timeout 120 sh -c 'until docker version >/dev/null 2>&1; do sleep 1; done'
docker load --input "$1/coxswain.tar"
