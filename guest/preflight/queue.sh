#!/bin/sh
# Prints "no-queue KERNEL" if the kernel lacks the statement `queue` of nftables, and nothing if it
# has it or does not tell.
# Runs over SSH, or on the computer of a lab. Adds no rule, but the kernel may load its module.
exec 2>/dev/null
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
kernel=$(uname -r)

accepts() { nft --check "table inet quorate-preflight { chain test { $1; }; }"; }
options() { cat "/boot/config-$kernel" || gzip -dc /proc/config.gz; }

if accepts accept; then
  accepts 'queue num 0 bypass' && exit 0
else
  # nft is not installed yet, or this is not root.
  if [ -e /sys/module/nft_queue ] || modprobe -n -q nft_queue ||
    options | grep -qx CONFIG_NFT_QUEUE=y; then
    exit 0
  fi

  options > /dev/null ||
    { [ -e "/lib/modules/$kernel/modules.dep" ] && command -v modprobe > /dev/null; } || exit 0
fi

echo "no-queue $kernel"
