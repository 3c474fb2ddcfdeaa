#!/bin/sh
# Prints a line if the running kubelet has flags in KUBELET_EXTRA_ARGS, whichever file has set them.
# Runs over SSH, and changes nothing.
set -e

pid=$(systemctl show --property MainPID --value kubelet.service)
[ "$pid" = 0 ] || tr '\0' '\n' < "/proc/$pid/environ" | sed -n '/^KUBELET_EXTRA_ARGS=.*-/s/=.*//p'
