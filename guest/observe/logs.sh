#!/bin/sh
# Prints the system of this machine and the last lines of the logs of the cluster's own components,
# for a bug report. Runs over SSH, and changes nothing.
# Logs of applications, audit logs and files with keys are never read.
# The output can contain secrets: src/operate/bug-report/machine-logs.ts filters it by its headings.
#   lines  how many of each log
: "${lines:?}"

exec 2>&1

show() {
  echo "=== $*"
  timeout 10 "$@"
}

show cat /etc/os-release
show uname -srm
show cat /usr/local/share/quorate/versions
show df -h --output=target,fstype,size,avail,pcent,ipcent / /var/lib/etcd /var/lib/containerd
show ip -brief address

# Only the names, because the description of a transient unit is its command line.
echo '=== failed units'
timeout 10 systemctl --no-pager --failed --plain --no-legend | cut -d ' ' -f 1
for unit in kubelet containerd etcd haproxy nginx keepalived corosync pacemaker 'quorate-*'; do
  show journalctl --no-pager --quiet --output short-iso --lines "$lines" --unit "$unit"
done

for component in etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy coredns; do
  # Show the two newest logs, because the previous one tells why a component exited.
  # shellcheck disable=SC2012 # The kubelet chooses these names.
  ls -t /var/log/pods/kube-system_"$component"-*/"$component"/*.log 2>/dev/null |
    head -n 2 | while read -r log; do
    show tail -n "$lines" "$log"
  done
done

exit 0
