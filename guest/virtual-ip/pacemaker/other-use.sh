#!/bin/sh
# Finds out whether Corosync and Pacemaker of this host are free for the cluster. Runs over SSH, and changes nothing. Prints
#   other-use SIGN   if they serve the owner of the host, whether they run or not
#   idle             if they run, start at boot or have run with the configuration from Debian's package, without a resource
#   nothing          if they are free, or belong to the cluster
config=/etc/corosync/corosync.conf
written=/var/lib/quorate/written$config
cib=/var/lib/pacemaker/cib/cib.xml

is_on() {
  for unit in "$@"; do
    if systemctl is-active --quiet "$unit" || systemctl is-enabled --quiet "$unit"; then return 0; fi
  done 2> /dev/null
  return 1
}
name_in() { sed -n 's/^[[:space:]]*cluster_name:[[:space:]]*//p' "$1"; }
is_ours() {
  head -n 1 $config 2> /dev/null | grep -q '^# Written by quorate' && return
  # Somebody has deleted or edited the file.
  [ -e $written ] && { [ ! -e $config ] || [ "$(name_in $config)" = "$(name_in $written)" ]; }
}
is_default() {
  digest=$(md5sum < $config)
  # shellcheck disable=SC2016 # a format of dpkg
  dpkg-query -W -f '${Conffiles}\n' corosync 2> /dev/null | grep -qF " $config ${digest%% *}"
}

if is_ours; then
  :
elif [ -e $config ] && ! is_default; then
  echo "other-use $config is not the file from the package"
elif grep -s '<primitive ' $cib | grep -qv ' id="quorate-'; then
  echo "other-use $cib has resources"
elif is_on pacemaker_remote.service; then
  echo 'other-use pacemaker_remote.service runs or starts at boot'
elif [ ! -e $config ] && systemctl is-active --quiet corosync.service 2> /dev/null; then
  echo "other-use corosync.service runs without $config"
elif [ -e /etc/corosync/authkey ] && [ ! -e /var/lib/quorate/before/complete ] && [ ! -e /etc/quorate/cluster ]; then
  echo 'other-use /etc/corosync/authkey exists'
elif is_on corosync.service pacemaker.service || [ -e $cib ]; then
  echo idle
fi
