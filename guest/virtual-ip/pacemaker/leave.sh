#!/bin/sh
# Removes Pacemaker's part of a cluster from this host, with the key and the CIB. Changes nothing if Corosync has another configuration. A
# part of guest/leave/remove-cluster.sh, whose functions it uses.
cib=/var/lib/pacemaker/cib
config=/etc/corosync/corosync.conf
record=/var/lib/quorate/written$config
# Somebody may have deleted or edited the file.
if is_ours $config || { [ -e $record ] && { [ ! -e $config ] || grep -qxF "$(grep cluster_name: $record)" $config; }; }; then
  end_services pacemaker.service corosync.service
  rm -rf $cib/cib* /var/lib/pacemaker/pengine/pe-* /var/lib/corosync/ringid_* /etc/corosync/authkey
  rm -f $config
fi
rm -rf /usr/lib/ocf/resource.d/quorate
# From guest/virtual-ip/pacemaker/free.sh.
if [ -d $cib.before-quorate ] && [ -z "$(ls -A $cib 2> /dev/null)" ]; then mv -T $cib.before-quorate $cib; fi
