#!/bin/sh
# Writes the static pods of a control plane with kubeadm and starts kubelet. Where static pods ran before and their manifests changed, it ends when their
# successors run and the API server of this machine is ready. Runs over SSH after guest/faults/functions.sh. Exit 3: they do not start with this configuration.
#   config   kubeadm's configuration file
#   skip     phases of `kubeadm init` that are not run here
#   units    units of quorate that start before kubelet, separated by spaces
#   ready    URL that responds when the API server of this machine is ready. Empty = it cannot be ready yet, so nothing waits for it
#   patience time limit in seconds for the programs of static pods to stop
#   manifests paths of the manifests that kubeadm writes, separated by spaces
#   written  file for their digests, which shows later whether somebody has changed them
: "${config:?}" "${skip:?}" "${ready?}" "${patience:?}" "${units?}" "${manifests:?}" "${written:?}"

# first PROGRAM: its process on this machine, without those of hosted control planes.
first() { own_pids "$1" | head -n 1; }

components='etcd kube-apiserver kube-controller-manager kube-scheduler'
mkdir -p /etc/kubernetes/manifests && cd /etc/kubernetes/manifests || exit 1

# One line for each component that runs: name, process, digest of its manifest.
running() {
  for component in $components; do
    [ -e "$component.yaml" ] || continue
    pid=$(first "$component")
    [ -z "$pid" ] || echo "$component $pid $(sha256sum <"$component.yaml" | cut -c1-64)"
  done
}

# The last error that a component wrote since this script began: the reason why it does not start. Lines begin with time, stream and a mark; then klog
# writes E1217 for an error and F1217 for a fatal one.
last_error() {
  find /var/log/pods/kube-system_"$1"-* -name '*.log' -newer "$begun" -exec cat {} + 2>/dev/null |
    grep -E ' F ([EF][0-9]{4} |[Ee]rror|panic)' | tail -n 1 | cut -d' ' -f4-
}

fail() {
  echo "$1"
  last_error "$2"
  exit 3
}

# kubelet restarts a failed component after increasing pauses. If it is absent in this many checks in a row, it will not start.
absent=0
give_up_on() {
  if [ -n "$(first "$1")" ]; then absent=0; else absent=$((absent + 1)); fi
  [ $absent -lt 16 ] || [ -z "$(last_error "$1")" ] || fail "$1 ends with an error" "$1"
}

# Stops those of the given components whose manifests have changed, and waits until they have completed their requests.
end_changed() {
  ended=
  for component in "$@"; do
    old=$(echo "$before" | sed -n "s/^$component [0-9]* //p")
    [ -z "$old" ] || [ "$old" = "$(sha256sum <"$component.yaml" | cut -c1-64)" ] || ended="$ended $component"
  done
  # shellcheck disable=SC2046,SC2086 # lists
  [ -z "$ended" ] || kill $(own_pids $ended) 2>/dev/null || return 0
  n=0
  # shellcheck disable=SC2086 # a list
  while [ -n "$ended" ] && [ -n "$(own_pids $ended)" ] && [ $n -lt $((patience * 10)) ]; do
    n=$((n + 1))
    sleep 0.1
  done
}

kubeadm_init() {
  output=$(kubeadm init "$@" --config "$config" 2>&1) && return
  echo "$output"
  systemctl start kubelet.service
  exit 1
}

begun=$(mktemp)
trap 'rm -f "$begun"' EXIT
before=$(running)
# shellcheck disable=SC2086 # a list
systemctl enable --no-reload --quiet containerd.service kubelet.service $units
# shellcheck disable=SC2086 # a list
systemctl start containerd.service $units || exit 1
if [ -z "$before" ]; then
  kubeadm_init --skip-phases="$skip"
else
  # The kubelet would restart all of them at once, but an API server needs its local etcd member until it has completed its requests.
  systemctl stop kubelet.service
  kubeadm_init --skip-phases="$skip,kubelet-start"
  end_changed kube-apiserver kube-controller-manager kube-scheduler
  end_changed etcd
  touch "$begun"
  kubeadm_init phase kubelet-start
fi

# shellcheck disable=SC2086 # a list
mkdir -p "$(dirname "$written")" && sha256sum $manifests >"$written" || exit 1

changed=
while read -r component pid digest; do
  [ -n "$component" ] || continue
  [ "$digest" != "$(sha256sum <"$component.yaml" | cut -c1-64)" ] || continue
  changed=yes
  n=0
  while now=$(first "$component"); [ -z "$now" ] || [ "$now" = "$pid" ]; do
    n=$((n + 1))
    [ $n -lt 240 ] || fail "$component did not start again within 120 s" "$component"
    give_up_on "$component"
    sleep 0.5
  done
done <<END
$before
END
[ -n "$changed" ] && [ -n "$ready" ] || exit 0

n=0
until curl -sf --max-time 2 --cacert /etc/kubernetes/pki/ca.crt "$ready" >/dev/null; do
  n=$((n + 1))
  [ $n -lt 120 ] || fail 'the API server of this machine is not ready 60 s after its restart' kube-apiserver
  give_up_on kube-apiserver
  sleep 0.5
done
