#!/bin/sh
# Functions for the flags that the user gives to the kubelet. Other scripts include them over SSH.
# They change nothing.

extra_flags() {
  [ ! -e /etc/systemd/system/kubelet.service.d/quorate-flags.conf ] || return 0
  sed -n 's/^KUBELET_EXTRA_ARGS=//p' /etc/default/kubelet /etc/sysconfig/kubelet 2>/dev/null |
    tail -n 1 | tr -d "\"'\\\\"
}

# unknown_flag PROGRAM: prints the first flag that this kubelet does not know. It parses its flags
# before it prints its version.
unknown_flag() {
  extra_flags | grep . | xargs -r "$1" --version 2>&1 |
    sed -n 's/.*unknown flag: \(--[a-z0-9_-]*\).*/\1/p' | head -n 1
}
