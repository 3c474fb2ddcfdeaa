#!/bin/sh
# Finds what would fail at the next boot of this machine, and components that do not run what their
# files say. Runs over SSH and changes nothing.
# Prints `boot TEXT` and `stale TEXT` for each finding, `process BASE64` with the arguments of each
# control plane component, `renewing` while the machine renews its certificates, `image NAME` for
# each image, and `end`. A finding about a unit or a missing file is followed by `not-enabled UNIT`
# or `missing PATH`.
#   enabled  units that must start at boot
#   wanted   units that those start
#   files    files that must exist
#   readers  configuration files whose certificates and keys must exist
#   validator  a command that tests the configuration of what moves the virtual IP, or empty
: "${validator?}" "${enabled?}" "${wanted?}" "${files?}" "${readers?}"

PATH=$PATH:/usr/local/bin:/usr/sbin:/sbin
exec 2>/dev/null
has_service() { case " $enabled $wanted " in *" $1.service "*) ;; *) return 1 ;; esac; }
report_unit() { echo "boot $unit is $1"; echo "not-enabled $unit"; }

# shellcheck disable=SC2086 # lists
if ! states=$(systemctl is-enabled $enabled $wanted) ||
  [ "$states" != "$(printf 'enabled\n%.0s' $enabled $wanted)" ]; then
  for unit in $enabled $wanted; do
    state=$(systemctl is-enabled "$unit")
    case $state in
      masked*) report_unit masked ;;
      '' | not-found) report_unit missing ;;
      disabled | enabled-runtime)
        case " $enabled " in *" $unit "*) report_unit disabled ;; esac
        ;;
    esac
  done
fi

# shellcheck disable=SC2086 # a list
keys=$(
  sed 's/#.*//' $readers < /dev/null |
    grep -oE '/etc/kubernetes/pki/[[:alnum:]_./-]+\.(crt|key|pub)\b'
)
for file in $files $keys; do
  [ -s "$file" ] || { echo "boot $file is missing or empty"; echo "missing $file"; }
done

# validate PROGRAM ARGUMENT...
validate() {
  output=$("$@" 2>&1) && return
  reason=$(echo "$output" | grep -v 'NOTICE\|WARNING' | head -n 1 | cut -c1-200)
  echo "boot $1 rejects its configuration: $reason"
}

! has_service haproxy || validate haproxy -c -f /etc/haproxy/haproxy.cfg
! has_service nginx || validate nginx -t -q
# shellcheck disable=SC2086 # a command with its arguments
[ -z "$validator" ] || validate $validator
! has_service containerd || [ ! -e /etc/containerd/config.toml ] ||
  validate containerd --config /etc/containerd/config.toml config dump

# A unit is stale if a file has changed after its newest process started; a reload of a proxy starts
# new ones. The margin covers steps of the clock.
now=$(date +%s)

# report_stale PROGRAM FILE...
report_stale() {
  component=$1
  shift
  has_service "$component" || return 0
  main=$(systemctl show --value --property=MainPID "$component.service")
  [ "${main:-0}" != 0 ] || return 0
  pids=$main
  case $component in
    haproxy | nginx) pids="$main $(cat "/proc/$main/task/$main/children")" || return 0 ;;
  esac
  ticks=$(
    for pid in $pids; do
      sed 's/.*) //' "/proc/$pid/stat" | cut -d' ' -f20
    done | sort -n | tail -n 1
  )
  [ -n "$ticks" ] || return 0
  started=$(($(sed -n 's/^btime //p' /proc/stat) + ticks / 100))
  stat -L -c '%Y %n' "$@" | while read -r changed file; do
    [ "$changed" -le $((started + 5)) ] || [ "$changed" -gt "$now" ] ||
      echo "stale $component has not read the changed $file"
  done
}

report_stale kubelet /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env \
  /etc/default/kubelet /etc/sysconfig/kubelet
report_stale containerd /etc/containerd/config.toml /etc/containerd/quorate.toml
report_stale haproxy /etc/haproxy/haproxy.cfg
report_stale nginx /etc/nginx/nginx.conf

if has_service kubelet; then
  if [ ! -e /run/systemd/container ]; then
    for module in overlay nf_conntrack; do
      modprobe -n -q $module || echo "boot the kernel module $module cannot be loaded"
    done
  fi

  if grep -q '^[^#[:space:]][^[:space:]]*[[:space:]]\+[^[:space:]]\+[[:space:]]\+swap[[:space:]]' \
    /etc/fstab; then
    grep -q '^failSwapOn: false' /var/lib/kubelet/config.yaml ||
      echo 'boot /etc/fstab turns on swap, with which this kubelet does not start'
  fi

  echo "kubelet $(base64 -w0 /var/lib/kubelet/config.yaml)"

  [ "$(systemctl show --value --property=SubState quorate-certificates.service)" != start ] ||
    echo renewing
  grep -lxE 'etcd|kube-apiserver|kube-controller|kube-scheduler' /proc/[0-9]*/comm |
    while read -r file; do
    echo "process $(base64 -w0 "${file%comm}cmdline")"
  done

  ctr --timeout 3s --connect-timeout 1s --namespace k8s.io images ls -q | grep -v '^sha256:' |
    sed 's/^/image /'
fi

echo end
