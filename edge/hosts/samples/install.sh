#!/bin/sh
# Written by `edge init`. Copies the files beside it into place, and restarts or reloads the services whose files or
# version have changed. Run it as root, on one host after the other: it ends when the next one may follow.
set -eu
cd "$(dirname "$0")"
umask 022
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin # where systemd looks
applied=/var/lib/edge-install # for each service, a checksum of what it runs with

fail() {
  echo "install: $1" >&2
  exit 1
}

need_programs() {
  for program; do
    command -v "$program" >/dev/null || fail "$program is missing; install it, or link it into /usr/local/bin"
  done
}

# ADDRESS [INTERFACE]
need_address() {
  [ -n "$(ip address show to "$1")" ] || fail "this folder is for the host with the address $1; copy that of this host"
  [ $# = 1 ] || ip link show dev "$2" >/dev/null 2>&1 || fail "there is no interface $2; set interface for this zone"
}

create_user() {
  id edge >/dev/null 2>&1 || useradd --system --user-group edge
  install -d -o edge -g edge /etc/edge
}

# FILE OWNER MODE. No program reads half a file, and the former one stays as FILE~.
copy() {
  cmp -s ".$1" "$1" && return
  setpriv --reuid "$2" --regid "$2" --clear-groups sh -ec '
    mkdir -p "${0%/*}"
    (umask 077 && cat >"$0.new")
    chmod "$1" "$0.new"
    [ ! -e "$0" ] || cp -pf "$0" "$0~"
    mv -f "$0.new" "$0"' "$1" "$3" <".$1"
  echo "wrote $1"
}

copy_public() { copy "$1" root 644; }
copy_secret() { copy "$1" root 600; }
copy_node() { copy "$1" edge 600; }

# A key is never replaced: the cluster may have changed it, and another one would shut out nodes or viewers.
copy_key() {
  [ -e "$1" ] || copy_node "$1"
  cmp -s ".$1" "$1" || echo "kept $1, which differs; before you add a host, copy it to the folder keys/ of edge init"
}

prepare_system() {
  mkdir -p "$applied"
  sysctl -q -p /etc/sysctl.d/60-edge.conf || echo "warning: BBR could not be turned on" >&2
  systemctl daemon-reload
}

# SERVICE CHECKSUM
runs_with() {
  systemctl is-active --quiet "$1" && grep -qsxF "$2" "$applied/$1"
}

apply_edge() {
  checksum=$({ cat "$@" && edge --version; } | sha256sum)
  setpriv --reuid edge --regid edge --init-groups env -C / edge config check /etc/edge/edge.toml >/dev/null
  runs_with edge "$checksum" && systemctl is-active --quiet edge-nginx && return
  echo "restarting edge and edge-nginx"
  systemctl enable --quiet edge edge-nginx
  systemctl restart edge edge-nginx
  echo "$checksum" >"$applied/edge"
}

# SERVICE FILE...
reload() {
  service=$1
  shift
  checksum=$(cat "$@" | sha256sum)
  runs_with "$service" "$checksum" && return
  echo "reloading $service"
  systemctl enable --quiet "$service"
  systemctl reload-or-restart "$service"
  echo "$checksum" >"$applied/$service"
}

apply_haproxy() {
  haproxy -c -f /etc/haproxy/haproxy.cfg >/dev/null
  edge tune-tcp >/dev/null || true # a reload does not run it
  reload haproxy "$@"
}

apply_keepalived() { reload keepalived "$@"; }

[ "$(id -u)" = 0 ] || fail "run it as root"
