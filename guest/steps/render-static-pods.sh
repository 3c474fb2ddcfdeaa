#!/bin/sh
# Prints the versions of the files that kubeadm writes on a control plane, as lines "VERSION PATH
# BASE64": `live`, `written` (its record) and `wanted` (from a dry run of kubeadm). Changes nothing
# outside a temporary directory. Runs over SSH. Exit 3: kubeadm failed.
#   config    kubeadm's configuration file
#   patches   its patches directory
#   replaced  lines "PATH BASE64": content that the dry run uses in place of the configuration file
#             or a patch
#   unused    patches whose names have this text are left out, unless `replaced` has them; empty:
#             none
#   skip      phases of `kubeadm init` that are not run
#   paths     files that kubeadm writes, separated by spaces
#   records   directory with their records
#   digests   file in which earlier versions of quorate recorded the digests of the manifests
: "${config:?}" "${patches:?}" "${replaced?}" "${unused?}" "${skip:?}" "${paths:?}" "${records:?}" \
  "${digests:?}"

show() { [ ! -f "$3" ] || echo "$1 $2 $(base64 -w 0 "$3")"; }

show live "$digests" "$digests"
for path in $paths; do
  show live "$path" "$path"
  show written "$path" "$records$path"
done

scratch=$(mktemp -d) || exit 1
trap 'rm -rf "$scratch"' EXIT
trap 'exit 143' HUP INT PIPE TERM
mkdir -p "$scratch$patches" "$scratch/result" || exit 1
[ ! -d "$patches" ] || cp -RL "$patches/." "$scratch$patches" || exit 1
[ -z "$unused" ] || rm -f "$scratch$patches"/*"$unused"* || exit 1
[ ! -f "$config" ] || cp "$config" "$scratch$config" || exit 1
while read -r path content; do
  [ -z "$path" ] || echo "$content" | base64 -d > "$scratch$path" || exit 1
done <<END
$replaced
END
sed -i "s|^  directory: $patches\$|  directory: $scratch$patches|" "$scratch$config" || exit 1

KUBEADM_INIT_DRYRUN_DIR=$scratch/result kubeadm init --dry-run --skip-phases="$skip" \
  --config "$scratch$config" > /dev/null || exit 3
# Before 1.33, kubeadm creates a subdirectory in the dry run directory.
for generated_file in "$scratch"/result/tmp/kubeadm-init-dryrun*/*; do
  [ ! -f "$generated_file" ] || mv "$generated_file" "$scratch/result/" || exit 1
done

[ -f "$scratch/result/kube-apiserver.yaml" ] || {
  echo "its dry run wrote no manifest for the API server" >&2
  exit 3
}

# Remove this flag, as start-control-plane.sh does.
[ ! -f "$scratch/result/kubeadm-flags.env" ] ||
  sed -i 's/ --pod-infra-container-image=[^ "]*//' "$scratch/result/kubeadm-flags.env" || exit 1
for path in $paths; do show wanted "$path" "$scratch/result/${path##*/}"; done
