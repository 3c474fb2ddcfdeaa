#!/bin/sh
# Prints the settings of the user that cannot stay in force together with spec.registries:
# `mirrors FILE` and `verifiers DIRECTORY`.
# Runs over SSH before containerd gets its first registry. Files that the user imports from other
# directories are not found.
grep -lsE '^[^#]*registry\.mirrors\.' /etc/containerd/config.toml /etc/containerd/conf.d/*.toml |
  sed 's/^/mirrors /'
verifiers=/opt/containerd/image-verifier/bin
[ -z "$(ls -A $verifiers 2> /dev/null)" ] || echo "verifiers $verifiers"
