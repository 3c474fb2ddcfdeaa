#!/bin/sh
# Prints `hidden` if the file system at the data directory covers the data of a member. Runs over
# SSH. Changes nothing: the file system is unmounted only in a mount namespace of this script.
#   data_dir  data directory of the member
: "${data_dir:?}"

# shellcheck disable=SC2016 # for the inner shell
unshare --mount --propagation private sh -c \
  'umount --no-mtab --lazy "$1" && [ -e "$1/member/wal" ] && echo hidden' - "$data_dir" || true
