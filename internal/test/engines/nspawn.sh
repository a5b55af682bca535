#!/bin/sh
# nspawn.sh ROOT boots the system in ROOT and returns when it has shut down. It must run in private
# mount and network namespaces. The machine gets a cgroup of its own, which is removed afterwards.
set -eu
cgroup=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)/coxswain-machine-$$
mkdir "$cgroup"
trap 'find "$cgroup" -depth -type d -exec rmdir {} +' EXIT
mount -t tmpfs tmpfs /run
(
	echo 0 >"$cgroup/cgroup.procs"
	# shellcheck disable=SC2016 # the inner shell expands $0
	exec unshare --cgroup --pid --fork --kill-child --mount-proc sh -ec '
		umount --recursive /sys/fs/cgroup
		mount -t cgroup2 cgroup2 /sys/fs/cgroup
		exec systemd-nspawn --directory="$0" --boot --machine=machine --register=no --keep-unit \
			--private-network --console=pipe --link-journal=no --resolv-conf=off' "$1"
)
