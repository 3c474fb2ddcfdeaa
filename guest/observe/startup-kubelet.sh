#!/bin/sh
# Finds what keeps the kubelet or its pods from starting at the next boot. Runs over SSH before
# startup.sh, prints `boot TEXT` like it, and changes nothing. Also prints `network BASE64 PATH` for
# the configuration that containerd uses for pods, and `plugin NAME` for each network plugin, and
# `abrupt` if a shutdown would not wait for the pods.
# Requires the functions of kubelet-flags.sh.
PATH=$PATH:/usr/local/bin
exec 2>/dev/null

flag=$(unknown_flag kubelet)
[ -z "$flag" ] || echo "boot kubelet does not know $flag in /etc/default/kubelet"

# A drop-in of the unit can add flags, so those of the running kubelet count, too.
flags="$(tr '\0' ' ' < "/proc/$(systemctl show --value --property=MainPID kubelet.service)/cmdline") $(extra_flags)"

# setting FLAG FIELD DEFAULT: prints nothing if a directory of further configuration files may set
# it.
setting() {
  case $flags in *--config-dir*) return ;; esac
  {
    echo "$3"
    sed -n "s/^$2: *\([^ ]*\).*/\1/p" /var/lib/kubelet/config.yaml
    echo "$flags" | sed -n "s/.*--$1[= ]\([^ ]*\).*/\1/p"
  } |
    tail -n 1 | tr -d "\"'"
}

# Without this file no pod starts, not even one of the control plane. The files of systemd-resolved
# outlive it until the next boot.
resolv=$(setting resolv-conf resolvConf /etc/resolv.conf)
if [ -n "$resolv" ] && [ ! -e "$resolv" ]; then
  echo "boot $resolv is missing, without which no pod starts"
elif [ -n "$resolv" ] && realpath "$resolv" | grep -q '^/run/systemd/resolve/'; then
  case $(systemctl is-enabled systemd-resolved.service) in
    disabled | masked* | not-found | '')
      systemctl is-active --quiet systemd-resolved.service ||
        echo "boot pods need $resolv, but systemd-resolved is turned off"
      ;;
  esac
fi

state=/var/lib/kubelet/cpu_manager_state
policy=$(setting cpu-manager-policy cpuManagerPolicy none)
if [ -n "$policy" ] && [ -s $state ] && ! grep -q "\"policyName\\\\*\":\\\\*\"$policy" $state; then
  echo "boot $state does not match the CPU manager policy $policy"
fi

network=$(
  printf '%s\n' /etc/cni/net.d/* | grep -E '\.(conf|conflist|json)$' | LC_ALL=C sort | head -n 1
)
[ -z "$network" ] || echo "network $(base64 -w0 "$network") $network"
for plugin in /opt/cni/bin/*; do [ ! -s "$plugin" ] || echo "plugin ${plugin##*/}"; done

# With this lock of logind, the kubelet delays a shutdown until its pods have ended.
grep -qsx WHO=kubelet /run/systemd/inhibit/*[0-9] || echo abrupt
