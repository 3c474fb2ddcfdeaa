#!/bin/sh
# Records the state of this host before quorate changes it, so that `quorate leave` can restore it.
# Runs over SSH before the installation.
# Later runs change nothing.
#   programs   paths of the binaries in the bundle. Existing files are copied
#   settings   kernel settings to record
#   units      systemd units whose state is recorded
#   written    files that components of the cluster may write
: "${programs:?}" "${settings:?}" "${units:?}" "${written?}"
set -eu

before=/var/lib/quorate/before
mkdir -p $before
if [ ! -e $before/complete ] && [ ! -e /etc/quorate/cluster ]; then
  for program in $programs; do
    copy=$program.before-quorate
    [ ! -e "$program" ] || [ -e "$copy" ] || {
      cp -p "$program" "$copy.new"
      mv "$copy.new" "$copy"
    }
  done

  # A minimal host has no sysctl yet.
  for setting in $settings; do
    value=$(cat "/proc/sys/$(echo "$setting" | tr . /)" 2> /dev/null) || continue
    echo "$setting = $value"
  done > $before/sysctl.conf

  # Files that `quorate leave` would delete: those in directories that it empties, and those that
  # kubelet and other components write.
  written="/etc/systemd/logind.conf.d/99-kubelet.conf $written"
  # shellcheck disable=SC2086 # a list
  find -H /etc/kubernetes /var/lib/cni $written ! -type d > $before/files 2> /dev/null || true
  [ -z "$(ls -A /var/lib/containerd 2> /dev/null)" ] || echo /var/lib/containerd >> $before/files
  for state in enabled active; do
    for unit in $units; do
      ! systemctl is-$state --quiet "$unit" 2> /dev/null || echo "$unit"
    done > $before/$state
  done
fi

: > $before/complete
