#!/bin/sh
# First start of a control plane: kubeadm writes the static pods and the configuration of the
# kubelet, and starts it. Runs over SSH.
#   config   kubeadm's configuration file
#   skip     phases of `kubeadm init` that are not run here
#   units    units of quorate that start before the kubelet, separated by spaces
#   manifests, kubelet_files  files that kubeadm writes, separated by spaces
#   records  directory for their copies, which show later whether somebody has changed them
: "${config:?}" "${skip:?}" "${units?}" "${manifests:?}" "${kubelet_files:?}" "${records:?}"

# shellcheck disable=SC2086 # a list
systemctl enable --no-reload --quiet containerd.service kubelet.service $units
# shellcheck disable=SC2086 # a list
systemctl start containerd.service $units || exit 1
if ! output=$(kubeadm init --skip-phases="$skip" --config "$config" 2>&1); then
  echo "$output"
  systemctl start kubelet.service
  exit 1
fi

# kubeadm 1.34 writes this flag, which has no effect. Kubelet 1.35 would not start with it, if an
# upgrade is interrupted or rolled back.
for path in $kubelet_files; do
  [ "${path##*/}" != kubeadm-flags.env ] ||
    sed -i 's/ --pod-infra-container-image=[^ "]*//' "$path" || exit 1
done

for path in $manifests $kubelet_files; do
  # kubeadm writes this one from 1.34 on.
  [ -e "$path" ] || [ "${path##*/}" != instance-config.yaml ] || continue
  install -D -m 600 "$path" "$records$path.new" && mv "$records$path.new" "$records$path" || exit 1
done
