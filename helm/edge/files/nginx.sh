#!/bin/sh
# Runs nginx next to the node: nginx.sh CONF FOLDER [FILE...]
# The chart and `edge nginx` use it.
#
# CONF    configuration written by `edge nginx-config`
# FOLDER  folder shared with the node (nginx.folder)
# FILE    certificates and keys; nginx reloads them when they change, and keeps the old ones if they are invalid
#
# While the node hangs, which it shows by a file that is older than HANG_AFTER_S seconds, nginx sends viewers to another node.
# After SIGTERM nginx keeps serving for LEAVE_AFTER_S seconds while the node drains. Then it finishes running requests, for at
# most CLOSE_S seconds. These files, and those that the node writes to FOLDER, are checked for changes every
# LOOK_EVERY_S seconds. The node truncates the access logs; without a node, this script does so at LOG_MAX_BYTES.
# It also tells the node how busy nginx is, and adapts CONF to the version and the modules of nginx.
set -u
conf=$1 folder=$2
shift 2
seen="" watch=""

# For a subshell, which it replaces.
sums() { exec cksum "$conf" "$folder/services.conf" "$folder/secrets.conf" "$folder/certificates.conf" "$folder/tickets.conf" "$folder/elsewhere.conf" "$@" 2>/dev/null; }

# A sed script that adapts CONF to this nginx, by the comments at the end of lines (edge/nginx/modules.py).
edits_for_build() {
  built=$(nginx -V 2>&1)
  for module in secure_link slice; do
    case $built in *"http_${module}_module"*) ;; *) echo "/ # needs $module\$/d" ;; esac
  done
  version=${built#*nginx version: */}
  case $version in
    1.25.[1-9]* | 1.2[6-9].* | 1.[3-9][0-9].* | [2-9].*) printf '%s\n' 's/^\( *\).*# since 1\.25\.1: /\1/' ;;
  esac
}

write_conf() {
  [ -z "$edits" ] || { sed "$edits" "$conf" >"$running.new" && mv "$running.new" "$running"; }
}

# Only commands of the shell itself, since this runs every second.
write_processor_times() {
  quota="" period="" children=""
  read -r text _ </proc/uptime
  read -r quota </sys/fs/cgroup/cpu.max ||
    { read -r quota </sys/fs/cgroup/cpu/cpu.cfs_quota_us && read -r period </sys/fs/cgroup/cpu/cpu.cfs_period_us; }
  text="$text $quota $period"
  read -r children <"/proc/$nginx/task/$nginx/children"
  for pid in $children; do
    read -r times <"/proc/$pid/schedstat" && text="$text
$pid $times"
  done
  echo "$text" >"$folder/processor"
} 2>/dev/null

check_node() {
  written=$(stat -c %Y "$folder/heartbeat" 2>/dev/null) || return
  silent=$(($(date +%s) - written))
  if [ "$silent" -le "${HANG_AFTER_S:-3}" ]; then
    [ ! -e "$folder/elsewhere.conf" ] || rm -f "$folder/elsewhere.conf"
  elif [ "$silent" -lt 600 ] && [ ! -e "$folder/elsewhere.conf" ] && [ -s "$folder/heartbeat" ]; then # the URL is not outdated
    echo "nginx.sh: the node hangs or has ended, sending viewers to $(cat "$folder/heartbeat")" >&2
    printf 'map "" $edge_elsewhere { default "%s"; }\n' "$(cat "$folder/heartbeat")" >"$folder/elsewhere.conf"
  fi
}

truncate_logs() {
  stat -c '%s %n' "$folder"/access*.log 2>/dev/null | while read -r size log; do
    if [ "$size" -gt "${LOG_MAX_BYTES:-134217728}" ]; then : >"$log"; fi
  done
}

# Each program that it starts takes a millisecond or two, which an autoscaler takes for the load of viewers.
watch() {
  looks=0
  while sleep "${LOOK_EVERY_S:-1}"; do
    check_node
    write_processor_times
    now=$(sums "$@")
    if [ "$now" != "$seen" ]; then
      echo "nginx.sh: files have changed, reloading nginx" >&2
      seen=$now
      write_conf
      kill -HUP "$nginx"
    fi
    looks=$(((looks + 1) % 5))
    [ "$looks" != 0 ] || truncate_logs
  done
}

leave() {
  trap '' TERM QUIT INT
  sleep "${LEAVE_AFTER_S:-0}"
  kill -QUIT "$nginx" 2>/dev/null
  { sleep "${CLOSE_S:-2}" && kill -TERM "$nginx" 2>/dev/null; } &
  limit=$!
  wait "$nginx"
  kill -KILL $watch "$limit" 2>/dev/null
  exit 0
}

mkdir -p "$folder" || exit 1
# Purges may have been missed since a node last vouched for the cache. One that runs vouches again at once.
rm -f "$folder/elsewhere.conf" "$folder"/flags/vouched-*
seen=$(sums "$@") edits=$(edits_for_build) running=$conf
[ -z "$edits" ] || running=$folder/running.conf
write_conf || edits="" running=$conf # if the volume is full; every nginx with all modules can read CONF
nginx -e stderr -p "$folder" -c "$running" &
nginx=$!
trap leave TERM QUIT INT # nginx images use QUIT as their stop signal
trap '' HUP              # it would end this script, and leave nginx behind
# nginx has inherited the sockets in NGINX. A copy here would keep a port open after nginx has closed it.
for descriptor in 3 4 5 6 7 8 9; do
  case ";${NGINX:-}" in *";$descriptor;"*) eval "exec $descriptor<&-" ;; esac
done
watch "$@" &
watch=$!
wait "$nginx"
status=$?
kill -KILL "$watch" # a shell that has just started may lose SIGTERM
echo "nginx.sh: nginx exited with status $status" >&2
exit "$status"
