#!/bin/sh
# Restores the state that this host had before quorate, after guest/leave/remove-cluster.sh. Runs over SSH. After an interruption, another run
# continues.
state=/var/lib/quorate
before=$state/before
# Contains files that could not be deleted.
[ -e $before/removed ] || { echo 'the cluster was not removed from this host' >&2; exit 1; }

# 1. Files. A file that the owner wrote after the installation stays.
find /etc /usr/local /opt/cni -xdev -name '*.before-quorate' 2>/dev/null | while read -r copy; do
  if [ -e "${copy%.before-quorate}" ]; then mv -f "$copy" "$copy.old"; else mv -f "$copy" "${copy%.before-quorate}"; fi
done
find /etc /usr/local /opt/cni -xdev -name '*.before-quorate.new' -delete 2>/dev/null
rmdir /etc/systemd/system/*.service.d /etc/cni/net.d /etc/cni /etc/containerd /etc/etcd /opt/cni/bin /opt/cni 2>/dev/null

left=
new=/etc/hosts.quorate
# The copy has the same owner and mode. If the disk is full, the file stays as it is.
if cp -p /etc/hosts $new && sed '/^# quorate begin /,/^# quorate end /d' /etc/hosts > $new; then
  # A mounted file cannot be replaced. Only its content can be changed.
  cmp -s $new /etc/hosts || mv -f $new /etc/hosts 2>/dev/null || cat $new > /etc/hosts
else
  left=/etc/hosts
fi
rm -f $new

# 2. Kernel settings. Containers, virtual machines and VPNs need IP forwarding, often without a file that says so. They use a bridge or a tunnel.
if [ -s $before/sysctl.conf ]; then
  for type in bridge wireguard tun; do
    [ -z "$(ip -o link show type $type)" ] || sed -i '/^net.ipv4.ip_forward /d; /^net.ipv6.conf.all.forwarding /d' $before/sysctl.conf
  done
  # Any value would also replace the setting of each interface.
  ! grep -qx "$(sysctl -e net.ipv6.conf.all.forwarding)" $before/sysctl.conf || sed -i '/^net.ipv6.conf.all.forwarding /d' $before/sysctl.conf
  sysctl -q -e -p $before/sysctl.conf 2>/dev/null
  # Files of the owner can be newer than this record.
  sed 's/ =.*//; s/^/--prefix=/' $before/sysctl.conf | xargs -r /usr/lib/systemd/systemd-sysctl
fi

# 3. Services.
systemctl daemon-reload
systemctl reset-failed 'quorate-*' 2>/dev/null
[ ! -s $state/new-services ] || xargs systemctl unmask --quiet < $state/new-services
replaced() { grep -sxFf $before/replaced "$before/$1"; }
# The link of a unit can refer to the deleted one.
replaced enabled | xargs -r systemctl enable --quiet --force 2>/dev/null
replaced active | xargs -r systemctl start
# Docker's containers that were stopped. Docker needs a moment to connect to containerd, and would delete a container with --rm that cannot start. A
# container can require another one.
for _ in 1 2 3 4 5 6 7 8 9 10; do
  [ -n "$(ls $before/containers 2>/dev/null)" ] || break
  sleep 1
  ! docker info --format '{{.ContainerdCommit.ID}}' | grep -q N/A || continue
  for container in "$before"/containers/*; do
    { ! docker restart "${container##*/}" > /dev/null 2>&1 || rm "$container"; } &
  done
  wait
done
left=$left$(find $before/containers -type f -printf '%f\n' 2>/dev/null | xargs -r docker inspect --format ' container {{.Name}}' 2>/dev/null)

# 4. Packages with a service that quorate installed, unless the owner uses them: the service runs, a configuration file was changed, or other
# packages depend on them. Tools stay, because scripts can use them.
touch $before/packages
while read -r units packages; do
  case $units in -|nftables.service) continue ;; esac
  # shellcheck disable=SC2046,SC2086 # lists
  systemctl is-active --quiet $(echo "$units" | tr , ' ') || packages_have_edits $packages || packages_remove $packages
done < $before/packages

# 5. The record of the cluster and of the previous state. Other files in this folder belong to the operator, if this is their computer: keys of
# clusters, labs and backups.
while read -r file; do [ ! -e "$file" ] || left="$left $file"; done < $before/removed
[ -z "$left" ] || { echo "could not be restored or deleted: $left" >&2; exit 1; }
# The configuration from before a takeover belongs to the owner. The keys in it are those of the cluster.
owners=$(cat $state/stamps/adopted 2>/dev/null)
if [ -d "$owners" ]; then
  rm -rf "$owners/etc/kubernetes/pki" "$owners/var/lib/kubelet/pki" "$owners"/etc/kubernetes/*.conf && mv "$owners" $state/before-takeover || exit 1
fi
rm -rf /etc/quorate $state/stamps $state/install $state/restore $state/drill $state/new-services
rm -rf $state/backup-problem $state/newest-backup $state/proven-backup $state/backup-authorities $state/backup.??????
rm -rf $state/set-aside $state/written $state/restart
# In one step, because the next run would begin again without a part of the record.
mv $before $state/stamps && rm -rf $state/stamps
rmdir $state 2>/dev/null
true
