#!/bin/sh
# Written by `edge init`. Installs the files beside it, or changes nothing. It checks them, puts them in place, restarts
# or reloads what needs that, and verifies the result where viewers arrive. If a step fails, it goes back to the former
# files. Run it as root, on one host after the other: it ends when the next one may follow.
#
# With --force, it accepts another version of edge, and that a stream or an address stops working.
# The exit status is 0 if the host works, 1 if it is as before, and 3 if a new cluster waits for more of its nodes.
set -eu
cd "$(dirname "$0")"
umask 022
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin # where systemd looks
state=/var/lib/edge-install # for each service, a checksum of what it runs with; `original` is for edge-uninstall
undo=/var/lib/edge-undo     # exists while a run is under way; each file that it has replaced is at FILE.former
work=/run/edge-install
uninstall=./usr/local/sbin/edge-uninstall
touched= # the services that this run has started, reloaded or stopped
status=0
outcome="this host is as before" # after a failure

fail() {
  echo "install: $1" >&2
  exit 1
}

# WORD LIST
is_in() { case " $2 " in *" $1 "*) ;; *) return 1 ;; esac }

has() { is_in "$1" "$services"; }

units_of() { if [ "$1" = edge ]; then echo edge edge-nginx; else echo "$1"; fi; }

get() { curl --silent --globoff --noproxy '*' --insecure --max-time 3 "$@"; }

log_of() { echo && journalctl --unit "$1" --since "$began" --output cat | tail -n 8; }

# The node may change what is in /etc/edge, for example into a link. So root never follows a path there itself.
as() {
  user=$1
  shift
  setpriv --reuid "$user" --regid "$user" --init-groups env -C / "$@"
}

owner_of() { case $1 in node | key) echo edge ;; *) echo root ;; esac }

# KIND FILE [OPTION OF mv], from standard input. No program reads half a file.
write() {
  case $1 in public) mode=644 ;; program) mode=755 ;; *) mode=600 ;; esac
  as "$(owner_of "$1")" sh -ec '
    mkdir -p "${0%/*}"
    (umask 077 && cat >"$0.new")
    chmod "$1" "$0.new"
    sync "$0.new"
    mv -f ${2-} "$0.new" "$0"' "$2" "$mode" ${3-}
}

# SECONDS COMMAND...
within() {
  deadline=$(($(date +%s) + $1))
  shift
  until "$@"; do
    [ "$(date +%s)" -lt "$deadline" ] || return 1
    sleep 0.5
  done
}

# 1. Checks. Nothing that runs is touched.

need_program() { command -v "$1" >/dev/null || fail "$1 is missing; install it, or link it into /usr/local/bin"; }

# PROGRAM FLAG LOWEST
need_version() {
  need_program "$1"
  found=$("$1" "$2" 2>&1 | grep -oE '[0-9]+(\.[0-9]+)*' | head -n 1)
  printf '%s\n' "$3" "$found" | sort -CV || fail "$1 is version $found, but $3 or later is needed; update this system"
}

# SERVICE PROTOCOL ADDRESS PORT. The address * stands for all.
need_port() {
  holders=$(ss -Hlnp "--$2" "sport = :$4" | awk -v wanted="$3" '
    { host = $4; sub(/:[0-9]+$/, "", host); gsub(/[][]|%.*/, "", host) }
    wanted == "*" || host == wanted || host == "*" || host == "0.0.0.0" || host == "::"' | grep -oE 'pid=[0-9]+' || true)
  for holder in $holders; do
    grep -qsE "/$1(-nginx)?\.service" "/proc/${holder#pid=}/cgroup" || [ ! -e "/proc/${holder#pid=}" ] ||
      fail "$2 port $4 is taken by $(cat "/proc/${holder#pid=}/comm") ($holder); stop and disable that program"
  done
}

check_host() {
  for program in edge curl ip ss setpriv; do need_program "$program"; done
  [ -n "$(ip address show to "$address")" ] ||
    fail "this folder is for the host with the address $address; copy that of this host"
  installed=$(edge --version)
  [ -n "$force" ] || [ "$(echo "$installed" | sed 's/.* //; s/+.*//')" = "$version" ] ||
    fail "this folder is for edge $version, but this host has $installed; install that first, or roll back with --force"
  need_version systemctl --version 247
  if has edge; then need_version nginx -v 1.22; fi
  if has haproxy; then need_version haproxy -v 2.6; fi
  if has keepalived; then need_version keepalived -v 2.2; fi
  if has haproxy && getsebool haproxy_connect_any 2>/dev/null | grep -q off && [ "$(getenforce)" = Enforcing ]; then
    fail "SELinux denies HAProxy the ports of edge; run: setsebool -P haproxy_connect_any on"
  fi
  ports need_port
}

# Commands may have changed the keys since this folder was written. So a node that is not in the cluster asks one that is.
fetch_keys() {
  [ "$(get "$admin/readyz")" != ready ] || return 0
  for seed in $seeds; do
    if timeout 5 edge keys fetch ./etc/edge/join.key "$work/keys" --admin "$seed" 2>>"$work/refusals"; then
      echo "got the keys in use from $seed"
      return
    fi
  done
}

# KIND FILE. Prints where its content is; nothing for a key that stays.
source_of() {
  if [ "$1" = key ] && [ -e "$work/keys/${2##*/}" ]; then
    echo "$work/keys/${2##*/}"
  elif [ "$1" != key ] || [ ! -e "$2" ]; then
    echo ".$2"
  fi
}

stage() {
  from=$(source_of "$1" "$2")
  case $from:$2 in ?*:/etc/edge/*) write "$1" "$work$2" <"$from" ;; esac
}

# The check runs as the node will: with its unit, its sandbox and your drop-ins, and the new files in /etc/edge.
check_node() {
  if ! id edge >/dev/null 2>&1; then
    useradd --system --user-group --no-create-home --shell /usr/sbin/nologin edge
    for folder in /etc/edge /var/lib/edge /var/cache/edge /var/log/edge; do
      [ -e "$folder" ] || echo "$folder"
    done >"$undo/new-user" # it lists the folders that come with the user
  fi
  install -d -o edge -g edge /etc/edge
  fetch_keys
  cp -aT /etc/edge "$work/etc/edge"
  files stage
  sed '$a\' ./etc/systemd/system/edge.service /etc/systemd/system/edge.service.d/*.conf >"$work/unit" 2>/dev/null || true
  cat "$work/unit" - >/run/systemd/system/edge-check.service <<END
[Service]
Type=oneshot
Restart=no
ExecStartPre=
ExecStart=
ExecStartPost=
ExecStopPost=
ExecStart=edge config check /etc/edge/edge.toml
TimeoutStartSec=120
BindPaths=$work/etc/edge:/etc/edge
StandardOutput=null
StandardError=file:$work/check
END
  systemctl daemon-reload
  systemctl start edge-check 2>>"$work/check" ||
    fail "the node refuses its files, as it sees them in its sandbox:$(echo && sed '/^Job for\|^See "sys/d' "$work/check")"
  cat "$work/check" >&2
}

check_balancer() {
  sed "s|'/etc/haproxy/edge.pem'|./etc/haproxy/edge.pem|" ./etc/haproxy/haproxy.cfg >"$work/haproxy.cfg"
  haproxy -c -f "$work/haproxy.cfg" >"$work/check" 2>&1 || fail "HAProxy refuses its files: $(cat "$work/check")"
  if [ -e ./etc/haproxy/edge.pem ] && haproxy -v | grep -q 'version 2\.'; then
    echo "warning: before HAProxy 3.0, viewers get no HTTP/2. Apple's players need it for low latency" >&2
  fi
  ! has keepalived || ip link show dev "$interface" >/dev/null 2>&1 ||
    fail "there is no interface $interface; set interface for this zone"
}

# 2. What works now must work afterwards.

is_ready() { [ "$(get "$1/v1/ready")" = ready ]; }

# Lets the node ask its origins for a stream, or for those that are watched. Prints one that advances.
live_stream() {
  as edge sed -n '/^#/d; s/^[^[:space:]]/Authorization: Bearer &/p' /etc/edge/admin.token 2>/dev/null | head -n 1 |
    get --max-time 30 --header @- --get --data-urlencode "stream=${1-}" "$admin/v1/origins/check" |
    sed 's/{"stream"/\n/g' | sed -n 's/^:"\(\/[^"]*\)".*"state":"live".*/\1/p' | head -n 1
}

note_what_works() {
  working= stream= running=
  for unit in edge edge-nginx haproxy keepalived; do
    if systemctl is-active --quiet "$unit"; then running="$running $unit"; fi
  done
  [ -z "$force" ] || return 0
  for url in $zone_urls; do
    if is_ready "$url"; then working="$working $url"; fi
  done
  if has edge && [ -e /etc/edge/edge.toml ]; then stream=$(live_stream); fi
}

# 3. The change, and its verification.

replace() {
  from=$(source_of "$1" "$2")
  [ -n "$from" ] || return 0
  as "$(owner_of "$1")" cmp -s "$2" - <"$from" && return
  if [ -e "$2.former" ] || [ -e "$undo/added$2" ]; then # of a run that has lost power
    write "$1" "$2" <"$from"
  else
    [ -e "$2" ] || install -D /dev/null "$undo/added$2"
    write "$1" "$2" --suffix=.former <"$from"
  fi
  echo "wrote $2"
}

# What edge-uninstall needs to put back. A host that has a service from an earlier run has given that already.
keep_original() {
  if [ ! -e "$state" ]; then
    mkdir -p "$state/original"
    sysctl --ignore net.ipv4.tcp_congestion_control net.core.rmem_max >"$state/original/sysctl" 2>/dev/null || true
    { ip -4 route show default && ip -6 route show default; } >"$state/original/routes" 2>/dev/null || true
    cp -p /etc/sysctl.d/60-edge.conf "$state/original" 2>/dev/null || true
  fi
  mkdir -p "$state/original"
  if has edge && [ ! -e "$state/edge" ] && [ ! -e "$undo/new-user" ]; then touch "$state/original/user"; fi
  for service in haproxy keepalived; do
    has "$service" && [ ! -e "$state/$service" ] && [ ! -e "$state/original/$service" ] || continue
    mkdir "$state/original/$service"
    cp -p "/etc/$service/$service".c* "$state/original/$service" 2>/dev/null || true
    for property in enabled active; do
      if systemctl "is-$property" --quiet "$service"; then touch "$state/original/$service-$property"; fi
    done
  done
}

# SERVICE CHECKSUM
must_apply() {
  echo "$2" >"$work/$1"
  for unit in $(units_of "$1"); do systemctl is-active --quiet "$unit" || return 0; done
  ! cmp -s "$work/$1" "$state/$1"
}

# SERVICE UNIT...
restart() {
  if [ "$1" = edge ]; then
    shift
    echo "restarting $*"
    systemctl restart "$@"
  else
    echo "reloading $1"
    systemctl reload-or-restart "$1"
  fi
}

apply() {
  touched="$1 $touched"
  restart "$1" $(units_of "$1") || fail "$1 does not start:$(log_of "$1")"
}

apply_edge() {
  if must_apply edge "$1 $installed" || [ -n "$(ls "$work/keys")" ]; then apply edge; fi
  edge wait --timeout 90s 2>"$work/wait" &
  waiting=$!
  while kill -0 "$waiting" 2>/dev/null; do
    for unit in edge edge-nginx; do
      systemctl is-active --quiet "$unit" ||
        fail "$unit has ended:$(log_of "$unit")"
    done
    sleep 1
  done
  if ! wait "$waiting"; then
    # Each node of a new cluster may have to wait for the others, so the first ones must stay.
    [ -e "$undo/new-user" ] && [ -z "$(ls "$work/keys")" ] && ! grep -qv 'gave no answer\|has not joined' "$work/refusals" &&
      grep -q 'has not reached its seeds' "$work/wait" || fail "$(cat "$work/wait" "$work/refusals")"
    echo "$name takes no viewers yet. If the cluster is new, go on with its other nodes. $(cat "$work/wait")" >&2
    status=3
    return
  fi
  answer=$(get "$node/v1/ready") || true
  case $answer in ready | *'capacity is 0') ;; *) fail "$node is not ready for viewers: ${answer:-no answer}" ;; esac
  [ -z "$stream" ] || [ -n "$(live_stream "$stream")" ] ||
    fail "the node no longer gets $stream from an origin; if you want that, use --force"
}

haproxy_start() { get http://127.0.0.1:8404/metrics?scope=global | grep '^haproxy_process_start_time' || true; }

is_new_haproxy() { now=$(haproxy_start) && [ -n "$now" ] && [ "$now" != "$1" ]; }

answers() { get "$1/v1/ready" | grep -q ready; } # also while HAProxy has no node

apply_haproxy() {
  edge tune-tcp >/dev/null || true # a reload does not run it
  if must_apply haproxy "$1"; then
    before=$(haproxy_start)
    apply haproxy
    # If the new HAProxy cannot start, the former one goes on, and systemd calls the reload a success.
    within 10 is_new_haproxy "$before" ||
      fail "HAProxy has not taken its files:$(log_of haproxy)"
  fi
  within 10 answers "$balancer" || fail "HAProxy does not answer at $balancer"
}

apply_keepalived() {
  if must_apply keepalived "$1"; then
    apply keepalived
    sleep 4 # until the addresses have moved, if they will
  fi
  systemctl is-active --quiet keepalived || fail "keepalived has ended:$(log_of keepalived)"
  for url in $zone_urls; do within 15 answers "$url" || fail "no balancer answers at $url"; done
}

change() {
  keep_original
  files replace
  /usr/lib/systemd/systemd-sysctl --prefix=net.ipv4.tcp_congestion_control --prefix=net.core.rmem_max ||
    echo "warning: the settings in /etc/sysctl.d/60-edge.conf could not be applied" >&2
  systemctl daemon-reload
  for service in keepalived haproxy edge; do
    if [ -e "$state/$service" ] && ! has "$service"; then
      echo "stopping $service"
      touched="$service $touched"
      dropped="$dropped $service"
      systemctl stop $(units_of "$service")
    fi
  done
  apply_all
  for url in $working; do
    within 15 is_ready "$url" || fail "$url was ready for viewers, and is no longer; if you want that, use --force"
  done
}

forget_former() { [ ! -e "$2.former" ] || as "$(owner_of "$1")" rm -f "$2.former"; }

commit() {
  for service in $services; do
    systemctl enable --quiet $(units_of "$service")
    cp "$work/$service" "$state/$service"
  done
  rm -rf "$undo"
  files forget_former
  [ -z "$dropped" ] || "$uninstall" --only $dropped
}

# 4. The way back.

restore() {
  if [ -e "$2.former" ]; then
    as "$(owner_of "$1")" mv -f "$2.former" "$2"
  elif [ -e "$undo/added$2" ]; then
    as "$(owner_of "$1")" rm -f "$2" 2>/dev/null
  fi
}

go_back() {
  new= # services that this host did not have
  for service in haproxy keepalived; do
    [ -e "$state/$service" ] || [ ! -e "$state/original/$service" ] || new="$service $new"
  done
  for service in $touched; do
    for unit in $(units_of "$service"); do
      is_in "$unit" "$running" || { systemctl stop "$unit"; systemctl reset-failed "$unit" 2>/dev/null; }
    done
  done
  files restore
  [ ! -e "$state" ] || "$uninstall" --only $new >/dev/null
  if [ -e "$undo/new-user" ]; then
    xargs rm -rf <"$undo/new-user"
    [ ! -e /etc/edge ] || chown root: /etc/edge
    userdel edge
  fi
  systemctl daemon-reload
  for service in $touched; do
    if is_in "$service" "$running" && ! is_in "$service" "$new"; then
      units=$(for unit in $(units_of "$service"); do ! is_in "$unit" "$running" || echo "$unit"; done | xargs)
      restart "$service" $units && { [ "$service" != edge ] || edge wait; } ||
        outcome="this host has its former files, but $service does not work"
    fi
  done
  rm -rf "$undo"
}

finish() {
  status=$?
  trap '' HUP INT TERM PIPE
  set +e
  [ -z "${waiting-}" ] || kill "$waiting" 2>/dev/null
  if [ -e "$undo" ]; then
    status=1
    go_back >&2
    echo "install: $outcome" >&2
  fi
  systemctl reset-failed edge-check 2>/dev/null
  rm -rf "$work" /run/systemd/system/edge-check.service
  systemctl daemon-reload
  exit "$status"
}

main() {
  case $* in '') force= ;; --force) force=yes ;; *) fail "the only option is --force" ;; esac
  [ "$(id -u)" = 0 ] || fail "run it as root"
  exec 9</etc
  flock --nonblock 9 || fail "another installation is under way on this host"
  began=$(date '+%F %T') dropped= running=
  trap 'echo "install: $outcome" >&2' EXIT
  check_host
  trap finish EXIT
  trap 'exit 1' HUP INT TERM PIPE
  [ -e "$undo" ] || files forget_former
  rm -rf "$work"
  install -d -m 700 "$undo" "$work/keys"
  install -d "$work" "$work/etc"
  touch "$work/refusals"
  note_what_works
  if has edge; then check_node; fi
  if has haproxy; then check_balancer; fi
  change
  commit
  [ "$status" != 0 ] || echo "$name is up to date"
  exit "$status"
}

# This host:
