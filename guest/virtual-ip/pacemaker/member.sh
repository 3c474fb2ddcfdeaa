#!/bin/sh
# Observes or changes this machine as a member of Corosync. Runs over SSH.
#   verb       state   prints what src/virtual-ip/pacemaker/member-state.ts reads
#              key     prints the key in base64
#              mark    records that the configuration is about to change. A reload or a start clears the mark
#              unmark  clears it
#              reload  lets all members that have joined read their configuration again
#              stop    stops the services, before the machine gets another key or list
#              start   starts them, now and at each boot
#              forget  lets Pacemaker forget a node
#   units      the services, in the order of their start. The first one is Corosync
#   key        start: replaces the key, in base64
#   cib        start: a <configuration>, whose options a new Pacemaker uses while it waits for the others
#   node       forget: a name or an id
: "${verb:?}" "${units:?}" "${key=}" "${cib=}" "${node=}"
set -eu
key_file=/etc/corosync/authkey
cib_file=/var/lib/pacemaker/cib/cib.xml
mark=/run/quorate-corosync-changed

state() {
  [ ! -s $key_file ] || echo "key $(sha256sum < $key_file)"
  [ ! -e $mark ] || echo changed
  for unit in $units; do systemctl is-active --quiet "$unit" || echo "idle $unit"; done
  # A Corosync with another configuration is not quorate's.
  [ -e /var/lib/quorate/written/etc/corosync/corosync.conf ] && systemctl is-active --quiet corosync.service || return 0
  timeout 10 corosync-cmapctl nodelist.node. runtime.members. || true
  timeout 10 corosync-quorumtool -s -i || true
  timeout 10 cibadmin --query --scope nodes 2>/dev/null || true
}

write_key() {
  (umask 377; rm -f $key_file.new; printf %s "$key" | base64 -d > $key_file.new)
  sync -d $key_file.new
  mv $key_file.new $key_file
}

# Without it, Pacemaker would use its defaults until the first election, and wait 20 seconds for that.
seed_cib() {
  cibadmin --empty | sed 's/ epoch="[0-9]*"/ epoch="0"/' > $cib_file.new
  printf %s "$cib" | sed -n '/<crm_config>/,/<\/crm_config>/p' | CIB_file=$cib_file.new cibadmin --replace --scope crm_config --xml-pipe
  chown hacluster:haclient $cib_file.new
  chmod 600 $cib_file.new
  mv $cib_file.new $cib_file
}

start() {
  [ -z "$key" ] || write_key
  [ -z "$cib" ] || [ -e $cib_file ] || seed_cib
  systemctl is-active --quiet corosync.service || rm -f $mark
  # shellcheck disable=SC2086 # a list
  systemctl enable --quiet $units
  # shellcheck disable=SC2086 # a list
  systemctl start $units
}

# crm_node does not wait for the controller, which can miss the request. Then the node would return to the CIB at the next election.
forget() {
  for _ in $(seq 20); do
    crm_node --force --remove "$node"
    sleep 0.5
    known=$(timeout 10 crm_node --list)
    echo "$known" | cut -d ' ' -f 1,2 | tr ' ' '\n' | grep -qxF "$node" || return 0
  done
  echo "Pacemaker still lists the node $node" >&2
  return 1
}

case $verb in
  state) state ;;
  key) base64 -w0 $key_file ;;
  mark) touch $mark ;;
  unmark) rm -f $mark ;;
  reload) corosync-cfgtool -R ;;
  stop) for unit in $units; do ! systemctl is-active --quiet "$unit" || set -- "$@" "$unit"; done; [ $# = 0 ] || systemctl stop "$@" ;;
  start) start ;;
  forget) forget ;;
esac
