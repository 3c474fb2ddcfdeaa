#!/bin/sh
# Functions to stop, start, query and replace the etcd member of this machine, which runs as a
# static pod or as a unit.
. ./functions.sh
# shellcheck source=../etcd/join.sh
. ./join.sh
: "${member:?name}" "${PEER:?its peer URL}" "${OTHERS:?client URLs of the other members}" \
  "${server_ready:?URL of the API server beside it}"

# shellcheck disable=SC2034 # Used by the scripts of faults.
LOCAL=https://127.0.0.1:2379
manifest=/etc/kubernetes/manifests/etcd.yaml
pki=/etc/kubernetes/pki/etcd

# ctl ENDPOINTS COMMAND...
ctl() {
  endpoints=$1
  shift
  etcdctl --endpoints="$endpoints" --cacert=$pki/ca.crt --cert=$pki/healthcheck-client.crt \
    --key=$pki/healthcheck-client.key \
    --dial-timeout=2s --command-timeout=8s "$@"
}

# The ports stay open for a moment after a process was killed.
no_etcd() { [ -z "$(pids etcd)" ] && ! ss -Hltn 'sport = :2380' | grep -q .; }
# shellcheck disable=SC2046 # A list of processes.
kill_etcd() { kill -KILL $(pids etcd) 2>/dev/null; }
ends_etcd() { kill_etcd; no_etcd; }
no_runtime() { ! grep -qsE '^(runc|crun)' /proc/[0-9]*/comm; }
no_container_starts() { no_runtime && sleep 0.2 && no_runtime; }

etcd_ready() {
  [ "$(curl -s -m 1 -o /dev/null -w '%{http_code}' http://127.0.0.1:2381/readyz)" = 200 ]
}

# etcd_down: kills etcd and prevents its restart. When a static pod disappears or the kubelet
# restarts, the kubelet creates the mirror pod through the local API server. Without etcd, each
# attempt hangs for 34 s and delays the start of etcd. So the kubelet is frozen instead, and later
# only sees a container that exited. The file etcd-down exists while etcd is stopped.
etcd_down() {
  if [ -e $manifest ]; then
    # Record the kubelet's PID on every call, because it changes with a reboot.
    remember etcd-down kubelet || [ -e etcd-down ] || return 1
    signal_remembered STOP etcd-down
  else
    : > etcd-down
    systemctl stop --no-block etcd.service 2>/dev/null
  fi

  kill_etcd

  # containerd completes a start that kubelet asked for before it was frozen.
  [ ! -e $manifest ] || wait_for 15 no_container_starts
  wait_for 150 ends_etcd
}

etcd_up() {
  if [ -e $manifest ]; then
    [ ! -e etcd-down ] || signal_remembered CONT etcd-down
  else
    systemctl reset-failed etcd.service 2>/dev/null
    systemctl start --no-block etcd.service
  fi
  rm -f etcd-down
}

# Restarts etcd after an interrupted script.
etcd_up_again() { [ ! -e etcd-down ] || etcd_up; }

# The API server on this machine lost its member during the restart. Balancers use it again one
# second after it has recovered.
api_ready() {
  [ -z "$(pids kube-apiserver kube-system)" ] ||
    [ "$(curl -sk -m 1 -o /dev/null -w '%{http_code}' "$server_ready")" = 200 ]
}

settled() { wait_for 600 etcd_ready && wait_for 300 api_ready && sleep 1; }

# own_member: the member of this machine in the list of the others: id, status, name, peer URL,
# client URL, learner.
own_member() { ctl "$OTHERS" member list | grep -F "$PEER" | head -n 1; }

# lead: makes this member the leader.
lead() {
  member_line=$(own_member) && [ -n "$member_line" ] &&
    ctl "$LOCAL,$OTHERS" move-leader "${member_line%%,*}" > /dev/null 2>&1
}

member_serves() {
  etcd_ready || {
    echo "the member does not serve: $(curl -s -m 1 http://127.0.0.1:2381/readyz | head -c 200 | tr '\n' ' ')"
    return 1
  }
  member_line=$(own_member)
  case $member_line in
    *', started, '*', false') ;;
    *) echo "not a voter: ${member_line:-not a member}"; return 1 ;;
  esac
  echo "member ${member_line%%,*} serves and votes"
}

# replace_member: removes the member of this machine, adds it again as a learner and promotes it.
# Runs without an operator, so it uses the other members directly. After an interruption, it
# continues with a learner whose data is complete. Otherwise the member is removed and added again,
# because the others expect its old data.
replace_member() {
  member_line=$(own_member)
  case $member_line,$(join_state) in
  *', true,joined') ;;
  *)
    stop_join
    etcd_down
    [ -z "$member_line" ] || ctl "$OTHERS" member remove "${member_line%%,*}" || return 1
    wait_for 100 learner_added && copy_store || return 1
    ;;
  esac

  etcd_up
  wait_for 900 promoted
}

# etcd rejects a new member until all others have been healthy for 5 s.
learner_added() {
  ctl "$OTHERS" member add "$member" --learner --peer-urls="$PEER" > /dev/null 2>&1
}

copy_store() {
  begin_join "$(ctl "$OTHERS" member list | awk -F', ' -v self="$member" '{ printf "%s%s=%s", (NR > 1 ? "," : ""), ($3 == "" ? self : $3), $4 }')" || return 1
  wait_for 600 store_copied || { stop_join; return 1; }
  end_join
  wait_for 150 no_etcd
}

# A member appears with its name in the list after its first start.
store_copied() {
  case $(own_member) in
    *', started, '*) [ -e "$data_dir/.join/member/snap/db" ] ;;
    *) return 1 ;;
  esac
}

promoted() {
  member_line=$(own_member)
  case $member_line in
  *', started, '*', true')
    ctl "$OTHERS" member promote "${member_line%%,*}" > /dev/null 2>&1 && return 1
    ;;
  *', started, '*', false') return 0 ;;
  esac
  return 1
}
