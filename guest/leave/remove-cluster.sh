#!/bin/sh
# Stops and deletes all parts of a cluster on this host. guest/leave/restore-host.sh then restores
# the previous state. Runs over SSH. An interrupted run can be repeated. Keeps what belongs to the
# user, also if it was installed after quorate.
#   authority   digest of the cluster's CA certificate, or several with spaces. The host must belong
#               to this cluster
#   programs    paths of the binaries in the bundle
#   balancer_units  services that a load balancer can have
#   managers    shell text that removes the virtual IP managers: guest/virtual-ip/*/leave.sh
#   written     files that they may have written
# Requires the functions of guest/leave/containers.sh and guest/leave/plugins.sh.
: "${authority:?}" "${programs:?}" "${balancer_units:?}" "${managers:?}" "${written?}"

before=/var/lib/quorate/before
unit_dir=/etc/systemd/system

owner=$(sed -n 's/^authority //p' /etc/quorate/cluster 2>/dev/null)
case " $authority " in
  *" ${owner:-$authority} "*) ;;
  *) echo 'this host belongs to another cluster' >&2; exit 1 ;;
esac

# An earlier run has deleted everything, and the user's files may already be restored.
[ ! -e $before/removed ] || exit 0

# Files that were there before quorate, from guest/install/remember-host.sh.
mkdir -p $before && touch $before/files || exit 1

# On an adopted host, the keys and static pods from before quorate are those of this cluster. Its
# previous load balancer must not start again: it would not hear the others, and take the virtual
# IP.
if [ -e /var/lib/quorate/stamps/adopted ]; then
  cluster_files='pki/.*|(admin|super-admin|kubelet|controller-manager|scheduler)\.conf|manifests/(etcd|kube-(apiserver|controller-manager|scheduler))\.yaml'
  sed -Ei "\\#^/etc/kubernetes/($cluster_files)\$#d" $before/files || exit 1
  for record in $before/enabled $before/active; do
    for unit in $balancer_units; do
      [ ! -e "$record" ] || sed -i "/^$unit\$/d" "$record" || exit 1
    done
  done
fi

# mounts_below DIRECTORY: prints the mount points below a directory. The kernel lists them without
# links, and with octal codes for spaces.
mounts_below() {
  real=$(realpath -m "$1")
  while read -r _ point _; do
    case $point in *\\*) point=$(printf '%b' "$(printf %s "$point" | sed 's/\\/\\0/g')") ;; esac
    case $point in "$real"/*) printf '%s\n' "$1${point#"$real"}" ;; esac
  done < /proc/mounts
}

# find_outside_mounts DIRECTORY TEST...: like find with -print0, but without what is mounted below
# the directory. -xdev alone would enter a bind mount from the same disk, such as a local volume.
find_outside_mounts() {
  top=$1
  shift
  below=$(mounts_below "$top" | sed 's,$,/,')
  find -H "$top" -xdev -depth "$@" -print0 2>/dev/null | grep -zvF "${below:-//}"
}

# Deletes the content of directories, which can be mount points or links to another disk.
empty_directories() {
  for directory in "$@"; do
    find_outside_mounts "$directory" ! -type d | grep -zvxFf $before/files | xargs -0r rm -f
    find_outside_mounts "$directory" -type d | xargs -0r rmdir 2>/dev/null
  done
}

was_there() { grep -qx "$2" "$before/$1" 2>/dev/null; }

is_ours() {
  [ -r "$1" ] && IFS= read -r line < "$1" && case $line in
    '# Written by quorate'*) ;;
    *) false ;;
  esac
}

# Units have no mark, but all of quorate's refer to others of its units.
runs_ours() { grep -qs quorate- "$unit_dir/$1.service"; }

end_services() {
  printf '%s\n' "$@" >> $before/replaced
  for service in "$@"; do
    systemctl stop "$service"
    systemctl disable --quiet "$service"
  done 2>/dev/null
}

# 1. Services. The watch service stops first, because it would restart the network service. Services
# of the load balancer stop only if they use a configuration of quorate. The user may have changed
# all others since the installation, so only these are restored.
systemctl stop quorate-network-watch.service 2>/dev/null
systemctl stop quorate-restart.service 2>/dev/null
! runs_ours containerd || echo containerd.service >> $before/replaced
eval "$managers"
for unit in haproxy nginx; do
  for config in "/etc/$unit/$unit.cfg" "/etc/$unit/$unit.conf"; do
    is_ours "$config" || continue
    end_services $unit.service
    [ $unit != haproxy ] || rm -f /etc/haproxy/shutdown-sessions.lua /etc/haproxy/ca.crt
    rm -f "$config"
  done
done

# Excludes the network service of lab machines.
units=$(find $unit_dir -maxdepth 1 -name 'quorate-*' ! -name 'quorate-lab-*' -printf '%f\n')
for unit in kubelet etcd; do ! runs_ours $unit || units="$unit.service $units"; done
# shellcheck disable=SC2086 # a list
[ -z "$units" ] || { systemctl stop $units; systemctl disable --quiet $units; } 2>/dev/null

# 2. etcd. Its directory can contain data of another etcd of the user.
data=/var/lib/etcd
if [ -e /var/lib/quorate/stamps/etcd-member ] || [ -e /etc/kubernetes/pki/etcd/peer.crt ]; then
  rm -rf $data/member
fi

rm -rf $data/.join $data/.join.yaml $data/.restore $data/.recovery $data/.recovered \
  $data/before-recovery $data/before-restore-*
rm -rf $data/.own-disk $data/before-join-* $data/before-move-* $data/before-recovery-earlier-*
rmdir $data 2>/dev/null

# 3. Pods. Their containers continue to run after kubelet and containerd stop. Containers of other
# services are in other namespaces of containerd, and those of virtual machines and labs on this
# host in other namespaces of the kernel. A kubelet that still runs belongs to another cluster.
tables='quorate.*'
node_directories=
other_namespaces=
if ! systemctl is-active --quiet kubelet.service; then
  kill_containers '-namespace k8s\.io'
  mounts='^/run/containerd/io\.containerd\.[^/]*/k8s\.io/|^/run/containerd/io\.containerd\.grpc\.v1\.cri/'
  { mounts_below /var/lib/kubelet; mounts_below /run/containerd | grep -E "$mounts"; } |
    sort -r | while read -r mount; do
    umount -l "$mount"
  done

  # 4. containerd. Other services on this host, such as Docker, can use the same one. Then they keep
  # their containers and images, and it runs until the user's containerd can start.
  if runs_ours containerd || [ ! -e /etc/quorate ]; then
    # An interrupted run may have stopped it. Its dependencies would start the network service and
    # the watch service again.
    ! runs_ours containerd ||
      systemctl start --job-mode=ignore-dependencies containerd.service 2>/dev/null
    # containerd needs a moment to detect that the containers have stopped.
    for _ in 1 2 3 4 5; do
      systemctl is-active --quiet containerd.service || break
      for kind in containers images leases; do
        ctr --namespace k8s.io $kind ls -q 2>/dev/null |
          xargs -r ctr --namespace k8s.io $kind rm > /dev/null 2>&1
      done
      [ -n "$(ctr --namespace k8s.io containers ls -q 2>/dev/null)" ] || break
      sleep 1
    done

    other_namespaces=$(
      systemctl is-active --quiet containerd.service && ctr namespaces ls -q | grep -vx k8s.io
    )
    [ -z "$other_namespaces" ] || was_there active containerd.service ||
      echo containerd.service | tee -a $before/enabled >> $before/active
    if [ -z "$other_namespaces" ]; then
      ! runs_ours containerd || systemctl stop containerd.service
      was_there files /var/lib/containerd || empty_directories /var/lib/containerd /run/containerd
    fi
  fi

  node_directories='/etc/kubernetes /var/lib/kubelet /var/lib/cni /var/log/pods /var/log/containers'
  # shellcheck disable=SC2086 # a list
  empty_directories $node_directories
  tables="$tables|kube-proxy|kube-network-policies|cni_hostport.*"

  # Killed processes need a moment to end. Network namespaces with processes of other services stay.
  for _ in 1 2 3 4 5; do
    busy=
    for network in /run/netns/cni-*; do
      [ -e "$network" ] || continue
      if [ -n "$(ip netns pids "${network##*/}")" ]; then busy=1; continue; fi
      # Open connections of killed processes keep a deleted network namespace and its interface for
      # up to two minutes.
      ip -n "${network##*/}" link delete eth0 2>/dev/null
      ip netns delete "${network##*/}"
    done
    [ -n "$busy" ] || break
    sleep 1
  done

  # A network namespace can outlast its name, with its interface here.
  pod_subnet=$(sed -n 's/^POD_SUBNET=//p' /etc/quorate/network 2>/dev/null)
  [ -z "$pod_subnet" ] || remove_pod_interfaces "$pod_subnet"
  # This bridge belongs to flannel, or to pods that an earlier quorate version started.
  ip link delete cni0 2>/dev/null

  # It has the addresses of all Services if kube-proxy used the mode ipvs.
  ip link delete kube-ipvs0 2>/dev/null
fi

# 5. Network. The VXLAN device goes before the rules that protect its port.
ip link delete quorate-vxlan 2>/dev/null
[ ! -x /usr/local/libexec/quorate/firewall ] || /usr/local/libexec/quorate/firewall close

# This follows closing the firewall, because a table with its rules would seem to be in use.
[ -z "$node_directories" ] || remove_plugins KUBE-
nft list tables 2>/dev/null | grep -E " ($tables)$" | while read -r _ family name; do
  nft delete table "$family" "$name"
done

for family in 4 6; do ip -$family route flush proto 114 2>/dev/null; done
api_address=$(sed -n 's/^API_ADDRESS=//p' /etc/quorate/network 2>/dev/null)
[ -z "$api_address" ] || ip address delete "$api_address/32" dev lo 2>/dev/null
rm -rf /run/systemd/network/*.d/quorate.conf /run/systemd/networkd.conf.d/quorate.conf \
  /etc/sysctl.d/90-quorate.conf
rm -f /etc/needrestart/conf.d/quorate.conf
[ -e /etc/needrestart/needrestart.conf ] ||
  rmdir /etc/needrestart/conf.d /etc/needrestart 2> /dev/null || true

# 6. Units, binaries and configuration. The etcd and containerd units show who installed these
# services, so they are deleted last.
for unit in $units; do rm -f "$unit_dir/$unit"; done
! is_ours $unit_dir/system-kubelet.slice || rm -f $unit_dir/system-kubelet.slice
! is_ours /etc/etcd/etcd.yaml || rm -f /etc/etcd/etcd.yaml
! is_ours /etc/containerd/config.toml || rm -f /etc/containerd/config.toml
rm -f $unit_dir/*.d/quorate.conf $unit_dir/kubelet.service.d/quorate-flags.conf \
  /etc/cni/net.d/10-quorate.conflist
if runs_ours containerd; then
  [ -z "$other_namespaces" ] || stop_containerd $before/containers
  systemctl disable --quiet containerd.service 2>/dev/null
  rm -f $unit_dir/containerd.service
fi

# Delete only the binaries that quorate installed on this host. The others belong to the user.
installed=$(
  cat /usr/local/share/quorate/versions /usr/local/libexec/quorate/next/versions 2>/dev/null
)
for program in $programs; do
  ! echo "$installed" | grep -q "^${program##*/} " || rm -f "$program"
done

empty_directories /usr/local/libexec/quorate /usr/local/share/quorate
rm -f /etc/containerd/quorate.toml

# kubelet and the virtual IP managers write these files.
for file in /etc/systemd/logind.conf.d/99-kubelet.conf $written; do
  if ! was_there files "$file" && rm "$file" 2>/dev/null; then
    rmdir "${file%/*}" 2>/dev/null
    case $file in *kubelet*) systemctl try-reload-or-restart systemd-logind.service ;; esac
  fi
done

# Mark the removal as complete, and list up to three files that could not be deleted.
for directory in $node_directories; do
  find_outside_mounts "$directory" ! -type d
done | tr '\0' '\n' | grep -vxFf $before/files | head -n 3 > $before/removed.new

touch $before/removed.new && mv $before/removed.new $before/removed
