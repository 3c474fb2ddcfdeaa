#!/bin/sh
# Restores a host to the state that guest/install/remember-host.sh recorded before the installation.
# Runs over SSH after guest/leave/remove-cluster.sh. An interrupted run can be repeated.
# Requires the functions of guest/packages. The steps are listed at the end of this file.
state=/var/lib/quorate
before=$state/before

# Moves each FILE.before-quorate back into place. If the user has written FILE since the
# installation, it stays, and the backup gets the suffix .old.
restore_files() {
  find /etc /usr/local /opt/cni -xdev -name '*.before-quorate' 2>/dev/null |
    while read -r backup; do
      if [ -e "${backup%.before-quorate}" ]; then
        mv -f "$backup" "$backup.old"
      else
        mv -f "$backup" "${backup%.before-quorate}"
      fi
    done

  # Remove incomplete backups, and directories that are now empty.
  find /etc /usr/local /opt/cni -xdev -name '*.before-quorate.new' -delete 2>/dev/null
  rmdir /etc/systemd/system/*.service.d /etc/cni/net.d /etc/cni /etc/containerd /etc/etcd \
    /opt/cni/bin /opt/cni 2>/dev/null
}

# Edits a copy with the same owner and mode, so that a full disk leaves /etc/hosts intact.
remove_hosts_entries() {
  new_hosts=/etc/hosts.quorate

  if cp -p /etc/hosts $new_hosts &&
    sed '/^# quorate begin /,/^# quorate end /d' /etc/hosts > $new_hosts; then
    # If /etc/hosts is a mount point, mv fails, and only its content can be replaced.
    cmp -s $new_hosts /etc/hosts ||
      mv -f $new_hosts /etc/hosts 2>/dev/null ||
      cat $new_hosts > /etc/hosts
  else
    leftovers=/etc/hosts
  fi

  rm -f $new_hosts
}

restore_kernel_settings() {
  if [ -s $before/sysctl.conf ]; then
    # Leave IP forwarding alone if the host has a bridge or a tunnel. Containers, virtual machines
    # and VPNs need it, and often enable it without a sysctl file.
    for link_type in bridge wireguard tun; do
      if [ -n "$(ip -o link show type $link_type)" ]; then
        sed -i '/^net.ipv4.ip_forward /d; /^net.ipv6.conf.all.forwarding /d' $before/sysctl.conf
      fi
    done

    # Skip IPv6 forwarding if it is unchanged: any write overrides the setting of every interface.
    if grep -qx "$(sysctl -e net.ipv6.conf.all.forwarding)" $before/sysctl.conf; then
      sed -i '/^net.ipv6.conf.all.forwarding /d' $before/sysctl.conf
    fi

    sysctl -q -e -p $before/sysctl.conf 2>/dev/null

    # Apply the user's sysctl files on top, because they can be newer than the recorded values.
    sed 's/ =.*//; s/^/--prefix=/' $before/sysctl.conf | xargs -r /usr/lib/systemd/systemd-sysctl
  fi
}

# list_replaced_units enabled|active: prints the units that had this state before quorate replaced
# them.
list_replaced_units() { grep -sxFf $before/replaced "$before/$1"; }

restore_services() {
  systemctl daemon-reload
  systemctl reset-failed 'quorate-*' 2>/dev/null

  # An interrupted package installation leaves its services masked.
  if [ -s $state/new-services ]; then
    xargs systemctl unmask --quiet < $state/new-services
  fi

  # --force replaces links that still point to quorate's deleted unit files.
  list_replaced_units enabled | xargs -r systemctl enable --quiet --force 2>/dev/null
  list_replaced_units active | xargs -r systemctl start
}

# Starts the Docker containers that the removal stopped. Each has a file in $before/containers until
# it runs again. Tries several times, because a container can depend on another one.
restart_docker_containers() {
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    [ -n "$(ls $before/containers 2>/dev/null)" ] || break
    sleep 1

    # Wait until Docker has connected to containerd. It deletes a --rm container that cannot start.
    if docker info --format '{{.ContainerdCommit.ID}}' | grep -q N/A; then
      continue
    fi

    for container in "$before"/containers/*; do
      { ! docker restart "${container##*/}" > /dev/null 2>&1 || rm "$container"; } &
    done
    wait
  done

  leftovers=$leftovers$(
    find $before/containers -type f -printf '%f\n' 2>/dev/null |
      xargs -r docker inspect --format ' container {{.Name}}' 2>/dev/null
  )
}

# Removes the packages that quorate installed, unless they are in use: their service runs, a
# configuration file was edited, or other packages depend on them.
remove_unused_packages() {
  touch $before/packages

  while read -r units packages; do
    # Command line tools stay, because the user's scripts may call them.
    case $units in - | nftables.service) continue ;; esac

    # shellcheck disable=SC2046,SC2086 # lists
    systemctl is-active --quiet $(echo "$units" | tr , ' ') ||
      packages_have_edits $packages ||
      { packages_require_unlocked && packages_remove $packages; }
  done < $before/packages
}

fail_on_leftovers() {
  while read -r file; do
    if [ -e "$file" ]; then
      leftovers="$leftovers $file"
    fi
  done < $before/removed

  [ -z "$leftovers" ] || { echo "could not be restored or deleted: $leftovers" >&2; exit 1; }
}

# The configuration from before a takeover belongs to the user and is kept. The keys in it belong to
# the cluster and are deleted.
keep_takeover_backup() {
  takeover_backup=$(cat $state/stamps/adopted 2>/dev/null)

  if [ -d "$takeover_backup" ]; then
    rm -rf "$takeover_backup/etc/kubernetes/pki" "$takeover_backup/var/lib/kubelet/pki" \
      "$takeover_backup"/etc/kubernetes/*.conf &&
      mv "$takeover_backup" $state/before-takeover || exit 1
  fi
}

# Scheduled backups in the default directory contain the cluster's keys and data. A backup without
# the marker of the schedule is one that the user wants to keep.
remove_backups() {
  backups=/var/backups/quorate
  for marker in "$backups"/*.tar.gz.age.scheduled; do
    rm -f "${marker%.scheduled}" "${marker%.scheduled}".proven-* "$marker"
  done

  rm -f "$backups"/*.tar.gz.age*.part
  rmdir $backups 2>/dev/null
}

# Deletes entries by name. If the operator runs quorate on this host, the state directory also holds
# their cluster keys, labs and backups.
remove_state() {
  rm -rf /etc/quorate $state/stamps $state/install $state/restore $state/drill $state/new-services*
  rm -rf $state/backup-problem $state/newest-backup $state/proven-backup \
    $state/backup-authorities $state/backup-mount $state/backup.??????
  rm -rf $state/set-aside $state/written $state/restart

  # Rename the record first, so that the next run never starts from a partly deleted one.
  mv $before $state/stamps && rm -rf $state/stamps
  rmdir $state 2>/dev/null
}

# remove-cluster.sh writes this file last. It lists files that could not be deleted.
[ -e $before/removed ] || { echo 'the cluster was not removed from this host' >&2; exit 1; }

# The files and containers that could not be restored or deleted.
leftovers=

restore_files
remove_hosts_entries
restore_kernel_settings
restore_services
restart_docker_containers
remove_unused_packages
fail_on_leftovers
keep_takeover_backup
remove_backups
remove_state

# The state directory may have other content, so a failed rmdir is not an error.
true
