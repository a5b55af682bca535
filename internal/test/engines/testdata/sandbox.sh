#!/usr/bin/env bash
# sandbox.sh DIR COMMAND... runs a command in new namespaces, where engines may write to /etc, /opt,
# /run and /var without touching the host's. The changes go to DIR.
set -euo pipefail
dir=$1
shift
mount -t tmpfs tmpfs /run
mkdir "$dir"/{etc,etc.work,lib,log,opt}
mount -t overlay -o "lowerdir=/etc,upperdir=$dir/etc,workdir=$dir/etc.work" overlay /etc
mount --bind "$dir/lib" /var/lib
mount --bind "$dir/log" /var/log
mount --bind "$dir/opt" /opt
rm -rf /etc/{hosts,resolv.conf,cni,docker,containerd}
echo '127.0.0.1 localhost' >/etc/hosts
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
echo 'hosts: files' >/etc/nsswitch.conf
hostname localhost
ip link set lo up
# Not exec: as PID 1, this shell reaps the engines' orphans.
"$@"
exit
