#!/bin/sh
# Stops the cluster of one node that Debian's packages start, and sets its CIB aside: it could replace that of the balancers, because the
# CIB with the most changes wins. `quorate leave` restores both. Runs over SSH, after other-use.sh has printed `idle`.
set -eu
before=/var/lib/quorate/before
cib=/var/lib/pacemaker/cib
mkdir -p $before
for unit in pacemaker.service corosync.service; do
  for state in enabled active; do ! systemctl is-$state --quiet $unit 2> /dev/null || echo $unit >> $before/$state; done
  echo $unit >> $before/replaced
done
for unit in pacemaker.service corosync.service; do
  systemctl cat $unit > /dev/null 2>&1 || continue
  systemctl disable --quiet $unit
  systemctl stop $unit
done
[ -e $cib/cib.xml ] || exit 0
if [ ! -e $cib.before-quorate ]; then
  rm -rf $cib.copy
  cp -a $cib $cib.copy
  mv $cib.copy $cib.before-quorate
fi
# Pacemaker would use an earlier copy instead of cib.xml, so that file is deleted last.
rm -f $cib/cib-* $cib/cib.last $cib/cib.xml.sig
rm $cib/cib.xml
