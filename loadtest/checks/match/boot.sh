#!/bin/sh
# Boots a host with systemd: `boot.sh NAME CGROUP OPTION...`, on the router, in a mount namespace of its own.
# Its disk is an overlay of this machine's, in the router's /run, so it outlasts a reboot and ends with the network.
set -eu
name=$1
cgroup=$2
shift 2
echo $$ >"$cgroup/cgroup.procs"
mkdir -p "/run/disks/$name"
cd "/run/disks/$name"
mkdir -p changes work root
mount -t overlay overlay -o lowerdir=/,upperdir=changes,workdir=work root
if [ ! -e prepared ]; then # without this machine's services, logs and installation
  rm -rf root/etc/systemd/system root/etc/edge root/opt/edge root/var/lib/edge root/var/lib/edge-install root/var/log/journal
  rm -f root/etc/resolv.conf root/etc/fstab root/etc/machine-id
  mkdir root/etc/systemd/system root/var/log/journal
  systemd-id128 new >root/etc/machine-id
  touch prepared
fi
# With version 2 of cgroups alone, all its processes stay below CGROUP.
umount --recursive /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
exec setpriv --pdeathsig TERM systemd-nspawn --quiet --boot --directory=root --machine="$name" --register=no --keep-unit \
  --console=pipe --resolv-conf=off --link-journal=no --capability=CAP_NET_ADMIN --network-namespace-path="/run/netns/$name" "$@"
