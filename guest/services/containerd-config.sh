#!/bin/sh
# Written by quorate. Adds quorate's settings to the configuration of containerd that belongs to the owner of this host. Started by containerd.service before
# containerd.
#   $1   the file to create
# Imports alone are not enough: an entry of the owner's disabled_plugins would stay in force, and files that the owner imports would override quorate's.
set -eu
settings=/etc/containerd/quorate.toml

# All settings in the current format, including those of imported files. Docker's packages disable the plugin for Kubernetes. All runtimes must manage
# cgroups in the same way as the kubelet. The path of the owner is the default one: since 2.4.4, a file that --config names must exist.
all=$(containerd config dump)

# By default, containerd looks for registries in /etc/containerd/certs.d and /etc/docker/certs.d. Its transfer service takes that list for one
# path, and finds nothing. So name the first directory. If the second one exists, pull without that service, unless it verifies images.
if printf '%s\n' "$all" | cat - $settings | grep -qE '^ *use_local_image_pull = true|\.registry\.mirrors\.'; then
  pulls=unchanged
elif [ -d /etc/docker/certs.d ] && [ ! -d /opt/containerd/image-verifier ]; then
  pulls=local
else
  pulls=one-directory
fi

printf '%s\n' "$all" | awk -v settings=$settings -v cgroups="$(grep SystemdCgroup $settings)" -v pulls=$pulls '
  /^ *\[/ { registry = /io\.containerd\.cri\.v1\.images.\.registry\]$/ }
  pulls == "one-directory" && registry && /^ *config_path = ..$/ { $0 = "      config_path = \"/etc/containerd/certs.d\"" }
  pulls == "local" && $1 == "use_local_image_pull" { sub(/false/, "true") }
  /^imports = / { $0 = "imports = [\"" settings "\"]" }
  /^disabled_plugins = / { gsub(/.io\.containerd\.(grpc\.v1\.cri|cri\.v1\.[a-z]+).(, )?/, "") }
  / runtime_type = / { runc = /io\.containerd\.runc\.v2/ }
  / SystemdCgroup = / { next }
  { print }
  / \[.*\.options\]$/ && runc { print cgroups }
' > "$1"
