#!/bin/sh
# The store of one etcd member reaches its quota. That raises an alarm for all members: etcd rejects
# writes until space was freed and the alarm was disarmed (etcd documentation, maintenance, space
# quota). To reach it soon, the member runs with a small quota in a temporary unit. Its own unit or
# kubelet is stopped meanwhile; with a changed manifest, kubelet would take more than a minute.
. ./etcd.sh
: "${id:?}" "${room_bytes:?}" "${config:?}"

unit=quorate-fault-$id.service

free_space() {
  client_urls=$LOCAL
  etcd_ready || client_urls=$OTHERS
  ctl "$client_urls" del --prefix quorate-drill/ballast/ > /dev/null || return 1
  revision=$(ctl "$client_urls" get quorate-drill/none -w fields | sed -n 's/^"Revision" : //p')
  ctl "$client_urls" compact --physical "$revision" > /dev/null 2>&1
  [ "$client_urls" = "$OTHERS" ] || ctl "$client_urls" --command-timeout=60s defrag > /dev/null
  ctl "$client_urls" alarm disarm > /dev/null
}

prepare() {
  etcd_pid=$(pids etcd | head -n 1)
  [ -n "$etcd_pid" ] || { echo 'no etcd runs here' >&2; return 1; }

  size=$(ctl "$LOCAL" endpoint status -w fields | sed -n 's/^"DBSize" : //p')
  quota=$((size + room_bytes))
  tr '\0' '\n' < "/proc/$etcd_pid/cmdline" | tail -n +2 |
    grep -v '^--quota-backend-bytes=' > arguments
  if grep -q '^--config-file=' arguments; then
    sed "s/^quota-backend-bytes: .*/quota-backend-bytes: $quota/" "$config" > etcd.yaml
    echo "--config-file=$PWD/etcd.yaml" > arguments
  else
    echo "--quota-backend-bytes=$quota" >> arguments
  fi

  cp "/proc/$etcd_pid/exe" etcd.new && mv etcd.new etcd || return 1
  etcd_down || return 1
  set -f
  # shellcheck disable=SC2046 # An argument a line, without blanks.
  systemd-run --quiet --collect --unit="$unit" -p Restart=on-failure \
    -p RestartSec=200ms "$PWD/etcd" $(cat arguments) && settled
}

inject() {
  for i in $(seq 40); do
    head -c 1000000 /dev/zero | tr '\0' x |
      ctl "$LOCAL" put "quorate-drill/ballast/$i" > /dev/null 2>&1 || break
  done
  return 0
}

effect() {
  ctl "$LOCAL,$OTHERS" alarm list 2>/dev/null | grep -q NOSPACE || { echo 'no alarm'; return 1; }
  ! response=$(echo x | ctl "$LOCAL" put quorate-drill/ballast/last 2>&1) || {
    echo 'a write is accepted'
    return 1
  }
  case $response in *'space exceeded'*) ;; *) echo "$response"; return 1 ;; esac
  echo 'alarm NOSPACE is active; a write is refused: database space exceeded'
}

undo() {
  [ -e etcd ] || return 0
  free_space
  freed=$?
  systemctl stop "$unit" 2>/dev/null
  etcd_up
  [ $freed = 0 ] || { wait_for 300 etcd_ready && free_space; } || return 1
  rm -f etcd
}

undone() {
  [ ! -e etcd ] || { echo 'the small quota is in force'; return 1; }
  ! ctl "$LOCAL" alarm list 2>/dev/null | grep NOSPACE || return 1
  member_serves
}

"$1"
