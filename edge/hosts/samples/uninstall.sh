#!/bin/sh
# Written by `edge init`. Takes this host out of its cluster, and removes what `install` has added: services, files, keys,
# the cache, reports and logs, the user edge, and the tuning of TCP. HAProxy and keepalived get their former files back.
# It takes no arguments. Only `install` gives it `--only SERVICE...`, for those that a host no longer has.
set -eu
cd /
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
state=/var/lib/edge-install
original=$state/original
units=/etc/systemd/system

as_edge() { setpriv --reuid edge --regid edge --init-groups "$@"; }

# Otherwise the others would miss this node for a day.
forget_node() {
  name=$(as_edge sed -n 's/^name = "\(.*\)"$/\1/p' /etc/edge/edge.toml)
  for seed in $(as_edge sed -n '/^seeds = /{s/^seeds = \[\|\]$\|[",]//g; s/:7700\b/:7701/g; p}' /etc/edge/edge.toml); do
    as_edge timeout 15 edge members forget "$name" --admin "$seed" --token-file /etc/edge/admin.token 2>/dev/null && return
  done
  echo "if other nodes still list $name, run there: edge members forget $name"
}

remove_edge() {
  systemctl disable --quiet --now edge edge-nginx
  forget_node
  rm -rf /etc/edge /var/lib/edge /var/cache/edge /var/log/edge "$units/edge.service" "$units/edge-nginx.service"
  [ -e "$original/user" ] || userdel edge
  rm -f "$original/user"
}

# SERVICE FILE...
give_back() {
  service=$1
  shift
  systemctl stop "$service"
  [ -e "$original/$service-enabled" ] || systemctl disable --quiet "$service"
  rm -f "$@" "$units/$service.service.d/edge.conf"
  rmdir "$units/$service.service.d" 2>/dev/null || true
  for file in "$original/$service"/*; do [ ! -e "$file" ] || cp -p "$file" "/etc/$service"; done
  systemctl daemon-reload
  [ ! -e "$original/$service-active" ] || systemctl start "$service"
  rm -rf "$original/$service"*
}

remove_keepalived() { give_back keepalived /etc/keepalived/keepalived.conf; }

remove_haproxy() { give_back haproxy /etc/haproxy/haproxy.cfg /etc/haproxy/edge.pem; }

remove_rest() {
  grep -qsE 'initcwnd 32|congctl bbr' "$original/routes" || edge tune-tcp --undo ||
    echo "warning: the default routes keep their tuning until the next boot" >&2
  [ ! -e "$original/sysctl" ] || sysctl -q -p "$original/sysctl" 2>/dev/null || true
  rm -f /etc/sysctl.d/60-edge.conf /usr/local/sbin/edge-uninstall
  [ ! -e "$original/60-edge.conf" ] || cp -p "$original/60-edge.conf" /etc/sysctl.d
  rm -rf "$state"
}

installed() {
  for service in keepalived haproxy edge; do [ ! -e "$state/$service" ] || echo "$service"; done
}

[ "$(id -u)" = 0 ] || { echo "edge-uninstall: run it as root" >&2 && exit 1; }
case ${1-} in
  '') set -- $(installed) ;;
  --only) shift ;;
  *) sed -n '2,4s/^# //p' "$0" && exit 2 ;;
esac
for part; do
  "remove_$part"
  rm -f "$state/$part"
  echo "removed $part"
done
[ -n "$(installed)" ] || remove_rest
systemctl daemon-reload
